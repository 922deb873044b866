package frontend

import (
	"github.com/vedette-ha/vedette/internal/resp"
)

// Said is what a client has told about itself, and how it wants to be treated.
type Said struct {
	Name, LibName, LibVer string
	NoEvict               bool
	Redirect              bool // CLIENT CAPA redirect
	Reply                 Reply
}

// Reply is what CLIENT REPLY asked for.
type Reply int

// The answers of a client are wanted, or not, or the next one is not.
const (
	ReplyOn       Reply = iota
	ReplyOff            // for good
	ReplySkipNext       // not to the next command
	ReplySkip           // not to this command
)

// Silent reports whether the command that runs gets no reply.
func (r Reply) Silent() bool { return r == ReplyOff || r == ReplySkip }

// Next returns the value that holds for the next command.
func (r Reply) Next() Reply {
	switch r {
	case ReplySkipNext:
		return ReplySkip
	case ReplySkip:
		return ReplyOn
	}
	return r
}

// Reset is RESET. The library of a client is the same afterwards, and CLIENT REPLY SKIP holds for
// RESET, too.
func (s *Said) Reset() {
	s.Name, s.NoEvict = "", false
	if s.Reply != ReplySkip {
		s.Reply = ReplyOn
	}
}

// SaidCommand is a subcommand of CLIENT about the client that sends it.
type SaidCommand struct {
	Name string
	Run  func(s *Said, o *resp.Writer, args [][]byte) error
}

// SaidCommands are those that either role has.
//
// Source: https://redis.io/docs/latest/commands/?group=connection
func SaidCommands() []SaidCommand {
	return []SaidCommand{
		{"CLIENT GETNAME", (*Said).getName},
		{"CLIENT SETNAME", (*Said).setName},
		{"CLIENT SETINFO", (*Said).setInfo},
		{"CLIENT REPLY", (*Said).setReply},
		{"CLIENT NO-EVICT", func(s *Said, o *resp.Writer, args [][]byte) error { return OnOff(&s.NoEvict, o, args[2]) }},
	}
}

// CLIENT GETNAME
func (s *Said) getName(o *resp.Writer, _ [][]byte) error {
	if s.Name == "" {
		o.Null()
		return nil
	}
	o.BulkString(s.Name)
	return nil
}

// CLIENT SETNAME name
func (s *Said) setName(o *resp.Writer, args [][]byte) error {
	if err := resp.CheckClientName("Client names", args[2]); err != nil {
		return err
	}
	s.Name = string(args[2])
	o.Status("OK")
	return nil
}

// CLIENT SETINFO LIB-NAME name | LIB-VER version
func (s *Said) setInfo(o *resp.Writer, args [][]byte) error {
	field, word := &s.LibName, "lib-name"
	switch {
	case resp.Is(args[2], "LIB-NAME"):
	case resp.Is(args[2], "LIB-VER"):
		field, word = &s.LibVer, "lib-ver"
	default:
		return resp.Errorf("ERR Unrecognized option '%s'", args[2])
	}
	if err := resp.CheckClientName(word, args[3]); err != nil {
		return err
	}
	*field = string(args[3])
	o.Status("OK")
	return nil
}

// Capa is CLIENT CAPA capability [capability ...]. Unknown capabilities are ignored.
func (s *Said) Capa(o *resp.Writer, args [][]byte) {
	for _, word := range args[2:] {
		s.Redirect = s.Redirect || resp.Is(word, "REDIRECT")
	}
	o.Status("OK")
}

// CLIENT REPLY ON | OFF | SKIP
func (s *Said) setReply(o *resp.Writer, args [][]byte) error {
	switch {
	case resp.Is(args[2], "ON"):
		s.Reply = ReplyOn
		o.Status("OK")
	case resp.Is(args[2], "OFF"):
		s.Reply = ReplyOff
	case resp.Is(args[2], "SKIP"):
		if s.Reply != ReplyOff {
			s.Reply = ReplySkipNext
		}
	default:
		return resp.ErrSyntax
	}
	return nil
}

// OnOff sets field as the argument says, ON or OFF, and answers OK.
func OnOff(field *bool, o *resp.Writer, arg []byte) error {
	if !resp.Is(arg, "ON") && !resp.Is(arg, "OFF") {
		return resp.ErrSyntax
	}
	*field = resp.Is(arg, "ON")
	o.Status("OK")
	return nil
}

// Hello is what HELLO asks for.
type Hello struct {
	Proto      int    // 2 or 3; 0: as it is
	User, Pass []byte // nil: no AUTH
	Name       []byte // nil: no SETNAME
}

// ParseHello reads HELLO [protover [AUTH username password] [SETNAME clientname]].
func ParseHello(args [][]byte) (h Hello, err error) {
	if len(args) > 1 {
		v, ok := resp.ParseInt(args[1])
		if !ok {
			return h, resp.ErrProtocolInteger
		}
		if v < 2 || v > 3 {
			return h, resp.ErrProtocol
		}
		h.Proto = int(v)
	}
	for i := 2; i < len(args); i++ {
		left := len(args) - 1 - i
		switch {
		case resp.Is(args[i], "AUTH") && left >= 2:
			h.User, h.Pass = args[i+1], args[i+2]
			i += 2
		case resp.Is(args[i], "SETNAME") && left >= 1:
			h.Name = args[i+1]
			if err := resp.CheckClientName("Client names", h.Name); err != nil {
				return h, err
			}
			i++
		default:
			return h, resp.Errorf("ERR Syntax error in HELLO option '%s'", args[i])
		}
	}
	return h, nil
}

var errNoPassSet = resp.Errorf("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")

// ParseAuth reads AUTH [username] password. needed tells whether the default user has a password.
func ParseAuth(args [][]byte, needed bool) (user, pass []byte, err error) {
	switch {
	case len(args) > 3:
		return nil, nil, resp.ErrSyntax
	case len(args) == 3:
		return args[1], args[2], nil
	case !needed:
		return nil, nil, errNoPassSet
	}
	return []byte("default"), args[1], nil
}

// ParseUnblock reads CLIENT UNBLOCK client-id [TIMEOUT | ERROR].
func ParseUnblock(args [][]byte) (id int64, withError bool, err error) {
	if len(args) > 4 {
		return 0, false, resp.BadSubcommand("CLIENT", args[1])
	}
	if len(args) == 4 {
		withError = resp.Is(args[3], "ERROR")
		if !withError && !resp.Is(args[3], "TIMEOUT") {
			return 0, false, resp.Errorf("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		}
	}
	id, ok := resp.ParseInt(args[2])
	if !ok {
		return 0, false, resp.ErrNotInteger
	}
	return id, withError, nil
}

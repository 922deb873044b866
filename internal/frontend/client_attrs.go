package frontend

import (
	"github.com/vedette-ha/vedette/internal/resp"
)

// ClientAttrs holds the connection attributes that a client sets with CLIENT subcommands.
type ClientAttrs struct {
	Name, LibName, LibVer string
	NoEvict               bool
	Redirect              bool // CLIENT CAPA redirect
	Reply                 Reply
}

// Reply is the CLIENT REPLY mode.
type Reply int

// CLIENT REPLY modes.
const (
	ReplyOn       Reply = iota
	ReplyOff            // suppress all replies
	ReplySkipNext       // suppress the next command's reply
	ReplySkip           // suppress the current command's reply
)

// Silent reports whether the current command's reply is suppressed.
func (r Reply) Silent() bool { return r == ReplyOff || r == ReplySkip }

// Next returns the mode for the next command.
func (r Reply) Next() Reply {
	switch r {
	case ReplySkipNext:
		return ReplySkip
	case ReplySkip:
		return ReplyOn
	}
	return r
}

// Reset applies the RESET command to the attributes. It keeps the library name and version, and a
// preceding CLIENT REPLY SKIP still suppresses RESET's reply.
func (s *ClientAttrs) Reset() {
	s.Name, s.NoEvict = "", false
	if s.Reply != ReplySkip {
		s.Reply = ReplyOn
	}
}

// ClientAttrCommand is a CLIENT subcommand that uses only the caller's ClientAttrs.
type ClientAttrCommand struct {
	Name string
	Run  func(s *ClientAttrs, o *resp.Writer, args [][]byte) error
}

// ClientAttrCommands returns the subcommands common to data servers and sentinels.
//
// Source: https://redis.io/docs/latest/commands/?group=connection
func ClientAttrCommands() []ClientAttrCommand {
	return []ClientAttrCommand{
		{"CLIENT GETNAME", (*ClientAttrs).getName},
		{"CLIENT SETNAME", (*ClientAttrs).setName},
		{"CLIENT SETINFO", (*ClientAttrs).setInfo},
		{"CLIENT REPLY", (*ClientAttrs).setReply},
		{"CLIENT NO-EVICT", func(s *ClientAttrs, o *resp.Writer, args [][]byte) error { return OnOff(&s.NoEvict, o, args[2]) }},
	}
}

// CLIENT GETNAME
func (s *ClientAttrs) getName(o *resp.Writer, _ [][]byte) error {
	if s.Name == "" {
		o.Null()
		return nil
	}
	o.BulkString(s.Name)
	return nil
}

// CLIENT SETNAME name
func (s *ClientAttrs) setName(o *resp.Writer, args [][]byte) error {
	if err := resp.CheckClientName("Client names", args[2]); err != nil {
		return err
	}
	s.Name = string(args[2])
	o.Status("OK")
	return nil
}

// CLIENT SETINFO LIB-NAME name | LIB-VER version
func (s *ClientAttrs) setInfo(o *resp.Writer, args [][]byte) error {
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
func (s *ClientAttrs) Capa(o *resp.Writer, args [][]byte) {
	for _, word := range args[2:] {
		s.Redirect = s.Redirect || resp.Is(word, "REDIRECT")
	}
	o.Status("OK")
}

// CLIENT REPLY ON | OFF | SKIP
func (s *ClientAttrs) setReply(o *resp.Writer, args [][]byte) error {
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

// OnOff parses ON or OFF into field and replies OK.
func OnOff(field *bool, o *resp.Writer, arg []byte) error {
	if !resp.Is(arg, "ON") && !resp.Is(arg, "OFF") {
		return resp.ErrSyntax
	}
	*field = resp.Is(arg, "ON")
	o.Status("OK")
	return nil
}

// Hello holds the parsed arguments of HELLO.
type Hello struct {
	Proto      int    // 2 or 3; 0 keeps the current version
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

package port

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Clients are the sessions of a process, as CLIENT LIST and CLIENT KILL see them. C is the
// role's own type of a session.
type Clients[C comparable] struct {
	Each  func(fn func(C)) // the oldest first; fn may end it
	Get   func(id int64) (C, bool)
	Users *acl.Users

	ID              func(C) int64
	Type            func(C) string // normal, replica, pubsub or master
	Addr, LocalAddr func(C) string
	User            func(C) *acl.User          // nil: it may do everything
	Age             func(C) int64              // in seconds
	Line            func(b []byte, c C) []byte // appends what CLIENT LIST says, without a newline
	End             func(c C, own bool)        // own: it has to hear of it first
}

// List answers CLIENT LIST [TYPE type] [ID id [id ...]].
func (cs *Clients[C]) List(o *resp.Writer, args [][]byte) error {
	var b []byte
	add := func(c C) { b = append(cs.Line(b, c), '\n') }
	switch args := args[2:]; {
	case len(args) == 0:
		cs.Each(add)
	case len(args) == 2 && resp.Is(args[0], "TYPE"):
		name, err := clientType(args[1])
		if err != nil {
			return err
		}
		cs.Each(func(c C) {
			if cs.Type(c) == name {
				add(c)
			}
		})
	case len(args) > 1 && resp.Is(args[0], "ID"):
		for _, a := range args[1:] {
			id, ok := resp.ParseInt(a)
			if !ok {
				return resp.Errorf("ERR Invalid client ID")
			}
			if c, there := cs.Get(id); there {
				add(c)
			}
		}
	default:
		return resp.ErrSyntax
	}
	o.Verbatim("txt", string(b))
	return nil
}

// clientType accepts the names of the wire.
func clientType(arg []byte) (string, error) {
	name := strings.ToLower(string(arg))
	if name == "slave" {
		name = "replica"
	}
	if !slices.Contains([]string{"normal", "replica", "pubsub", "master"}, name) {
		return "", resp.Errorf("ERR Unknown client type '%s'", arg)
	}
	return name, nil
}

// Kill answers CLIENT KILL addr | [ID id] [TYPE type] [USER name] [ADDR addr] [LADDR addr]
// [MAXAGE seconds] [SKIPME yes|no], which me has sent.
func (cs *Clients[C]) Kill(o *resp.Writer, me C, args [][]byte) error {
	if len(args) == 3 {
		if cs.end(&victims{addr: string(args[2])}, me) == 0 {
			return resp.Errorf("ERR No such client")
		}
		o.Status("OK")
		return nil
	}
	v := &victims{skipMe: true}
	for args = args[2:]; len(args) > 0; args = args[2:] {
		if len(args) < 2 {
			return resp.ErrSyntax
		}
		if err := v.set(cs.Users, args[0], args[1]); err != nil {
			return err
		}
	}
	o.Int(int64(cs.end(v, me)))
	return nil
}

// end ends the sessions that match, and counts them.
func (cs *Clients[C]) end(v *victims, me C) (n int) {
	cs.Each(func(c C) {
		if c == me && v.skipMe ||
			v.id != 0 && cs.ID(c) != v.id ||
			v.addr != "" && cs.Addr(c) != v.addr ||
			v.laddr != "" && cs.LocalAddr(c) != v.laddr ||
			v.kind != "" && cs.Type(c) != v.kind ||
			v.maxAge != 0 && cs.Age(c) < v.maxAge ||
			v.user != nil && cs.User(c) != v.user {
			return
		}
		n++
		cs.End(c, c == me)
	})
	return n
}

// victims are the sessions that CLIENT KILL names. Empty fields match all.
type victims struct {
	addr, laddr, kind string
	user              *acl.User
	id                int64
	maxAge            int64 // seconds: those that are as old, or older
	skipMe            bool
}

func (v *victims) set(users *acl.Users, option, value []byte) (err error) {
	ok := true
	switch strings.ToUpper(string(option)) {
	case "ID":
		if v.id, ok = resp.ParseInt(value); !ok || v.id < 1 {
			return resp.Errorf("ERR client-id should be greater than 0")
		}
	case "TYPE":
		v.kind, err = clientType(value)
	case "ADDR":
		v.addr = string(value)
	case "LADDR":
		v.laddr = string(value)
	case "USER":
		if v.user = users.Get(string(value)); v.user == nil {
			return resp.Errorf("ERR No such user '%s'", value)
		}
	case "MAXAGE":
		if v.maxAge, ok = resp.ParseInt(value); !ok {
			return resp.Errorf("ERR maxage is not an integer or out of range")
		}
		if v.maxAge < 1 {
			return resp.Errorf("ERR maxage should be greater than 0")
		}
	case "SKIPME":
		if v.skipMe = resp.Is(value, "yes"); !v.skipMe && !resp.Is(value, "no") {
			return resp.ErrSyntax
		}
	default:
		return resp.ErrSyntax
	}
	return err
}

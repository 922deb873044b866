package frontend

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
)

// guest is a session of nobody's.
type guest struct {
	id         int64
	addr, kind string
	user       *acl.User
	age        int64
}

// party has four guests, the first of whom speaks; ended are the numbers of those who left.
func party() (cs *Clients[*guest], me *guest, ended *[]string) {
	users := acl.New(OfServer.ACL())
	all := []*guest{
		{1, "a:1", "normal", users.Default(), 30}, {2, "a:2", "pubsub", users.Default(), 20},
		{3, "b:1", "replica", nil, 10}, {4, "b:2", "normal", users.Default(), 0},
	}
	ended = new([]string)
	return &Clients[*guest]{
		Each: func(fn func(*guest)) {
			for _, g := range all {
				fn(g)
			}
		},
		Get: func(id int64) (*guest, bool) {
			i := slices.IndexFunc(all, func(g *guest) bool { return g.id == id })
			if i < 0 {
				return nil, false
			}
			return all[i], true
		},
		Users: users,
		ID:    func(g *guest) int64 { return g.id }, Type: func(g *guest) string { return g.kind },
		Addr: func(g *guest) string { return g.addr }, LocalAddr: func(*guest) string { return "here:1" },
		User: func(g *guest) *acl.User { return g.user }, Age: func(g *guest) int64 { return g.age },
		Line: func(b []byte, g *guest) []byte { return fmt.Append(b, g.id) },
		End: func(g *guest, own bool) {
			*ended = append(*ended, fmt.Sprint(g.id, map[bool]string{true: "!"}[own]))
		},
	}, all[0], ended
}

func words(text string) (args [][]byte) {
	for _, w := range strings.Fields(text) {
		args = append(args, []byte(w))
	}
	return args
}

// answer is what a client reads.
func answer(run func(o *resp.Writer) error) string {
	var o resp.Writer
	if err := run(&o); err != nil {
		return "-" + err.Error()
	}
	return strings.TrimSpace(strings.ReplaceAll(string(o.Buf), "\r\n", " "))
}

func TestClientKill(t *testing.T) {
	for _, c := range []struct{ options, reply, ended string }{
		{"a:2", "+OK", "2"},
		{"a:1", "+OK", "1!"},
		{"c:1", "-ERR No such client", ""},
		{"ID 1", ":0", ""},
		{"ID 1 SKIPME no", ":1", "1!"},
		{"TYPE slave", ":1", "3"},
		{"USER default", ":2", "2 4"},
		{"LADDR here:1 MAXAGE 10", ":2", "2 3"},
		{"ADDR b:2 TYPE normal", ":1", "4"},
		{"ADDR b:2 TYPE pubsub", ":0", ""},
		{"ID 2 3 4 NOT-TYPE replica NOT-ID 4", ":1", "2"},
		{"IP b", ":2", "3 4"},
		{"TYPE guest", "-ERR Unknown client type 'guest'", ""},
		{"USER nobody", "-ERR No such user 'nobody'", ""},
		{"ID 0", "-ERR client-id should be greater than 0", ""},
		{"MAXAGE 0", "-ERR maxage should be greater than 0", ""},
		{"ID 2 SKIPME", "-ERR syntax error", ""},
		{"SKIPME perhaps", "-ERR syntax error", ""},
	} {
		cs, me, ended := party()
		reply := answer(func(o *resp.Writer) error { return cs.Kill(o, me, words("CLIENT KILL "+c.options)) })
		if got := strings.Join(*ended, " "); reply != c.reply || got != c.ended {
			t.Errorf("CLIENT KILL %s: %s, and %q ended; want %s, %q", c.options, reply, got, c.reply, c.ended)
		}
	}
}

// The sessions of ID come in the order of the command, as often as it names them.
func TestClientList(t *testing.T) {
	for options, want := range map[string]string{
		"": "$8 1 2 3 4", "TYPE Normal": "$4 1 4", "NOT-TYPE pubsub SKIPME yes": "$4 3 4",
		"ID 3 1 9 3": "$6 3 1 3", "ID": "-ERR syntax error", "ID x": "-ERR Invalid client ID",
	} {
		cs, me, _ := party()
		got := answer(func(o *resp.Writer) error { return cs.List(o, me, words("CLIENT LIST "+options)) })
		if got := strings.Join(strings.Fields(got), " "); got != want {
			t.Errorf("CLIENT LIST %s: %q, want %q", options, got, want)
		}
	}
}

// What a client says about itself, in order.
func TestSaid(t *testing.T) {
	run := map[string]func(*Said, *resp.Writer, [][]byte) error{}
	for _, c := range SaidCommands() {
		run[c.Name] = c.Run
	}
	var s Said
	for _, c := range []struct{ command, reply string }{
		{"CLIENT GETNAME", "$-1"}, {"CLIENT SETNAME me", "+OK"}, {"CLIENT GETNAME", "$2 me"},
		{"CLIENT SETINFO LIB-NAME go", "+OK"}, {"CLIENT SETINFO lib-ver 1", "+OK"},
		{"CLIENT SETINFO lib 1", "-ERR Unrecognized option 'lib'"},
		{"CLIENT NO-EVICT on", "+OK"}, {"CLIENT NO-EVICT maybe", "-ERR syntax error"},
		{"CLIENT REPLY OFF", ""}, {"CLIENT REPLY SKIP", ""}, {"CLIENT REPLY maybe", "-ERR syntax error"},
	} {
		args := words(c.command)
		if got := answer(func(o *resp.Writer) error { return run["CLIENT "+string(args[1])](&s, o, args) }); got != c.reply {
			t.Errorf("%s: %s, want %s", c.command, got, c.reply)
		}
	}
	if want := (Said{Name: "me", LibName: "go", LibVer: "1", NoEvict: true, Reply: ReplyOff}); s != want {
		t.Errorf("%+v, want %+v", s, want)
	}
	if s.Reset(); s != (Said{LibName: "go", LibVer: "1"}) {
		t.Errorf("after RESET: %+v", s)
	}
}

func TestHello(t *testing.T) {
	h, err := ParseHello(words("HELLO 3 SETNAME me AUTH user pass"))
	if got := fmt.Sprintf("%d %s %s %s", h.Proto, h.User, h.Pass, h.Name); err != nil || got != "3 user pass me" {
		t.Errorf("%s, %v", got, err)
	}
	for options, want := range map[string]error{
		"x": resp.ErrProtocolInteger, "4": resp.ErrProtocol, "2 AUTH a": resp.Errorf("ERR Syntax error in HELLO option 'AUTH'"),
	} {
		if _, err := ParseHello(words("HELLO " + options)); err == nil || err.Error() != want.Error() {
			t.Errorf("HELLO %s: %v, want %v", options, err, want)
		}
	}
}

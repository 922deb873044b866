package frontend

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
)

type fakeSession struct {
	id         int64
	addr, kind string
	user       *acl.User
	age        int64
}

// newTestClients returns four sessions, of which me is the first. ended collects the IDs of killed
// sessions.
func newTestClients() (cs *Clients[*fakeSession], me *fakeSession, ended *[]string) {
	users := acl.New(RoleServer.ACL())
	all := []*fakeSession{
		{1, "a:1", "normal", users.Default(), 30}, {2, "a:2", "pubsub", users.Default(), 20},
		{3, "b:1", "replica", nil, 10}, {4, "b:2", "normal", users.Default(), 0},
	}
	ended = new([]string)
	return &Clients[*fakeSession]{
		Each: func(fn func(*fakeSession)) {
			for _, g := range all {
				fn(g)
			}
		},
		Get: func(id int64) (*fakeSession, bool) {
			i := slices.IndexFunc(all, func(g *fakeSession) bool { return g.id == id })
			if i < 0 {
				return nil, false
			}
			return all[i], true
		},
		Users: users,
		ID:    func(g *fakeSession) int64 { return g.id }, Type: func(g *fakeSession) string { return g.kind },
		Addr: func(g *fakeSession) string { return g.addr }, LocalAddr: func(*fakeSession) string { return "here:1" },
		User: func(g *fakeSession) *acl.User { return g.user }, Age: func(g *fakeSession) int64 { return g.age },
		Line: func(b []byte, g *fakeSession) []byte { return fmt.Append(b, g.id) },
		End: func(g *fakeSession, own bool) {
			*ended = append(*ended, fmt.Sprint(g.id, map[bool]string{true: "!"}[own]))
		},
	}, all[0], ended
}

func splitArgs(text string) (args [][]byte) {
	for w := range strings.FieldsSeq(text) {
		args = append(args, []byte(w))
	}
	return args
}

// replyText runs a handler and returns its reply or error on one line.
func replyText(run func(o *resp.Writer) error) string {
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
		cs, me, ended := newTestClients()
		reply := replyText(func(o *resp.Writer) error { return cs.Kill(o, me, splitArgs("CLIENT KILL "+c.options)) })
		if got := strings.Join(*ended, " "); reply != c.reply || got != c.ended {
			t.Errorf("CLIENT KILL %s = %s, killed %q; want %s, %q", c.options, reply, got, c.reply, c.ended)
		}
	}
}

// CLIENT LIST applies its filters. ID lists sessions in argument order, including duplicates.
func TestClientList(t *testing.T) {
	for options, want := range map[string]string{
		"": "$8 1 2 3 4", "TYPE Normal": "$4 1 4", "NOT-TYPE pubsub SKIPME yes": "$4 3 4",
		"ID 3 1 9 3": "$6 3 1 3", "ID": "-ERR syntax error", "ID x": "-ERR Invalid client ID",
	} {
		cs, me, _ := newTestClients()
		got := replyText(func(o *resp.Writer) error { return cs.List(o, me, splitArgs("CLIENT LIST "+options)) })
		if got := strings.Join(strings.Fields(got), " "); got != want {
			t.Errorf("CLIENT LIST %s: %q, want %q", options, got, want)
		}
	}
}

// CLIENT subcommands update the attributes, and RESET keeps only the library information.
func TestClientAttrs(t *testing.T) {
	run := map[string]func(*ClientAttrs, *resp.Writer, [][]byte) error{}
	for _, c := range ClientAttrCommands() {
		run[c.Name] = c.Run
	}
	var s ClientAttrs
	for _, c := range []struct{ command, reply string }{
		{"CLIENT GETNAME", "$-1"}, {"CLIENT SETNAME me", "+OK"}, {"CLIENT GETNAME", "$2 me"},
		{"CLIENT SETINFO LIB-NAME go", "+OK"}, {"CLIENT SETINFO lib-ver 1", "+OK"},
		{"CLIENT SETINFO lib 1", "-ERR Unrecognized option 'lib'"},
		{"CLIENT NO-EVICT on", "+OK"}, {"CLIENT NO-EVICT maybe", "-ERR syntax error"},
		{"CLIENT REPLY OFF", ""}, {"CLIENT REPLY SKIP", ""}, {"CLIENT REPLY maybe", "-ERR syntax error"},
	} {
		args := splitArgs(c.command)
		if got := replyText(func(o *resp.Writer) error { return run["CLIENT "+string(args[1])](&s, o, args) }); got != c.reply {
			t.Errorf("%s: %s, want %s", c.command, got, c.reply)
		}
	}
	if want := (ClientAttrs{Name: "me", LibName: "go", LibVer: "1", NoEvict: true, Reply: ReplyOff}); s != want {
		t.Errorf("%+v, want %+v", s, want)
	}
	if s.Reset(); s != (ClientAttrs{LibName: "go", LibVer: "1"}) {
		t.Errorf("after RESET: %+v", s)
	}
}

func TestHello(t *testing.T) {
	h, err := ParseHello(splitArgs("HELLO 3 SETNAME me AUTH user pass"))
	if got := fmt.Sprintf("%d %s %s %s", h.Proto, h.User, h.Pass, h.Name); err != nil || got != "3 user pass me" {
		t.Errorf("%s, %v", got, err)
	}
	for options, want := range map[string]error{
		"x": resp.ErrProtocolInteger, "4": resp.ErrProtocol, "2 AUTH a": resp.Errorf("ERR Syntax error in HELLO option 'AUTH'"),
	} {
		if _, err := ParseHello(splitArgs("HELLO " + options)); err == nil || err.Error() != want.Error() {
			t.Errorf("HELLO %s: %v, want %v", options, err, want)
		}
	}
}

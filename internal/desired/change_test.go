package desired

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference"
)

// newDeployment returns a master and two replicas that replicate as repl, with sentinels that log in as
// default. Each password equals the user's name.
func newDeployment() Deployment {
	d := Deployment{Sentinel: Login{Password: []byte("default")}, Allows: func(u User) func(string) bool {
		preview := acl.Preview(frontend.RoleServer.ACL(), u.Commands)
		return func(command string) bool { return preview.MayRun(command) }
	}}
	for _, addr := range []string{"m", "r1", "r2"} {
		s := Server{Addr: addr, Info: info.Server{Vedette: true, Role: info.RoleSlave, MasterLinkUp: true, Priority: 100, MemoryCounted: 1 << 20, Clients: 50},
			Settings: map[string]string{"masteruser": "repl", "masterauth": "repl", "maxmemory": "0", "appendonly": "yes", "hz": "10", "save": ""},
			Users:    map[string]User{}}
		for name, rules := range map[string]string{"default": "+@all", "admin": "+@all", "repl": "+psync +replconf +ping", "app": "+get"} {
			s.Users[name] = User{}.With(strings.Fields("on >" + name + " " + rules)...)
		}
		d.Servers = append(d.Servers, s)
	}
	d.Servers[0].Info.Role, d.Servers[0].Info.Acks = info.RoleMaster, make([]info.Ack, 2)
	return d
}

func setUser(name, rules string) Change {
	return Change{Op: SetUser, User: name, Rules: strings.Fields(rules)}
}

func setSetting(name, value string) Change {
	return Change{Op: SetSettings, Settings: map[string]string{name: value}}
}

func TestRefusedChanges(t *testing.T) {
	for _, c := range []struct {
		change Change
		want   string // part of the error, or "" if the change is accepted
	}{
		{setUser("default", "resetpass >x"), "the sentinels could not log in"},
		{setUser("default", "off"), "the sentinels could not log in"},
		{setUser("default", "-slaveof"), "would lose the permission +slaveof"},
		{setUser("default", "-flushall >second"), ""},
		{setUser("default", "-@scripting"), "would lose the permission +script|kill"},
		{setUser("default", "-cluster|lead"), "would lose the permission +cluster|lead"},
		{setUser("default", "-cluster|reset"), ""},
		{setUser("app", "<typo"), "not a password of"},
		{setUser("app", "!"+Hash("typo")), "not a password of"},
		{setUser("app", ">new <app"), ""},
		{setUser("app", "~* %R~app:*"), "put resetkeys before it"},
		{setUser("app", "&* &app:*"), "put resetchannels before it"},
		{setUser("app", "~* resetkeys ~app:*"), ""},
		{setUser("repl", "-psync"), "the replicas, logged in as \"repl\", would lose"},
		{Change{Op: DeleteUser, User: "repl"}, "the replicas could not log in"},
		{setSetting("masterauth", "wrong"), "the replicas could not log in"},
		{Change{Op: SetSettings, Settings: map[string]string{"masteruser": "app", "masterauth": "app"}}, "+psync"},
		{Change{Op: SetSettings, Settings: map[string]string{"masteruser": "admin", "masterauth": "admin"}}, ""},
		{Change{Op: DeleteUser, User: "admin"}, "you could not log in"},
		{setUser("admin", "-acl|setuser"), "you, logged in as"},
		{setUser("admin", "resetpass >x"), ""},
		{Change{Op: DeleteUser, User: "app"}, ""},
		{Change{Op: DeleteUser, User: "apq"}, "no reachable server has"},
		{Change{Op: DeleteUser, User: "default"}, "cannot be deleted"},
		{setUser("new", ""), "has no user"},
		{setUser("a b", "on"), "not a valid user name"},
		{setUser("app", "passfile=/etc/shadow"), "only allowed in configuration files"},
		{setSetting("requirepass", "x"), "rotate-password"},
		{setSetting("slave-priority", "0"), "belongs to one server"},
		{setSetting("tls-auth-clients", "yes"), "can disconnect"},
		{setSetting("max*", "1"), "not the name of a setting"},
		{setSetting("maxmemory", "100kb"), "would evict"},
		{Change{Op: SetSettings, Settings: map[string]string{"maxmemory": "100kb"}, Force: true}, ""},
		{setSetting("maxclients", "10"), "turn clients and sentinels away"},
		{setSetting("min-slaves-to-write", "3"), "reject all writes"},
		{setSetting("min-replicas-to-write", "2"), "after one failure"},
		{setSetting("min-replicas-to-write", "1"), ""},
		{setUser("apq", "-del"), "has no user"},
		{setSetting("hz", strings.Repeat("1", maxStateBytes)), "would exceed"},
		{Change{Op: RevokePasswords, User: "app"}, "not being rotated"},
		{Change{Op: "x", User: "app"}, "unknown operation"},
	} {
		c.change.Admin = Login{User: "admin"}
		_, err := (*State)(nil).Next(c.change, newDeployment())
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.200v: error %v, want %q", c.change, err, c.want)
		}
	}
}

// Each permission that the reference deployment gives its sentinels and replicas is guarded.
func TestGuardCoversGeneratedUsers(t *testing.T) {
	for _, u := range reference.ServerUsers() {
		name := map[string]string{"sentinel": "default", "replication": "repl"}[u.Name]
		for rule := range strings.FieldsSeq(u.Rules) {
			command, grants := strings.CutPrefix(rule, "+")
			if name == "" || !grants {
				continue
			}
			change := setUser(name, "-"+command)
			change.Admin = Login{User: "admin"}
			if _, err := (*State)(nil).Next(change, newDeployment()); err == nil {
				t.Errorf("the user %s may lose %s", u.Name, rule)
			}
		}
	}
	for command := range strings.FieldsSeq(SentinelCommands) {
		if frontend.RoleServer.ACL().ID(command) < 0 {
			t.Errorf("%s is not a command", command)
		}
	}
}

// Rotation steps arrive in any order and are repeated, while each server applies the state at its own
// pace. At no point may a server that is up reject a replica or the sentinels.
func TestRotationNeverLocksOut(t *testing.T) {
	finished := 0
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		d, state := newDeployment(), (*State)(nil)
		for range 60 {
			user, password := []string{"default", "repl"}[r.IntN(2)], []byte{'p', byte('0' + r.IntN(2))}
			change := Change{Op: []Op{AddPassword, UsePassword, RevokePasswords}[r.IntN(3)], User: user, Password: password, Force: r.IntN(4) == 0}
			if next, err := state.Next(change, d); err == nil {
				if state = next; change.Op == RevokePasswords {
					finished++
				}
			}
			if state != nil && state.Rotation != nil && state.Rotation.InUse && state.Rotation.Replaces(d.Sentinel) && r.IntN(2) == 0 {
				d.Sentinel = state.Rotation.Login
			}
			i := r.IntN(len(d.Servers))
			d.Servers[i] = *state.appliedTo(d.Servers[i])
			for _, s := range d.Servers {
				if !s.accepts(d.Sentinel) || slices.ContainsFunc(d.Servers, func(peer Server) bool { return !s.acceptsReplica(peer.replicationLogin()) }) {
					t.Fatalf("seed %d: after %+v, %s rejects the sentinels or a replica", seed, change, s.Addr)
				}
			}
		}
	}
	if finished < 500 {
		t.Errorf("only %d rotations finished", finished)
	}
}

func TestCompare(t *testing.T) {
	for _, c := range []struct {
		edit    func(master, replica *Server)
		want    string
		harmful bool
	}{
		{func(m, _ *Server) { delete(m.Users, "app") }, `The user "app" exists on r1, but not on the master m.`, true},
		{func(_, r *Server) { delete(r.Users, "app") }, `The user "app" exists on the master m, but not on r1.`, true},
		{func(_, r *Server) { r.Users["app"] = r.Users["app"].With(">x") }, "different passwords", true},
		{func(_, r *Server) { r.Settings["maxmemory"] = "5" }, `maxmemory is "5" on r1, but "0" on the master m.`, true},
		{func(_, r *Server) { r.Settings["maxmemory"], r.Info.Priority = "5", 0 }, "maxmemory", false},
		{func(_, r *Server) { r.Settings["appendonly"] = "no" }, "appendonly", true},
		{func(m, _ *Server) { m.Settings["appendonly"] = "no" }, "appendonly", false},
		{func(m, _ *Server) { m.Settings["masterauth"] = "" }, "the master m could not replicate from r1", true},
		{func(_, r *Server) { r.Settings["masterauth"] = "old" }, "The replica r1 could not reconnect", true},
		{func(_, r *Server) { r.Settings["hz"] = "20" }, "", false},
		{func(_, r *Server) { r.Users, r.Settings = nil, nil }, "", false},
	} {
		d := newDeployment()
		c.edit(&d.Servers[0], &d.Servers[1])
		got := Compare(&d.Servers[0], &d.Servers[1])
		if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || !strings.Contains(got[0].Text, c.want) || got[0].Harmful != c.harmful) {
			t.Errorf("want %q, harmful %v; got %+v", c.want, c.harmful, got)
		}
	}
}

// A value that the server prints differently is applied once, and again only after it was changed by hand.
func TestTrackerLearnsHowValuesArePrinted(t *testing.T) {
	d := newDeployment()
	state, _ := (*State)(nil).Next(setSetting("maxmemory", "1gb"), d)
	state, _ = state.Next(setUser("app", "+@read -get"), d)
	server, tracker := &d.Servers[0], Tracker{}
	want := func(n int) []Item {
		t.Helper()
		items := tracker.Outdated(state, server)
		if len(items) != n {
			t.Fatalf("outdated: %v, want %d items", items, n)
		}
		return items
	}
	items := want(2)
	server.Settings["maxmemory"], server.Users["app"] = "1073741824", User{}.With("on", ">app", "+mget", "+exists")
	for _, item := range items {
		tracker.Accepted(state, item, server)
	}
	want(0)
	server.Settings["maxmemory"] = "0"
	want(1)
	server.Users["app"] = server.Users["app"].With("+flushall")
	want(2)
}

func TestReportsHaveNoSecrets(t *testing.T) {
	d := newDeployment()
	var state *State
	for _, op := range []Op{AddPassword, UsePassword} {
		var err error
		if state, err = state.Next(Change{Op: op, User: "repl", Password: []byte("s3cret")}, d); err != nil {
			t.Fatal(err)
		}
		for i := range d.Servers {
			d.Servers[i] = *state.appliedTo(d.Servers[i])
		}
	}
	d.Servers[1].Settings["masterauth"], d.Servers[1].Users["repl"] = "s3cret-too", User{}.With("on", ">s3cret-too")
	report := CompareAll([]*Server{&d.Servers[0], &d.Servers[1]}, state.SettingNames()...).WithState(state)
	text, _ := json.Marshal([]any{report, state.Summarize("m")})
	if len(report.Differences) == 0 || strings.Contains(string(text), "s3cret") || strings.Contains(string(text), Hash("s3cret")[:8]) {
		t.Errorf("%s", text)
	}
}

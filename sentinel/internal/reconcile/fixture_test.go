package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

const setName = "mymaster"

// fakeServer is a data server with a few settings.
type fakeServer struct {
	failover.Member
	settings     map[string]string
	rejects      map[string]string // error replies by command prefix
	reads, saves int
	cgroupLimit  int64
}

func (s *fakeServer) reply(args []string) string {
	line := strings.Join(args, " ")
	if line == "INFO" {
		s.reads++
	}
	for prefix, text := range s.rejects {
		if strings.HasPrefix(line, prefix) {
			return "-" + text + "\r\n"
		}
	}
	switch {
	case line == "INFO":
		return string(resp.AppendBulk(nil, "redis_version:7.0.15\r\nrun_id:"+s.RunID+"\r\n"+s.memoryInfo()))
	case line == "ACL LIST":
		return string(resp.AppendCommandString(nil, "user default on nopass ~* &* +@all"))
	case line == "CONFIG REWRITE":
		s.saves++
	case strings.HasPrefix(line, "CONFIG GET"):
		var pairs []string
		for name, value := range s.settings {
			pairs = append(pairs, name, value)
		}
		return string(resp.AppendCommandString(nil, pairs...))
	case strings.HasSuffix(line, "dry-run"):
		return fmt.Sprintf("-ERR invalid '%s' '%s'\r\n", args[len(args)-2], args[len(args)-1])
	case strings.HasPrefix(line, "CONFIG SET"):
		s.settings[args[2]] = args[3]
	}
	return "+OK\r\n"
}

// fixture is the Raft leader of a replica set whose servers have timeout 0, but should have 60.
type fixture struct {
	*Reconciler
	t *testing.T

	lock                  sync.Mutex // guards the fields below; the test holds it except in unlocked
	master, replica       *fakeServer
	state                 *desired.State
	follower, partitioned bool
	fromLeader            []desired.Progress
	applied, failed       int // calls of Host.Applied and Host.Failed
}

// withFixture runs test in a synctest bubble, which also fails if a connection is left open.
func withFixture(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		f := &fixture{t: t, state: &desired.State{Revision: 1, Settings: map[string]string{"timeout": "60"}}}
		f.lock.Lock()
		defer f.lock.Unlock()
		f.master, f.replica = f.startServer(network.Host("10.0.0.1")), f.startServer(network.Host("10.0.0.2"))
		f.Reconciler = New(Host{
			Sets:    f.wantedSets,
			Leading: func() bool { defer f.hold()(); return !f.follower },
			Verify:  f.verify,
			AskLeader: func(context.Context, string) ([]desired.Progress, error) {
				defer f.hold()()
				return slices.Clone(f.fromLeader), nil
			},
			Dial:        network.Host("10.0.1.1").Dial,
			Applied:     func(string, string, []desired.Item) { defer f.hold()(); f.applied++ },
			Initialized: func(string, string, string) {},
			Failed:      func(string, string, string) { defer f.hold()(); f.failed++ },
		})
		go f.Run(t.Context())
		test(f)
	})
}

func (f *fixture) hold() (release func()) {
	f.lock.Lock()
	return f.lock.Unlock
}

// unlocked lets the reconciler run during do, and until it is idle.
func (f *fixture) unlocked(do func()) {
	f.lock.Unlock()
	defer f.lock.Lock()
	do()
	synctest.Wait()
}

func (f *fixture) advance(d time.Duration) { f.unlocked(func() { time.Sleep(d) }) }

func (f *fixture) startServer(host *memnet.Host) *fakeServer {
	ln, err := host.Listen(":6379")
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { ln.Close() })
	s := &fakeServer{
		Member:   failover.Member{Addr: host.IP() + ":6379", RunID: strings.Repeat("a", 40), Reachable: true},
		settings: map[string]string{"timeout": "0", "maxclients": "10000"},
		rejects:  map[string]string{},
	}
	go redistest.Serve(ln, func(args []string) string { defer f.hold()(); return s.reply(args) })
	return s
}

func (f *fixture) wantedSets(_ context.Context, wanted func(name, group string, state *desired.State) bool) []Set {
	defer f.hold()()
	if !wanted(setName, setName, f.state) {
		return nil
	}
	return []Set{{Name: setName, Group: setName, State: f.state, Login: login("sentinel", "current"),
		Command: func(name string) string { return name }, Servers: []failover.Member{f.master.Member, f.replica.Member}}}
}

func (f *fixture) verify(context.Context) error {
	defer f.hold()()
	if f.partitioned {
		return errors.New("no majority")
	}
	return nil
}

func login(user, password string) desired.Login {
	return desired.Login{User: user, Password: []byte(password)}
}

func (f *fixture) replicaProgress() (p desired.Progress) {
	f.unlocked(func() { p = f.Progress(f.t.Context(), setName)[1] })
	return p
}

// timeouts returns the master's and the replica's timeout setting.
func (f *fixture) timeouts() string {
	return f.master.settings["timeout"] + " " + f.replica.settings["timeout"]
}

func (f *fixture) check(what string, got, want any) {
	f.t.Helper()
	if got != want {
		f.t.Errorf("%s: %+v, want %+v", what, got, want)
	}
}

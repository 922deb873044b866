package blocking

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// fixture has one list, "k", whose clients record their retries.
type fixture struct {
	*Keys
	isLoading bool
	retried   []string
}

func newFixture(t *testing.T) *fixture {
	f, l, space := new(fixture), new(loop.Loop), keyspace.New(keyspace.Options{Databases: 1})
	t.Cleanup(space.Close)
	if err := space.DB(0).SetBlob([]byte("k"), keyspace.List, keyspace.Listpack, []byte("x"), keyspace.SetOpt{}); err != nil {
		t.Fatal(err)
	}
	f.Keys = NewKeys(l, space, func() bool { return f.isLoading })
	return f
}

type keyClient struct {
	Wait
	f      *fixture
	name   string
	paused bool
}

func (c *keyClient) Paused() bool { return c.paused }

func (c *keyClient) Retry(args [][]byte) {
	c.f.Remove(&c.Wait)
	c.f.retried = append(c.f.retried, c.name+string(bytes.Join(args, nil)))
}

func (f *fixture) block(name string, w Wait) *keyClient {
	c := &keyClient{Wait: w, f: f, name: name}
	c.Client = c
	f.Add(&c.Wait, [][]byte{[]byte("k"), []byte("k")}, 0)
	return c
}

func (f *fixture) wantServed(t *testing.T, want ...string) {
	t.Helper()
	f.retried = nil
	if f.Serve(); !slices.Equal(f.retried, want) {
		t.Errorf("retried %q, want %q", f.retried, want)
	}
}

func TestClientsOfTheKeysTypeAreServedInOrder(t *testing.T) {
	f := newFixture(t)
	f.block("a", Wait{Kind: keyspace.List})
	f.block("b", Wait{Kind: keyspace.ZSet})
	f.block("c", Wait{Kind: keyspace.List, FinalArgs: [][]byte{[]byte("!")}})
	f.wantServed(t)
	f.Signal(0, []byte("k"))
	f.wantServed(t, "a", "c")
}

func TestKeyStaysReadyUntilItCanBeServed(t *testing.T) {
	f := newFixture(t)
	c := f.block("a", Wait{Kind: keyspace.List})
	f.SignalAll(0)
	for _, obstacle := range []*bool{&c.paused, &f.isLoading, &f.suspended} {
		*obstacle = true
		f.wantServed(t)
		*obstacle = false
	}
	f.wantServed(t, "a")
	if f.Len() != 0 {
		t.Error("the empty queue was kept")
	}
}

func TestDeletionWakesOnlyClientsThatAskedForIt(t *testing.T) {
	f := newFixture(t)
	f.block("a", Wait{Kind: keyspace.List})
	f.block("b", Wait{Kind: keyspace.List, WakeOnDelete: true, FinalArgs: [][]byte{[]byte("!")}})
	f.SignalDeleted(0, []byte("k"))
	f.space.DB(0).Delete([]byte("k"))
	f.wantServed(t, "b!")
	if f.Len() != 1 || f.LenWakeOnDelete() != 0 {
		t.Errorf("%d keys, %d of which wake on deletion; want 1 and 0", f.Len(), f.LenWakeOnDelete())
	}
}

// ackServer is a master with one client.
type ackServer struct {
	acked   int
	fsynced bool
	ended   func() // set while the client is blocked
	err     error
}

func (s *ackServer) Client(*command.Ctx) AckClient          { return s }
func (s *ackServer) IsReplica() bool                        { return false }
func (s *ackServer) Acked(replication.Offset, bool) int     { return s.acked }
func (s *ackServer) Fsynced(replication.Offset) bool        { return s.fsynced }
func (s *ackServer) Written() replication.Offset            { return 7 }
func (s *ackServer) MayWait() bool                          { return true }
func (s *ackServer) Block(_ time.Duration, ended, _ func()) { s.ended = ended }

func (s *ackServer) Unblock(reply func() error) {
	s.ended()
	s.ended, s.err = nil, reply()
}

func TestWaitAOFNeedsReplicasAndLocalFsync(t *testing.T) {
	s := new(ackServer)
	a := NewAcks(s, &config.Config{AppendOnly: true})
	ctx := &command.Ctx{Args: bytes.Fields([]byte("WAITAOF 1 2 0")), Out: new(resp.Writer)}
	if err := a.cmdWaitAOF(ctx); err != nil || !a.TakeRequest() || a.TakeRequest() {
		t.Fatalf("want exactly one GETACK; error %v", err)
	}
	for _, step := range []struct {
		acked   int
		fsynced bool
		want    string
	}{{2, false, ""}, {1, true, ""}, {2, true, "*2\r\n:1\r\n:2\r\n"}, {3, true, "*2\r\n:1\r\n:2\r\n"}} {
		s.acked, s.fsynced = step.acked, step.fsynced
		if a.Serve(); string(ctx.Out.Buf) != step.want {
			t.Errorf("%+v: output %q", step, ctx.Out.Buf)
		}
	}
}

func TestDisablingTheAOFFailsLocalWaits(t *testing.T) {
	s := new(ackServer)
	a := NewAcks(s, nil)
	a.AwaitFsync(new(command.Ctx), 0)
	if a.AOFDisabled(); !errors.Is(s.err, errNoLocalFile) {
		t.Errorf("error %v", s.err)
	}
}

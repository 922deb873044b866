package peers

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// The sentinels of these tests are named by one hex digit. The table belongs to a.
func idOf(name string) string     { return strings.Repeat(name, 40) }
func serverOf(name string) string { return idOf(name) + "-1" }

type fakeLocal struct{}

func (fakeLocal) State() *failover.Agreed { return &failover.Agreed{} }
func (fakeLocal) Meta() *raftstore.Meta {
	return &raftstore.Meta{MyID: idOf("a"), Incarnation: "1", Cluster: "c", Ready: true, Merged: true}
}

// fakeRaft is a follower of b. Its value lists the voters.
type fakeRaft string

func (fakeRaft) ID() string                        { return serverOf("a") }
func (fakeRaft) Leader() string                    { return serverOf("b") }
func (fakeRaft) IsLeader() bool                    { return false }
func (fakeRaft) Timing() raftnode.Timing           { return raftnode.Timing{Election: raftnode.ElectionTimeout} }
func (fakeRaft) Term() uint64                      { return 1 }
func (fakeRaft) LastPosition() membership.Position { return membership.Position{} }

func (r fakeRaft) Configuration() (members []raftnode.Member) {
	for name := range strings.SplitSeq(string(r), "") {
		members = append(members, raftnode.Member{ID: serverOf(name), Addr: name + ":1", Voter: true})
	}
	return members
}

func installKeys(t *testing.T, table *Table, stored ...string) {
	keys, err := peerconn.ParseKeys(stored)
	if err != nil {
		t.Fatal(err)
	}
	table.cfg.Keys.CompareAndSwap(nil, &keys)
	table.InstallKeys(keys)
}

func newTestTable(t *testing.T) *Table {
	table := NewTable(Config{
		Local: fakeLocal{}, Keys: new(peerconn.Keyring), CleanupAfter: time.Minute, HelloPeriod: 2 * time.Second,
		Announce: func() string { return "a:1" }, Wall: func(t time.Time) time.Time { return t },
		Wake: func() {}, Changed: func() {}, PeerKeyChanged: func() {},
	})
	installKeys(t, table)
	table.RaftStarted(fakeRaft("abc"), raftnode.NewState(zerolog.Nop(), 0, nil, nil))
	return table
}

// handshakeOf returns the handshake of a member that has a leader and reaches all voters.
func handshakeOf(name string, voters int) Handshake {
	return Handshake{ID: idOf(name), Server: serverOf(name), Addr: name + ":1", Level: featurelevel.Current,
		Cluster: "c", Ready: true, HasLeader: true, Voters: voters, Live: voters}
}

// While a secret is rolled out, only members may lack it, and only those that have not just proved it.
func TestUnauthenticatedPeersDuringARollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTestTable(t)
		expect := func(want string) {
			t.Helper()
			for _, name := range []string{"b", "c", "d"} {
				if got := table.Accepts("", idOf(name)); got != strings.Contains(want, name) {
					t.Errorf("Accepts(%s) = %v", name, got)
				}
			}
		}
		expect("bcd")
		installKeys(t, table, "00", "")
		g := handshakeOf("b", 3)
		g.key = table.keys().Fingerprint()
		table.applyHandshake(g, true)
		expect("c")
		time.Sleep(downgradeWindow)
		expect("bc")
		installKeys(t, table, "00")
		expect("")
	})
}

// An authentication error must not classify the peer as a Redis Sentinel.
func TestWrongPasswordIsNotForeign(t *testing.T) {
	table := newTestTable(t)
	p := &peer{id: idOf("b")}
	table.handleRefusal(p, replyText(fmt.Errorf("AUTH: %w", resp.NewError("WRONGPASS invalid"))))
	if p.kind != KindUnknown || p.refusal != "WRONGPASS invalid" {
		t.Errorf("kind %d, refusal %q", p.kind, p.refusal)
	}
	table.handleRefusal(p, replyText(resp.NewError("ERR unknown subcommand 'RAFT'")))
	if p.kind != KindForeign {
		t.Errorf("kind %d", p.kind)
	}
}

// Older versions do not send their time. After such a peer is upgraded, the missing value must not be
// interpreted as 1970.
func TestClockOfAnUpgradedSentinel(t *testing.T) {
	table := newTestTable(t)
	for _, name := range []string{"b", "c"} {
		g := handshakeOf(name, 3)
		table.applyHandshake(g, true)
		g.Clock = table.wallNow()
		table.applyHandshake(g, false)
	}
	if s := table.Summary(); s.ClockAhead != 0 || len(s.Clocks) > 0 {
		t.Errorf("local clock is %v ahead, skewed peers: %v; want no skew", s.ClockAhead, s.Clocks)
	}
}

// ForgetAbsent must keep a newly discovered peer. On a single CPU, ForgetAbsent always runs before the
// first handshake with that peer starts.
func TestNewPeerIsNotAbsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTestTable(t)
		time.Sleep(2 * table.cfg.CleanupAfter)
		id := idOf("9")
		table.SawSentinel(id, "9:1")
		if table.ForgetAbsent(id) {
			t.Fatal("the peer was forgotten before it could reply")
		}
		if time.Sleep(table.cfg.CleanupAfter); !table.ForgetAbsent(id) {
			t.Error("a peer that never replied was not forgotten")
		}
	})
}

// Only a handshake from well after its removal shows that a former member has a leader of its own. A peer that was
// never a member counts immediately.
func TestRemovedMemberNeedsANewHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTestTable(t)
		hear := func() {
			for _, name := range []string{"b", "c", "d"} {
				table.applyHandshake(handshakeOf(name, 3), true)
			}
		}
		expect := func(voters fakeRaft, want string) {
			t.Helper()
			got := ""
			for _, p := range table.View(voters, table.state).Peers {
				if p.JustRemoved {
					got += p.Server[:1]
				}
			}
			if got != want {
				t.Errorf("just removed: %q, want %q", got, want)
			}
		}
		hear()
		expect("abc", "")
		expect("ab", "c")
		time.Sleep(raftnode.MaxLeaderSilence)
		hear()
		time.Sleep(3 * time.Second)
		expect("ab", "c")
		hear()
		expect("ab", "")
	})
}

package state

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

var (
	addr1    = Addr{Host: "10.0.0.1", Port: 6379}
	addr2    = Addr{Host: "10.0.0.2", Port: 6379}
	addr3    = Addr{Host: "10.0.0.3", Port: 6379}
	baseTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
)

// testLog applies commands sequentially, like a Raft log.
type testLog struct {
	Agreed
	index uint64
	from  string
	at    time.Time
}

func newTestLog() *testLog {
	l := &testLog{from: "s1", at: baseTime}
	l.do(Form{Cluster: "c"})
	l.do(Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(2)})
	l.do(LearnReplica{Name: "m", Addr: addr2, RunID: "r2"})
	l.do(LearnReplica{Name: "m", Addr: addr3, RunID: "r3"})
	return l
}

func (l *testLog) do(b Body) Result {
	l.index++
	return l.Apply(l.index, Command{From: l.from, At: l.at, Body: b})
}

func (l *testLog) m() *Master { return l.Master("m") }

func (l *testLog) precondition() Precondition { return l.m().Claim.Precondition("m") }

func (l *testLog) claimBy(id string) Result {
	m := l.m()
	return l.do(Claim{Name: "m", Addr: m.Addr, ConfigEpoch: m.ConfigEpoch, Claimant: id})
}

func wantReason(t *testing.T, what string, got Result, reason Reason) {
	t.Helper()
	if got.Reason != reason {
		t.Errorf("%s: %q, want %q", what, got.Reason, reason)
	}
}

// Checks the replicated state after each phase of a failover.
func TestApplyFailover(t *testing.T) {
	l := newTestLog()
	if r := l.claimBy("s1"); !r.OK() || r.Epoch != 1 {
		t.Fatalf("claim: %+v", r)
	}
	wantReason(t, "second claim", l.claimBy("s2"), Claimed)
	wantReason(t, "select", l.do(Select{Stand: l.precondition(), Pick: addr2, Candidates: []Candidate{{Addr: addr3, Why: "s_down"}}}), "")
	if m := l.m(); m.Addr != addr1 || m.Claim.Step != StepSelected || m.Claim.Target != addr2 {
		t.Fatalf("after select: %+v %+v", m, m.Claim)
	}
	old := l.precondition()
	wantReason(t, "target failed", l.do(TargetFailed{Stand: old, Why: "s_down"}), "")
	wantReason(t, "switch to a failed target", l.do(Switch{Stand: old}), Outdated)
	wantReason(t, "select the failed one", l.do(Select{Stand: l.precondition(), Pick: addr2}), BadValue)
	wantReason(t, "select the master", l.do(Select{Stand: l.precondition(), Pick: addr1}), BadValue)
	wantReason(t, "select another", l.do(Select{Stand: l.precondition(), Pick: addr3}), "")
	before := l.precondition()
	wantReason(t, "takeover", l.do(Takeover{Stand: before, To: "s2"}), "")
	wantReason(t, "switch by the previous failover leader", l.do(Switch{Stand: before}), Outdated)
	wantReason(t, "switch", l.do(Switch{Stand: l.precondition()}), "")
	m := l.m()
	if m.Addr != addr3 || m.ConfigEpoch != 1 || m.Claim.Step != StepSwitched || !m.Decided {
		t.Fatalf("after switch: %+v", m)
	}
	if fmt.Sprint(m.Replicas) != fmt.Sprint([]Replica{{addr2, "r2"}, {addr1, ""}}) {
		t.Errorf("replicas %v", m.Replicas)
	}
	wantReason(t, "abort after the switch", l.do(Abort{Stand: l.precondition(), Why: "x"}), Outdated)
	wantReason(t, "end", l.do(End{Stand: l.precondition()}), "")
	if m := l.m(); m.Claim != nil || len(l.History) != 1 || l.History[0].Outcome != "done" {
		t.Errorf("after end: %+v, history %+v", m, l.History)
	}
	if h := l.History[0]; h.Old != addr1 || h.Target != addr3 || h.Claimant != "s2" || h.Takeovers != 1 {
		t.Errorf("history %+v", h)
	}
}

// Apply rejects commands with a stale address, epoch, failover leader or phase.
func TestApplyRejectsStaleCommands(t *testing.T) {
	type change func(*Precondition)
	for _, tt := range []struct {
		name string
		edit change
	}{
		{"epoch", func(s *Precondition) { s.Epoch++ }},
		{"claimant", func(s *Precondition) { s.Claimant = "s3" }},
		{"step", func(s *Precondition) { s.Step = StepSwitched }},
		{"target", func(s *Precondition) { s.Target = addr3 }},
	} {
		l := newTestLog()
		l.claimBy("s1")
		l.do(Select{Stand: l.precondition(), Pick: addr2})
		s := l.precondition()
		tt.edit(&s)
		before, _ := l.Snapshot()
		for _, b := range []Body{
			Select{Stand: s, Pick: addr3}, TargetFailed{Stand: s}, Switch{Stand: s, Loss: -1}, End{Stand: s},
			Abort{Stand: s}, Takeover{Stand: s, To: "s2"},
		} {
			wantReason(t, tt.name+" "+b.kind(), l.do(b), Outdated)
		}
		l.Index = l.index - 6
		if after, _ := l.Snapshot(); !bytes.Equal(before, after) {
			t.Errorf("%s: a rejected command changed the state", tt.name)
		}
	}
	l := newTestLog()
	wantReason(t, "claim with another address",
		l.do(Claim{Name: "m", Addr: addr2, Claimant: "s1"}), Outdated)
	wantReason(t, "claim in another epoch",
		l.do(Claim{Name: "m", Addr: addr1, ConfigEpoch: 1, Claimant: "s1"}), Outdated)
	wantReason(t, "claim of an unknown master", l.do(Claim{Name: "x", Addr: addr1, Claimant: "s1"}), NoSuchMaster)
}

// While replicas are being reconfigured, an automatic failover supersedes the running one, but a manual
// one is rejected.
func TestApplyClaimSupersedes(t *testing.T) {
	l := newTestLog()
	l.claimBy("s1")
	l.do(Select{Stand: l.precondition(), Pick: addr2})
	l.do(Switch{Stand: l.precondition()})
	m := l.m()
	wantReason(t, "manual", l.do(Claim{Name: "m", Addr: addr2, ConfigEpoch: m.ConfigEpoch, Claimant: "s2", Manual: true}), Claimed)
	wantReason(t, "automatic", l.claimBy("s2"), "")
	if l.m().Claim.Epoch != 2 || l.History[0].Outcome != "superseded" {
		t.Errorf("claim %+v, history %+v", l.m().Claim, l.History)
	}
}

// An identical MONITOR is acknowledged, even if a failover moved the master since.
func TestApplyMonitor(t *testing.T) {
	l := newTestLog()
	again := Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(2)}
	wantReason(t, "again", l.do(again), "")
	l.claimBy("s1")
	l.do(Select{Stand: l.precondition(), Pick: addr2})
	l.do(Switch{Stand: l.precondition()})
	wantReason(t, "after a switch", l.do(again), "")
	if l.m().Addr != addr2 {
		t.Error("MONITOR moved the master back")
	}
	wantReason(t, "another address", l.do(Monitor{Name: "m", Addr: addr2, Settings: DefaultSettings(2)}), DuplicateMaster)
	wantReason(t, "another quorum", l.do(Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(3)}), DuplicateMaster)
	wantReason(t, "no quorum", l.do(Monitor{Name: "x", Addr: addr1, Settings: DefaultSettings(0)}), BadValue)
	wantReason(t, "no port", l.do(Monitor{Name: "x", Addr: Addr{Host: "h"}, Settings: DefaultSettings(1)}), BadValue)
	wantReason(t, "bad name", l.do(Monitor{Name: "a b", Addr: addr1, Settings: DefaultSettings(1)}), BadValue)
}

// Scripts send REMOVE and MONITOR to each sentinel in turn. For 60 s, the first repeated REMOVE through
// each other sentinel is a no-op.
func TestApplyRemoveLoop(t *testing.T) {
	l := newTestLog()
	via := func(id string, after time.Duration, b Body) Result {
		l.from, l.at = id, baseTime.Add(after)
		return l.do(b)
	}
	remove, monitor := Remove{Name: "m"}, Monitor{Name: "m", Addr: addr2, Settings: DefaultSettings(2)}
	wantReason(t, "first", via("s1", 0, remove), "")
	wantReason(t, "monitor", via("s1", time.Second, monitor), "")
	wantReason(t, "repeat through s2", via("s2", 2*time.Second, remove), "")
	if l.m() == nil {
		t.Fatal("the repeated REMOVE deleted the master")
	}
	wantReason(t, "monitor again", via("s2", 3*time.Second, monitor), "")
	wantReason(t, "NOW", via("s3", 4*time.Second, Remove{Name: "m", Now: true}), "")
	if l.m() != nil {
		t.Fatal("not removed by NOW")
	}
	wantReason(t, "repeat through the same sentinel", via("s3", 5*time.Second, remove), NoSuchMaster)
	via("s1", 6*time.Second, monitor)
	wantReason(t, "a minute later", via("s2", 65*time.Second, remove), "")
	if l.m() != nil {
		t.Error("not removed after the grace period")
	}
	wantReason(t, "unknown", via("s1", time.Hour, Remove{Name: "x"}), NoSuchMaster)
}

// RESET drops all replicas except the failover target, which may already be a master.
func TestApplyReset(t *testing.T) {
	l := newTestLog()
	l.claimBy("s1")
	l.do(Select{Stand: l.precondition(), Pick: addr2})
	wantReason(t, "reset", l.do(Reset{Name: "m"}), "")
	m := l.m()
	if m.Claim != nil || m.Resets != 1 || len(m.Replicas) != 1 || m.Replicas[0].Addr != addr2 {
		t.Errorf("after reset: %+v", m)
	}
	if l.History[0].Outcome != "aborted: reset" {
		t.Errorf("history %+v", l.History)
	}
}

func TestApplyAdopt(t *testing.T) {
	l := newTestLog()
	wantReason(t, "redirect", l.do(Adopt{Name: "m", Old: addr1, Addr: addr2, Why: "redirect"}), "")
	wantReason(t, "outdated", l.do(Adopt{Name: "m", Old: addr1, Addr: addr3, Why: "redirect"}), Outdated)
	wantReason(t, "foreign", l.do(Adopt{Name: "m", Old: addr2, Addr: addr3, ConfigEpoch: 7, Why: "foreign"}), "")
	if m := l.m(); m.Addr != addr3 || m.ConfigEpoch != 7 || l.Epoch != 7 || m.Claim != nil {
		t.Errorf("%+v epoch %d", m, l.Epoch)
	}
	wantReason(t, "older", l.do(Adopt{Name: "m", Old: addr3, Addr: addr1, ConfigEpoch: 6, Why: "foreign"}), Outdated)
	l.claimBy("s1")
	wantReason(t, "during a failover", l.do(Adopt{Name: "m", Old: addr3, Addr: addr1, ConfigEpoch: 9}), Claimed)
}

// When masters are merged, the address with the highest config epoch wins.
func TestApplyMerge(t *testing.T) {
	master := func(addr Addr, epoch uint64) Master {
		return Master{Name: "m", Addr: addr, ConfigEpoch: epoch, Settings: DefaultSettings(2)}
	}
	var a Agreed
	a.Apply(1, Command{Body: Form{Cluster: "c", Epoch: 3, Masters: []Master{master(addr1, 2), master(addr2, 3)}}})
	m := a.Master("m")
	if m.Addr != addr2 || m.ConfigEpoch != 3 || m.Replica(addr1) == nil {
		t.Errorf("%+v", m)
	}
	a.Apply(2, Command{Body: Merge{Masters: []Master{master(addr1, 2)}}})
	if m := a.Master("m"); m.Addr != addr2 {
		t.Error("a lower config-epoch won")
	}
	a.Apply(3, Command{Body: Merge{Masters: []Master{master(addr3, 4)}}})
	if m := a.Master("m"); m.Addr != addr3 || a.Epoch != 4 {
		t.Errorf("a higher config-epoch lost: %+v epoch %d", m, a.Epoch)
	}
	wantReason(t, "form twice", a.Apply(4, Command{Body: Form{Cluster: "d"}}), AlreadyFormed)
}

// A repeated proposal returns the first result and changes nothing.
func TestApplyRepeat(t *testing.T) {
	l := newTestLog()
	c := Command{ID: "x", At: baseTime, Body: Claim{Name: "m", Addr: addr1, Claimant: "s1"}}
	first := l.Apply(10, c)
	l.do(Abort{Stand: l.precondition(), Why: "no-good-slave"})
	if again := l.Apply(12, c); again != first || l.m().Claim != nil || l.Epoch != 1 {
		t.Errorf("first %+v, again %+v, epoch %d", first, again, l.Epoch)
	}
	for i := range 2 * maxCachedResults {
		l.Apply(0, Command{ID: fmt.Sprint("n", i), Body: NewEpoch{}})
	}
	if len(l.Answers) != maxCachedResults {
		t.Errorf("%d results cached", len(l.Answers))
	}
}

func TestApplyBounds(t *testing.T) {
	l := newTestLog()
	for range maxHistory + 10 {
		for range 2 { // the second attempt is coalesced into the same record
			l.claimBy("s1")
			l.do(Abort{Stand: l.precondition(), Why: "no-good-slave"})
		}
		l.do(Refuse{Name: "m", Addr: addr1, Why: "paused"})
	}
	if last := l.History[len(l.History)-2]; len(l.History) != maxHistory || last.Repeats != 1 {
		t.Errorf("%d records, the last attempt was repeated %d times", len(l.History), last.Repeats)
	}
	for i := range MaxReplicas + 10 {
		l.do(LearnReplica{Name: "m", Addr: Addr{Host: "h", Port: i + 1}})
	}
	if len(l.m().Replicas) != MaxReplicas {
		t.Errorf("%d replicas", len(l.m().Replicas))
	}
}

func TestApplySet(t *testing.T) {
	l := newTestLog()
	r := l.do(Set{Name: "m", Edits: []Edit{
		{"down-after-milliseconds", []string{"500"}},
		{"parallel-syncs", []string{"0"}},
		{"quorum", []string{"3"}},
	}})
	wantReason(t, "set", r, BadValue)
	if s := l.m().Settings; s.DownAfter != 500*time.Millisecond || s.Quorum != 2 {
		t.Errorf("%+v: edits before the bad one stay, later ones do not", s)
	}
	wantReason(t, "unknown command", l.do(Unknown{"future"}), UnknownCommand)
}

// A clone and a decoded snapshot are equal to the original, and independent of it.
func TestCloneAndSnapshot(t *testing.T) {
	l := newTestLog()
	l.do(Set{Name: "m", Edits: []Edit{{"rename-command", []string{"CONFIG", "cfg"}}}})
	l.claimBy("s1")
	l.do(Select{Stand: l.precondition(), Pick: addr2, Candidates: []Candidate{{Addr: addr3, Why: "s_down"}}})
	l.do(TargetFailed{Stand: l.precondition()})
	l.Apply(99, Command{ID: "x", At: baseTime, From: "s1", Body: Remove{Name: "y"}})
	b, err := l.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	read, err := ReadSnapshot(b)
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := read.Snapshot(); !bytes.Equal(b, again) {
		t.Errorf("snapshot changed:\n%s\n%s", b, again)
	}
	clone := l.Clone()
	l.do(Reset{Name: "m"})
	l.do(Set{Name: "m", Edits: []Edit{{"rename-command", []string{"CONFIG", "other"}}}})
	if again, _ := clone.Snapshot(); !bytes.Equal(b, again) {
		t.Errorf("the clone changed:\n%s\n%s", b, again)
	}
}

// sampleBodies returns one command of each kind.
func sampleBodies() []Body {
	s := Precondition{Name: "m", Epoch: 3, Claimant: "s1", Step: StepSelected, Target: addr2}
	m := Master{Name: "m", Addr: addr1, Settings: DefaultSettings(2), First: addr1, Replicas: []Replica{{addr2, "r"}}}
	return []Body{
		Form{Cluster: "c", Epoch: 1, Masters: []Master{m}}, Merge{Masters: []Master{m}},
		Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(2)}, Remove{Name: "m", Now: true},
		Set{Name: "m", Edits: []Edit{{"quorum", []string{"2"}}}}, Reset{Name: "m"},
		Claim{Name: "m", Addr: addr1, ConfigEpoch: 2, Claimant: "s1", Manual: true},
		Select{Stand: s, Pick: addr3, RunID: "r", Candidates: []Candidate{{Addr: addr2, Why: "why"}}},
		TargetFailed{Stand: s, Why: "w"}, Switch{Stand: s, Loss: -1}, End{Stand: s, Timeout: true}, Abort{Stand: s, Why: "w"},
		Takeover{Stand: s, To: "s2"}, Adopt{Name: "m", Old: addr1, Addr: addr2, ConfigEpoch: 4, Why: "foreign", Source: "x"},
		LearnReplica{Name: "m", Addr: addr2, RunID: "r"},
		Learn{Replicas: []LearnReplica{{Name: "m", Addr: addr2, RunID: "r"}}}, NewEpoch{Epoch: 9},
		Refuse{Name: "m", Addr: addr1, Why: "w"}, Pause{Name: "m", For: time.Second}, Resume{Name: "m"}, Migrate{Name: "m", From: "v"}, ActivateSite{Name: "m", Addr: addr1, Zone: "z"}, Acknowledge{Name: "m"}, LostWrites{Name: "m", ID: 1, Addr: addr1, Bytes: 7},
		Discard{Name: "m", Addr: addr2, Bytes: 9},
		desire("m", 1),
		StartTerm{Name: "m", Copy: Copy{Addr: addr1, ID: "aa"}, Term: 1, Above: 3},
		ChangeInSyncSet{Name: "m", Term: 2, Version: 1, Set: []Copy{{Addr: addr1, ID: "aa"}, {Addr: addr2, ID: "bb"}}},
		ClusterBegin{Name: "m", Change: 1}, ClusterEnd{Name: "m", Change: 1, Nodes: []Addr{addr1}},
		ClusterMap{Name: "m", Change: 1, Parts: []Part{{Addr: addr1, Slots: "0-16383", Replicas: []Addr{addr2}}}},
		ClusterFreed{Name: "m", Change: 2, Nodes: []Addr{addr1, addr2}},
		TransferSlots{Name: "m/1", Epoch: 1, To: addr2, Led: 2, Slots: "0-9"},
		ClusterLeave{Name: "m/1", Addr: addr2},
		RecordRoster{Name: "m", Roster: Roster{Servers: []ServerZone{{addr1, "z"}}, Sentinels: []string{"s1"}}},
		ConfirmSite{Name: "m", RunIDs: []string{"r"}},
		RecordIncident{Name: "m", Incident: quarantine.Incident{Server: "h:1", Proven: true, Key: "k",
			Request: info.RunningRequest{ID: "i", Client: "h:2", User: "u", Job: "keys", Digest: "d", KeyDigest: "e", Elapsed: time.Second}}},
		LiftQuarantine{Name: "m", ID: 7}, ExemptJob{Name: "m", Job: "keys", User: "u", Allowance: time.Minute},
		AdmitVoter{Name: "m", ConfigEpoch: 3, Master: "a", Voter: Copy{Addr: addr2, ID: "b"}}, Barrier{Name: "m"},
		RecordStart{Name: "m", Start: Start{Copy: Copy{Addr: addr2, ID: "b"}, Parked: true}},
		Inherit{Origin: &Origin{Cluster: "b", Index: 9}, Masters: []Master{m}, Former: []Former{{Log: "b", Master: m}}, Overruled: []Overruled{{Name: "m", Addr: addr2}}},
		ReclaimNoLoss{Name: "m", Addr: addr2, Safety: Safety{Term: 7, Leader: Copy{Addr: addr2, ID: "bb"}, Set: []Copy{{Addr: addr2, ID: "bb"}}}},
		ReclaimShards{Name: "m", Log: "b", Gap: 1000, Shards: []Former{{Log: "b", Master: m, Cluster: &Cluster{Name: "c"}}}},
		Confirm{Name: "m", Addr: addr1, Lineage: Lineage{Chain: lineage.Root("a").Fork("b", 7), RunID: "r"}, Outcome: "restarted", Loss: 3},
		Progress{Samples: []Sample{{Name: "m", ReplID: "b", Positions: Positions{Written: 9, Replicas: []Position{{Addr: addr2, Acked: 8, Sent: 9}}}}}},
	}
}

// The encoding of each command is the format of the Raft log. The file has one line per sample.
func TestCommandFormat(t *testing.T) {
	stored, err := os.ReadFile("testdata/commands.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range sampleBodies() {
		enc, err := Command{ID: "id", From: "s1", At: baseTime, Body: b}.Encode()
		if err != nil || !bytes.Contains(stored, append(enc, '\n')) {
			t.Errorf("testdata/commands.jsonl lacks this line (error: %v):\n%s", err, enc)
		}
	}
}

func TestCommandRoundTrip(t *testing.T) {
	if len(sampleBodies()) != len(commands) {
		t.Errorf("%d commands, %d are tested", len(commands), len(sampleBodies()))
	}
	for _, b := range sampleBodies() {
		c := Command{ID: "id", From: "s1", At: baseTime, Body: b}
		enc, err := c.Encode()
		if err != nil {
			t.Fatal(err)
		}
		got, err := DecodeCommand(enc)
		if err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("%s: %+v, %v; want %+v", b.kind(), got, err, c)
		}
	}
	got, err := DecodeCommand([]byte(`{"v":1,"at":"2026-01-01T00:00:00Z","kind":"future","body":{}}`))
	if _, unknown := got.Body.(Unknown); err != nil || !unknown {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := DecodeCommand([]byte(`{"v":2,"kind":"reset","body":{}}`)); err == nil {
		t.Error("a newer envelope was accepted")
	}
}

// Any command that decodes can be re-encoded and applied, and the resulting state survives a snapshot
// round trip.
func FuzzDecodeCommand(f *testing.F) {
	for _, b := range sampleBodies() {
		enc, _ := Command{ID: "id", From: "s1", At: baseTime, Body: b}.Encode()
		f.Add(enc)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCommand(b)
		if err != nil {
			return
		}
		enc, err := c.Encode()
		if err != nil {
			return // the timestamp is not representable in JSON
		}
		again, err := DecodeCommand(enc)
		if err != nil || again.Kind() != c.Kind() {
			t.Fatalf("%s became %s: %v", c.Kind(), again.Kind(), err)
		}
		l := newTestLog()
		l.Apply(50, c)
		snap, err := l.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := ReadSnapshot(snap); err != nil {
			t.Fatalf("%s: %v", snap, err)
		}
	})
}

package replication

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// attempt returns the running connection attempt.
func (w *harness) attempt() *Attempt {
	w.t.Helper()
	if w.link.attempt == nil {
		w.t.Fatal("no attempt is running")
	}
	return w.link.attempt
}

func masterConn() *MasterConn {
	c, _ := net.Pipe()
	return &MasterConn{Conn: c}
}

// fullSync returns a fake received snapshot with the given replication ID and offset.
func (w *harness) fullSync(id ReplID, at Offset) *FullSync {
	path := filepath.Join(w.t.TempDir(), "temp.rdb")
	if err := os.WriteFile(path, []byte("REDIS"), 0o600); err != nil {
		w.t.Fatal(err)
	}
	return &FullSync{Conn: masterConn(), ReplID: id, Offset: at, Path: path}
}

// becomeReplica makes w a connected replica of 10.0.0.1:6379 with the given replication ID and offset.
func (w *harness) becomeReplica(id ReplID, at Offset) {
	w.t.Helper()
	if s, err := w.Replicaof(splitArgs("10.0.0.1 6379"), false, "me", w.now); s != "OK" || err != nil {
		w.t.Fatal(s, err)
	}
	f := w.fullSync(id, at)
	w.Attempted(w.attempt(), Outcome{Full: f}, nil, w.now)
	w.Loaded(f, nil, w.now)
	w.Take()
	if w.LinkState() != LinkConnected || w.stream.ID() != id || w.stream.Offset() != at {
		w.t.Fatalf("%v %s:%d", w.LinkState(), w.stream.ID(), w.stream.Offset())
	}
}

// A demoted master requests a partial resync with its own replication ID and offset.
func TestMasterBecomesReplica(t *testing.T) {
	w := newHarness(t, nil)
	w.online(1)
	w.stream.AppendEffect(0, []byte("write"))
	if _, err := w.Replicaof(splitArgs("10.0.0.1 6379"), false, "me", w.now); err != nil {
		t.Fatal(err)
	}
	w.wantActions("RoleChanged false; Connect 10.0.0.1:6379")
	a := w.attempt()
	if a.replID != w.stream.ID() || a.offset != w.stream.Offset() {
		t.Errorf("requested PSYNC %s:%d", a.replID, a.offset)
	}
	w.wantLog("Before turning into a replica, using my own master parameters to synthesize a cached master")
	w.wantLog("REPLICAOF 10.0.0.1:6379 enabled (user request from 'me')")
}

// A server that starts as a replica with an empty dataset requests a full sync.
func TestStartAsReplica(t *testing.T) {
	w := newHarness(t, nil)
	w.FollowAtStart("10.0.0.1", 6379, false, w.now)
	if a := w.attempt(); a.replID != "" {
		t.Errorf("requested PSYNC %s:%d, want a full sync", a.replID, a.offset)
	}
}

// A full sync replaces the replication ID and offset, and disconnects sub-replicas before the dataset
// is flushed.
func TestFullSyncReplacesHistory(t *testing.T) {
	w := newHarness(t, nil)
	w.online(1)
	_, _ = w.Replicaof(splitArgs("10.0.0.1 6379"), false, "me", w.now)
	w.Take()
	if len(w.Replicas()) != 1 {
		t.Fatal("sub-replica was disconnected before the PSYNC reply")
	}
	f := w.fullSync(testID(77), 1000)
	w.Attempted(w.attempt(), Outcome{Full: f}, nil, w.now)
	w.wantActions("CloseReplica 10.0.0.2:1; Load")
	w.Loaded(f, nil, w.now)
	w.wantActions("OpenMaster; SendAck *3 $8 REPLCONF $3 ACK $4 1000")
	if w.stream.ID() != testID(77) || w.stream.Offset() != 1000 || w.stream.ID2() != "" {
		t.Errorf("history %s:%d, %s", w.stream.ID(), w.stream.Offset(), w.stream.ID2())
	}
}

// A failed load changes the replication ID, so that partial data cannot be mistaken for the old
// dataset.
func TestFailedLoad(t *testing.T) {
	w := newHarness(t, nil)
	_, _ = w.Replicaof(splitArgs("10.0.0.1 6379"), false, "me", w.now)
	id := w.stream.ID()
	f := w.fullSync(testID(77), 1000)
	w.Attempted(w.attempt(), Outcome{Full: f}, nil, w.now)
	w.Loaded(f, errors.New("truncated"), w.now)
	w.wantLog("Failed trying to load the MASTER synchronization DB from disk: truncated")
	if w.stream.ID() == id || w.LinkState() != LinkConnect {
		t.Errorf("%s, %v", w.stream.ID(), w.LinkState())
	}
	w.advance(2 * time.Second)
	if a := w.attempt(); a.replID != "" {
		t.Errorf("requested PSYNC %s:%d, want a full sync", a.replID, a.offset)
	}
}

// Unreadable snapshots are retried with exponential backoff of up to about a minute. A successful load
// resets the backoff.
func TestUnusableSnapshotBackoff(t *testing.T) {
	w := newHarness(t, nil)
	if _, err := w.Replicaof(splitArgs("10.0.0.1 6379"), false, "me", w.now); err != nil {
		t.Fatal(err)
	}
	for _, want := range []time.Duration{1, 2, 4, 8, 16, 32, 64, 64} {
		w.Attempted(w.attempt(), Outcome{}, fmt.Errorf("%w: unsupported version", errUnusableSnapshot), w.now)
		if got := w.link.nextTry.Sub(w.now); got != want*time.Second {
			t.Fatalf("next attempt in %v, want %v", got, want*time.Second)
		}
		w.now = w.link.nextTry
		w.linkCron(w.now)
	}
	f := w.fullSync(testID(7), 1)
	w.Attempted(w.attempt(), Outcome{Full: f}, nil, w.now)
	w.Loaded(f, nil, w.now)
	w.MasterLost(false, w.now)
	w.Attempted(w.attempt(), Outcome{}, errUnusableSnapshot, w.now)
	if got := w.link.nextTry.Sub(w.now); got != time.Second {
		t.Errorf("retry delay after a successful load: %v", got)
	}
}

// After a disconnect the replica requests the first unapplied byte, immediately and then every second.
func TestReconnect(t *testing.T) {
	w := newHarness(t, nil)
	w.becomeReplica(testID(77), 1000)
	w.Received(30, w.now)
	w.Applied([]byte("0123456789"), 0)
	if w.stream.Offset() != 1010 || w.link.readOffset != 1030 {
		t.Fatalf("applied %d, read %d", w.stream.Offset(), w.link.readOffset)
	}
	w.MasterLost(false, w.now)
	w.wantActions("Connect 10.0.0.1:6379")
	for range 3 {
		a := w.attempt()
		if a.replID != testID(77) || a.offset != 1010 {
			t.Fatalf("requested PSYNC %s:%d", a.replID, a.offset)
		}
		w.Attempted(a, Outcome{}, errors.New("refused"), w.now)
		w.wantActions("")
		w.advance(2 * time.Second)
		w.wantActions("Connect 10.0.0.1:6379")
	}
	w.Attempted(w.attempt(), Outcome{Conn: masterConn()}, nil, w.now)
	w.wantActions("OpenMaster; SendAck *3 $8 REPLCONF $3 ACK $4 1010")
	if w.link.readOffset != 1010 {
		t.Errorf("read offset %d", w.link.readOffset)
	}
}

// A protocol error in the master's stream rules out a partial resync.
func TestProtocolErrorForcesFullSync(t *testing.T) {
	w := newHarness(t, nil)
	w.becomeReplica(testID(77), 1000)
	w.MasterLost(true, w.now)
	if a := w.attempt(); a.replID != "" {
		t.Errorf("requested PSYNC %s:%d, want a full sync", a.replID, a.offset)
	}
}

// The replica adopts the master's new ID, keeps the old one as its secondary ID, and disconnects its
// sub-replicas so that they learn the new one.
func TestContinueUnderNewID(t *testing.T) {
	w := newHarness(t, nil)
	w.becomeReplica(testID(77), 1000)
	w.replica(1, fmt.Sprintf("PSYNC %s 1001", testID(77)), modernPeer)
	w.MasterLost(false, w.now)
	w.Take()
	w.Attempted(w.attempt(), Outcome{Conn: masterConn(), NewID: testID(78)}, nil, w.now)
	w.wantActions("CloseReplica 10.0.0.2:1; OpenMaster; SendAck *3 $8 REPLCONF $3 ACK $4 1000")
	if w.stream.ID() != testID(78) || w.stream.ID2() != testID(77) || w.stream.secondOffset() != 1001 {
		t.Errorf("ids %s, %s up to %d", w.stream.ID(), w.stream.ID2(), w.stream.secondOffset())
	}
	w.replica(1, fmt.Sprintf("PSYNC %s 1001", testID(77)), modernPeer)
	if w.Stats().PartialOK != 2 {
		t.Errorf("%+v", w.Stats())
	}
}

func TestPromotion(t *testing.T) {
	w := newHarness(t, nil)
	w.becomeReplica(testID(77), 1000)
	w.replica(1, fmt.Sprintf("PSYNC %s 1001", testID(77)), modernPeer)
	if s, err := w.Replicaof(splitArgs("NO ONE"), false, "me", w.now); s != "OK" || err != nil {
		t.Fatal(s, err)
	}
	w.wantActions("CloseMaster; CloseReplica 10.0.0.2:1; RoleChanged true")
	w.wantLog(fmt.Sprintf("Setting secondary replication ID to %s, valid up to offset: 1001. New replication ID is %s",
		testID(77), w.stream.ID()))
	w.wantLog("MASTER MODE enabled (user request from 'me')")
	if !w.IsMaster() || w.stream.ID() == testID(77) {
		t.Error("still a replica, or replication ID unchanged")
	}
	if s, err := w.Replicaof(splitArgs("no one"), false, "me", w.now); s != "OK" || err != nil {
		t.Error(s, err)
	}
	w.wantActions("")
}

func TestReplicaofErrors(t *testing.T) {
	tests := []struct {
		line      string
		byReplica bool
		want      string
	}{
		{"10.0.0.1 x", false, "ERR Invalid master port"},
		{"10.0.0.1 99999", false, "ERR Invalid master port"},
		{"no two", false, "ERR Invalid master port"},
		{"10.0.0.1 6379", true, "ERR Command is not valid when client is a replica."},
	}
	for _, tt := range tests {
		w := newHarness(t, nil)
		if _, err := w.Replicaof(splitArgs(tt.line), tt.byReplica, "", w.now); err == nil || err.Error() != tt.want {
			t.Errorf("%s: %v", tt.line, err)
		}
	}
	w := newHarness(t, nil)
	w.becomeReplica(testID(77), 1000)
	s, err := w.Replicaof(splitArgs("10.0.0.1 6379"), false, "", w.now)
	if s != "OK Already connected to specified master" || err != nil {
		t.Error(s, err)
	}
	w.wantActions("")
}

// The outcome of a canceled attempt is discarded, including its connection and file.
func TestCanceledAttemptOutcomeIsDiscarded(t *testing.T) {
	w := newHarness(t, nil)
	_, _ = w.Replicaof(splitArgs("10.0.0.1 6379"), false, "", w.now)
	old := w.attempt()
	w.Take()
	_, _ = w.Replicaof(splitArgs("10.0.0.9 6379"), false, "", w.now)
	w.wantActions("Cancel; Connect 10.0.0.9:6379")
	f := w.fullSync(testID(77), 5)
	w.Attempted(old, Outcome{Full: f}, nil, w.now)
	w.wantActions("")
	if _, err := os.Stat(f.Path); !os.IsNotExist(err) {
		t.Errorf("the file is still there: %v", err)
	}
}

// The replica sends an ACK every second, and disconnects from an unresponsive master after
// repl-timeout.
func TestAckAndTimeout(t *testing.T) {
	w := newHarness(t, nil)
	w.becomeReplica(testID(77), 1000)
	w.advance(3 * time.Second)
	if got := w.actions(); strings.Count(got, "SendAck") != 9+3 {
		t.Errorf("actions in 3 s without data from the master: %s", got)
	}
	w.Received(14, w.now)
	w.advance(3 * time.Second)
	if got := w.actions(); strings.Count(got, "SendAck") != 3 {
		t.Errorf("actions in 3 s: %s", got)
	}
	w.advance(58 * time.Second)
	if got := w.actions(); !strings.HasSuffix(got, "CloseMaster; Connect 10.0.0.1:6379") {
		t.Errorf("after repl-timeout: %s", got)
	}
	w.wantLog("MASTER timeout: no data nor PING received...")
}

func TestGetAckRepliesImmediately(t *testing.T) {
	w := newHarness(t, nil)
	w.opt.AOFOffset = func() (Offset, bool) { return 990, true }
	w.becomeReplica(testID(77), 1000)
	if ok, err := w.Replconf(nil, &Peer{}, splitArgs("GETACK *"), w.now); ok || err != nil {
		t.Error(ok, err)
	}
	w.wantActions("SendAck *5 $8 REPLCONF $3 ACK $4 1000 $4 FACK $3 990")
}

// A replica appends no PING or GETACK, because its stream must be identical to its master's.
func TestReplicaAddsNothingToTheStream(t *testing.T) {
	w := newHarness(t, nil)
	w.becomeReplica(testID(77), 1000)
	w.replica(1, fmt.Sprintf("PSYNC %s 1001", testID(77)), modernPeer)
	w.RequestAcks()
	w.advance(30 * time.Second)
	if w.stream.Offset() != 1000 {
		t.Errorf("offset %d", w.stream.Offset())
	}
}

package replication

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// After a diskless transfer, the stream resumes exactly at the snapshot's offset once the replica sends
// an ACK.
func TestDisklessSync(t *testing.T) {
	w := newHarness(t, nil)
	w.simulateDisconnect(6381)
	r := w.replica(6380, "PSYNC ? -1", modernPeer)
	w.wantLog("Replica 10.0.0.2:6380 asks for synchronization")
	w.wantLog("Full resync requested by replica 10.0.0.2:6380")
	w.wantLog("Delay next BGSAVE for diskless SYNC")
	w.advance(4 * time.Second)
	if len(w.syncs) != 0 {
		t.Fatal("the snapshot did not wait for repl-diskless-sync-delay")
	}
	w.stream.AppendEffect(0, []byte("before"))
	w.advance(2 * time.Second)
	if len(w.syncs) != 1 {
		t.Fatal("no snapshot after repl-diskless-sync-delay")
	}
	s := w.syncs[0]
	w.stream.AppendEffect(0, []byte("after"))
	_, _ = s.Transfer.Write([]byte("SNAPSHOT"))
	want := fmt.Sprintf("\n\n\n\n\n+FULLRESYNC %s %d\r\n$EOF:%s\r\nSNAPSHOT", testID(2), s.Offset, s.eofMark)
	if got := strings.TrimLeft(drain(r), "\n"); got != strings.TrimLeft(want, "\n") {
		t.Fatalf("replica is sent %q, want %q", got, want)
	}
	if r.State().String() != "wait_bgsave" {
		t.Errorf("state %s", r.State())
	}
	s.Transfer.Finish(nil)
	if got := drain(r); got != s.eofMark {
		t.Fatalf("end of the transfer %q, want %q", got, s.eofMark)
	}
	w.Turn(w.now)
	if got := drain(r); r.State() != Online || got != "" {
		t.Fatalf("before the ACK: %v, %q", r.State(), got)
	}
	w.ackTo(r, s.Offset)
	if got := drain(r); got != string(appendSelect(nil, 0))+"after" {
		t.Fatalf("stream %q", got)
	}
}

// Replicas that arrive within the delay share one snapshot.
func TestReplicasShareASnapshot(t *testing.T) {
	w := newHarness(t, nil)
	w.simulateDisconnect(3)
	a := w.replica(1, "PSYNC ? -1", modernPeer)
	w.advance(2 * time.Second)
	b := w.replica(2, "PSYNC ? -1", modernPeer)
	w.advance(4 * time.Second)
	if len(w.syncs) != 1 || a.sync != b.sync {
		t.Fatalf("%d snapshots", len(w.syncs))
	}
	c := w.replica(3, "PSYNC ? -1", modernPeer)
	if c.sync != a.sync {
		t.Error("replica did not attach to a snapshot that had sent no data yet")
	}
	w.wantLog("Waiting for end of BGSAVE for SYNC")
}

// A snapshot whose replicas have all disconnected is about to abort, so a new replica waits for the
// next one.
func TestAbandonedSnapshotIsNotShared(t *testing.T) {
	for _, diskless := range []bool{true, false} {
		w := newHarness(t, func(c *Config) { c.Diskless, c.DisklessDelay = diskless, 0 })
		w.drop(w.replica(1, "PSYNC ? -1", modernPeer), w.now)
		w.actions()
		w.busy = true
		late := w.replica(2, "PSYNC ? -1", modernPeer)
		if diskless {
			w.syncs[0].Transfer.Finish(ErrNoReaders)
		} else {
			w.SyncFailed(w.syncs[0], errors.New("aborted"))
		}
		w.busy = false
		w.advance(time.Second)
		w.wantActions("")
		if len(w.syncs) != 2 || late.sync != w.syncs[1] {
			t.Errorf("diskless %v: %d snapshots, and the replica is in state %v", diskless, len(w.syncs), late.State())
		}
	}
}

func TestEnoughReplicasNeedNoDelay(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.DisklessMaxReplicas = 2 })
	w.replica(1, "PSYNC ? -1", modernPeer)
	w.replica(2, "PSYNC ? -1", modernPeer)
	if len(w.syncs) != 1 {
		t.Errorf("%d snapshots", len(w.syncs))
	}
}

// A disk-based transfer has a length prefix, and the stream follows without waiting for an ACK.
func TestDiskBasedSync(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.Diskless = false })
	r := w.replica(6380, "PSYNC ? -1", modernPeer)
	if len(w.syncs) != 1 || w.syncs[0].Target != ToFile {
		t.Fatal("no snapshot to a file")
	}
	s := w.syncs[0]
	w.advance(2 * time.Second) // the master sends keepalives while the file is written
	late := w.replica(6381, "PSYNC ? -1", Peer{})
	w.stream.AppendEffect(0, []byte("after"))
	if !w.SyncFile(s, 4) {
		t.Fatal("no replica is waiting for the file")
	}
	if r.State().String() != "send_bulk" {
		t.Errorf("state %s", r.State())
	}
	s.Transfer.CopyFrom(t.Context(), strings.NewReader("FILE"))
	head := fmt.Sprintf("+FULLRESYNC %s 0\r\n", testID(2))
	if got := drain(r); got != head+"\n\n$4\r\nFILE" {
		t.Errorf("replica is sent %q", got)
	}
	if got := drain(late); got != head+"$4\r\nFILE" {
		t.Errorf("late replica is sent %q", got)
	}
	w.Turn(w.now)
	if got := drain(r); got != string(appendSelect(nil, 0))+"after" {
		t.Errorf("stream %q", got)
	}
	w.wantLog("Synchronization with replica 10.0.0.2:6380 succeeded")
}

// SYNC gets no +FULLRESYNC and needs no delay.
func TestLegacySync(t *testing.T) {
	w := newHarness(t, nil)
	r := w.replica(6380, "SYNC", Peer{})
	if len(w.syncs) != 1 || w.syncs[0].Target != ToFile {
		t.Fatal("no snapshot to a file")
	}
	w.SyncFile(w.syncs[0], 4)
	w.syncs[0].Transfer.CopyFrom(t.Context(), strings.NewReader("FILE"))
	if got := drain(r); got != "$4\r\nFILE" {
		t.Errorf("replica is sent %q", got)
	}
	w.Turn(w.now)
	w.advance(2 * time.Minute)
	if len(w.Replicas()) != 1 {
		t.Error("a SYNC replica was dropped for not sending ACKs")
	}
}

func TestSnapshotThatCannotStart(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.Diskless = false })
	w.fail = errors.New("no")
	w.replica(6380, "PSYNC ? -1", modernPeer)
	w.wantActions("CloseReplica 10.0.0.2:6380")
	w.wantLog("BGSAVE for replication failed")
}

func TestSnapshotWaitsForAnother(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.Diskless = false })
	w.busy = true
	w.replica(6380, "PSYNC ? -1", modernPeer)
	w.advance(time.Second)
	if len(w.syncs) != 0 {
		t.Fatal("two snapshots ran concurrently")
	}
	w.busy = false
	w.advance(time.Second)
	if len(w.syncs) != 1 {
		t.Fatal("the snapshot never started")
	}
}

// A failed snapshot disconnects its replicas. Conversely, the producer gets ErrNoReaders once all
// replicas have disconnected.
func TestBrokenSnapshot(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.DisklessDelay = 0 })
	w.replica(6380, "PSYNC ? -1", modernPeer)
	w.syncs[0].Transfer.Finish(errors.New("disk failure"))
	w.Turn(w.now)
	w.wantActions("CloseReplica 10.0.0.2:6380")
	r := w.replica(6381, "PSYNC ? -1", modernPeer)
	w.Disconnected(r, w.now)
	if _, err := w.syncs[1].Transfer.Write([]byte("x")); !errors.Is(err, ErrNoReaders) {
		t.Errorf("write without replicas: %v", err)
	}
}

func TestPartialResync(t *testing.T) {
	w := newHarness(t, nil)
	r := w.online(6380)
	w.stream.AppendEffect(0, []byte("one"))
	drain(r)
	at := w.stream.Offset()
	w.Disconnected(r, w.now)
	w.wantLog("Connection with replica 10.0.0.2:6380 lost.")
	w.stream.AppendEffect(0, []byte("two"))
	line := fmt.Sprintf("PSYNC %s %d", w.stream.ID(), at+1)
	if got := drain(w.replica(6380, line, modernPeer)); got != fmt.Sprintf("+CONTINUE %s\r\ntwo", w.stream.ID()) {
		t.Errorf("replica is sent %q", got)
	}
	if got := drain(w.replica(6380, line, Peer{})); got != "+CONTINUE\r\ntwo" {
		t.Errorf("replica without psync2 is sent %q", got)
	}
	if w.Stats() != (Stats{FullSyncs: 1, PartialOK: 2}) {
		t.Errorf("%+v", w.Stats())
	}
}

func TestAcknowledgements(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.MinReplicas, c.MaxLag = 2, 10*time.Second })
	if w.EnoughReplicas(w.now) {
		t.Error("EnoughReplicas is true with no replicas")
	}
	a, b := w.online(1), w.online(2)
	w.stream.AppendEffect(0, []byte("write"))
	at := w.stream.Offset()
	w.ackTo(a, at)
	w.ackTo(b, at-1)
	if w.AckedBy(at) != 1 || w.AckedBy(at-1) != 2 {
		t.Errorf("acknowledged by %d and %d", w.AckedBy(at), w.AckedBy(at-1))
	}
	w.ackTo(a, at-3)
	if a.AckOffset() != at {
		t.Error("the ACK offset moved backward")
	}
	if !w.EnoughReplicas(w.now) {
		t.Error("two good replicas are not enough")
	}
	w.advance(8 * time.Second)
	w.ackTo(a, at)
	w.advance(4 * time.Second)
	if w.GoodReplicas(w.now) != 1 || w.EnoughReplicas(w.now) {
		t.Errorf("%d good replicas", w.GoodReplicas(w.now))
	}
}

// A replica that sends nothing for repl-timeout is disconnected. Keepalive newlines prevent that.
func TestUnresponsiveReplica(t *testing.T) {
	w := newHarness(t, nil)
	a, b := w.online(1), w.online(2)
	for range 70 {
		drain(a)
		drain(b)
		w.Heard(b, w.now)
		w.advance(time.Second)
	}
	w.wantActions("CloseReplica 10.0.0.2:1")
	w.wantLog("Disconnecting timedout replica (streaming sync): 10.0.0.2:1")
	if len(w.Replicas()) != 1 {
		t.Errorf("%d replicas left", len(w.Replicas()))
	}
}

// A replica that stops reading its snapshot is dropped, to unblock the producer and the other replicas.
// A replica that is waiting for a slow producer is kept.
func TestStalledTransfer(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.DisklessDelay = 0 })
	r := w.replica(6380, "PSYNC ? -1", modernPeer)
	drain(r)
	w.advance(2 * time.Minute)
	w.wantActions("")
	_, _ = w.syncs[0].Transfer.Write([]byte("bytes"))
	w.advance(2 * time.Minute)
	w.wantActions("CloseReplica 10.0.0.2:6380")
}

func TestOutputLimits(t *testing.T) {
	w := newHarness(t, func(c *Config) {
		c.BacklogSize = 1000
		c.Output = OutputLimit{Hard: 1 << 20, Soft: 500, SoftFor: 5 * time.Second}
	})
	slow, fast := w.online(1), w.online(2)
	w.stream.AppendEffect(0, make([]byte, 900)) // above the soft limit, but within the backlog size
	w.advance(10 * time.Second)
	w.wantActions("")
	w.stream.AppendEffect(0, make([]byte, 900))
	w.advance(3 * time.Second)
	drain(fast)
	w.advance(4 * time.Second)
	w.wantActions("CloseReplica 10.0.0.2:1")
	w.stream.AppendEffect(0, make([]byte, 2<<20))
	w.Turn(w.now)
	w.wantActions("CloseReplica 10.0.0.2:2")
	if n := w.Stats().Overruns; n != 2 {
		t.Errorf("%d overruns", n)
	}
	_ = slow
}

func TestPings(t *testing.T) {
	w := newHarness(t, nil)
	r := w.online(1)
	drain(r)
	w.advance(10 * time.Second)
	if got := drain(r); got != pingFrame {
		t.Errorf("sent %q in 10 s, want one PING", got)
	}
}

// The first PING is sent early because Redis Cluster nodes treat a replica at offset 0 as loading and
// hide it from clients.
func TestFirstPing(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.PingFirst = true })
	r := w.online(1)
	drain(r)
	w.advance(5 * time.Second)
	if got := drain(r); got != pingFrame {
		t.Errorf("sent %q in 5 s, want one PING", got)
	}
}

// After repl-backlog-ttl without replicas, the backlog is freed and the replication ID changes.
func TestBacklogExpires(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.BacklogTTL = 10 * time.Second })
	r := w.online(1)
	w.Disconnected(r, w.now)
	id := w.stream.ID()
	w.advance(9 * time.Second)
	if !w.stream.Active() {
		t.Fatal("freed too early")
	}
	w.advance(4 * time.Second)
	if w.stream.Active() || w.stream.ID() == id {
		t.Fatal("backlog not freed, or replication ID unchanged")
	}
	w.wantLog("Replication backlog freed after 10 seconds without connected replicas.")
}

func TestRefusedSyncs(t *testing.T) {
	tests := []struct {
		name, line, want string
		peer             Peer
		pending          bool
		replica          bool
	}{
		{name: "takeover of a master", line: "PSYNC x 1 FAILOVER", want: "ERR PSYNC FAILOVER can't be sent to a master."},
		{name: "takeover with a wrong replication ID", line: "PSYNC x 1 FAILOVER", replica: true,
			want: "ERR PSYNC FAILOVER replid must match my replid."},
		{name: "link down", line: "PSYNC ? -1", replica: true,
			want: "NOMASTERLINK Can't SYNC while not connected with my master"},
		{name: "unsent replies", line: "PSYNC ? -1", pending: true,
			want: "ERR SYNC and PSYNC are invalid with pending output"},
		{name: "filter without eof", line: "PSYNC ? -1", peer: Peer{NoData: true},
			want: "ERR Filtered replica requires EOF capability"},
		{name: "wrong offset", line: "PSYNC ? x", want: "ERR value is not an integer or out of range"},
	}
	for _, tt := range tests {
		w := newHarness(t, nil)
		if tt.replica {
			_, _ = w.Replicaof(splitArgs("10.0.0.1 6379"), false, "", w.now)
		}
		r, err := w.Sync(Caller{Addr: "10.0.0.2:1", Pending: tt.pending}, tt.peer, splitArgs(tt.line), w.now)
		if r != nil || err == nil || err.Error() != tt.want {
			t.Errorf("%s: %v, want %s", tt.name, err, tt.want)
		}
	}
}

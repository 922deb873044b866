package replication

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
)

// observer connects an observer that also announces a port, and completes its full sync.
func (w *harness) observer() *Replica {
	w.t.Helper()
	p := modernPeer
	if ok, err := w.Replconf(nil, &p, splitArgs("observer 1 listening-port 9"), w.now); !ok {
		w.t.Fatal(err)
	}
	w.Introduced(&p, "10.0.0.2:40000", w.now)
	r := w.replica(9, "PSYNC ? -1", p)
	if r.State() == WaitStart {
		w.t.Fatal("the observer's snapshot was delayed")
	}
	w.syncs[len(w.syncs)-1].Transfer.Finish(nil)
	drain(r)
	w.Turn(w.now)
	w.ackTo(r, w.stream.Offset())
	return r
}

func TestObserverIsNotAReplica(t *testing.T) {
	w := newHarness(t, func(c *Config) { c.MinReplicas = 1 })
	w.advance(time.Second)
	r := w.observer()
	info := string(w.AppendGuardInfo(w.AppendInfo(nil, w.now)))
	if !strings.Contains(info, "connected_slaves:0") || !strings.Contains(info, "connected_observers:1") ||
		strings.Contains(info, "slave0") || strings.Contains(info, "waiting_replicas") {
		t.Errorf("INFO:\n%s", info)
	}
	var role resp.Writer
	if w.WriteRole(&role); !strings.HasSuffix(string(role.Buf), "*0\r\n") {
		t.Errorf("ROLE: %q", role.Buf)
	}
	if len(w.Replicas()) != 0 || w.AckedBy(0) != 0 || w.AOFAckedBy(0) != 0 || w.EnoughReplicas(w.now) || w.Stats().FullSyncs != 0 {
		t.Error("the observer counts as a replica")
	}
	if w.Failover(nil, w.now) == nil {
		t.Error("FAILOVER accepted an observer as its target")
	}
	w.Disconnected(r, w.now)
	if w.expected.shouldWait(w.conf.DisklessDelay, w.now) {
		t.Error("snapshots wait for a disconnected observer")
	}
}

func TestObserverReceivesTheStream(t *testing.T) {
	w := newHarness(t, nil)
	w.advance(time.Second)
	r := w.observer()
	w.stream.Append([]byte("write"))
	w.DropBelow(rdb.VersionArrays, w.now)
	w.advance(11 * time.Second)
	if got := drain(r); got != "write"+pingFrame {
		t.Errorf("received %q", got)
	}
	w.wantActions("")
	w.advance(w.conf.Timeout)
	w.wantActions("CloseReplica 10.0.0.2:9")
}

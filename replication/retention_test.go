package replication

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/rope"
)

// retainer is a monitored master whose disk works only when the test lets it.
type retainer struct {
	*harness
	free int64
	jobs []func()
	hung bool
}

func newRetainer(t *testing.T) *retainer {
	w := &retainer{free: -1, harness: newHarness(t, func(c *Config) {
		c.Dir, c.PingPeriod, c.FlowControl, c.Output = t.TempDir(), 24*time.Hour, "yes", OutputLimit{Hard: 16 << 20}
	})}
	opt := w.opt
	opt.Space, opt.Wake = func() (int64, int64) { return 0, w.free }, func() {}
	opt.Go = func(job func()) { w.jobs = append(w.jobs, job) }
	w.Node = NewNode(w.conf, opt)
	w.Monitor()
	w.advance(time.Second)
	t.Cleanup(func() { w.Shutdown(); w.runJobs() })
	return w
}

func (w *retainer) runJobs() {
	for ; len(w.jobs) > 0 && !w.hung; w.jobs = w.jobs[1:] {
		w.jobs[0]()
	}
}

// write appends a megabyte per second, and returns the bytes.
func (w *retainer) write(megabytes int) string {
	var all strings.Builder
	random, p := rand.NewChaCha8([32]byte{byte(w.now.Unix())}), make([]byte, 1<<20)
	for range megabytes {
		_, _ = random.Read(p)
		all.Write(p)
		w.stream.Append(p)
		w.runJobs()
		w.advance(time.Second)
	}
	return all.String()
}

func (w *retainer) wantCatchUp(r *Replica, want string) {
	w.t.Helper()
	if names, _ := os.ReadDir(w.conf.Dir); len(names) > 0 || w.stream.Memory() > 8<<20 {
		w.t.Errorf("files %v, and %d bytes in memory", names, w.stream.Memory())
	}
	var got strings.Builder
	for range 100 {
		got.WriteString(drain(r))
		w.runJobs()
		if w.Turn(w.now); w.Throttled() || r.Memory() > 2<<20 {
			w.t.Fatalf("throttled: %v, with an output buffer of %d bytes", w.Throttled(), r.Memory())
		}
	}
	w.ackTo(r, w.stream.Offset())
	if w.advance(time.Second); got.String() != want || w.stream.retained() > 0 {
		w.t.Errorf("got %d bytes, want %d; %d remain retained", got.Len(), len(want), w.stream.retained())
	}
}

func TestRetentionServesAReturningConsumer(t *testing.T) {
	for port, peer := range map[int]Peer{7: {}, 0: {Observer: true}} {
		w := newRetainer(t)
		psync := fmt.Sprintf("PSYNC %s 1", w.stream.id)
		r := w.replica(port, psync, peer)
		missed := w.write(3)
		drain(r) // lost in the socket
		w.Disconnected(r, w.now)
		var large rope.Buffer
		value := w.write(10)
		large.Share([]byte(value))
		w.stream.AppendBuffer(&large, true)
		missed += value + value + w.write(20)
		r = w.replica(port, psync, peer)
		w.wantCatchUp(r, "+CONTINUE\r\n"+missed+w.write(2))
	}
}

func TestRetentionServesASilentReplica(t *testing.T) {
	w := newRetainer(t)
	r := w.online(7)
	w.wantCatchUp(r, w.write(30))
}

func TestRetentionGivesUp(t *testing.T) {
	for reason, fault := range map[string]func(w *retainer){
		"larger than the dataset": func(w *retainer) { w.write(66) },
		"repl-backlog-ttl":        func(w *retainer) { w.advance(time.Hour) },
		"too little free space":   func(w *retainer) { w.free = 1 << 20; w.write(4) },
		"no such file":            func(w *retainer) { _ = os.Remove(w.conf.Dir); w.write(4) },
		"cannot keep up": func(w *retainer) {
			w.hung, w.stream.retention.space = true, func() (int64, int64) { return 1 << 30, -1 }
			var b rope.Buffer
			b.Share(make([]byte, 2<<20))
			for range 70 {
				w.stream.AppendBuffer(&b, true)
				w.advance(time.Second)
			}
		},
	} {
		w := newRetainer(t)
		w.Disconnected(w.online(7), w.now)
		q := Request{ID: w.stream.id, Offset: 1}
		w.write(3)
		before := w.stream.Decide(q)
		fault(w)
		if w.wantLog(reason); before != Continues || w.stream.Decide(q) != OutsideBuffer || w.stream.Memory() > 3<<20 {
			t.Errorf("%s: %v, then %v with %d bytes in memory", reason, before, w.stream.Decide(q), w.stream.Memory())
		}
	}
}

func TestRetentionFaultDisconnectsItsReader(t *testing.T) {
	w := newRetainer(t)
	w.online(7)
	w.write(12)
	w.free = 0
	w.write(1)
	if w.wantActions("CloseReplica 10.0.0.2:7"); w.stream.retained() > 0 {
		t.Errorf("%d bytes are retained", w.stream.retained())
	}
}

func TestUnmonitoredMasterRetainsNothing(t *testing.T) {
	w := newRetainer(t)
	w.guard.monitored = false
	w.Disconnected(w.online(7), w.now)
	if w.write(3); w.stream.retained() > 0 {
		t.Errorf("%d bytes are retained", w.stream.retained())
	}
}

func TestOutputLimitStillAppliesToARespondingReplica(t *testing.T) {
	w := newRetainer(t)
	w.conf.FlowControl = "no"
	w.online(7)
	w.stream.Append(make([]byte, 17<<20))
	w.Turn(w.now)
	if w.wantActions("CloseReplica 10.0.0.2:7"); w.stream.retained() > 0 {
		t.Errorf("%d bytes are retained", w.stream.retained())
	}
}

// A replica that joins a running snapshot may depend on retained bytes before it streams.
func TestRetentionFaultDisconnectsASyncingReplica(t *testing.T) {
	w := newRetainer(t)
	w.Disconnected(w.online(7), w.now)
	w.OfferSnapshot()
	w.write(12)
	r := w.replica(8, "PSYNC ? -1", Peer{})
	if r.cursor == nil || r.cursor.pos >= w.stream.Start() {
		t.Fatal("the replica has not joined the snapshot at a retained offset")
	}
	w.free = 0
	if w.write(1); len(w.Replicas()) > 0 {
		t.Errorf("the replica needs offset %d, but the stream starts at %d", r.cursor.pos, w.stream.oldest())
	}
}

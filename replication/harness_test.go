package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// harness wraps a Node with a manual clock and a fake snapshot source, and renders its actions as text.
type harness struct {
	*Node
	t     *testing.T
	now   time.Time
	busy  bool
	fail  error
	syncs []*Sync
	log   []string
}

func newHarness(t *testing.T, change func(*Config)) *harness {
	w := &harness{t: t, now: time.Unix(1_700_000_000, 0)}
	conf := defaultConfig()
	if change != nil {
		change(&conf)
	}
	w.Node = NewNode(conf, Options{
		Source: w,
		NewID:  seqIDs(),
		Log:    func(_ Level, s string) { w.log = append(w.log, s) },
	})
	return w
}

func (w *harness) SyncBusy() bool { return w.busy }
func (w *harness) StartSync(s *Sync) error {
	if w.fail == nil {
		w.syncs = append(w.syncs, s)
	}
	return w.fail
}

// advance moves the clock forward by d, ticking every 100 ms.
func (w *harness) advance(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); {
		w.now = w.now.Add(100 * time.Millisecond)
		w.Tick(w.now)
	}
}

// actions drains the pending actions and returns them as text.
func (w *harness) actions() string {
	var out []string
	for _, a := range w.Take() {
		s := strings.TrimPrefix(fmt.Sprintf("%T", a), "replication.")
		switch a := a.(type) {
		case CloseReplica:
			s += " " + a.Replica.Name()
		case SendAck:
			s += " " + strings.Join(strings.Fields(strings.ReplaceAll(string(a.Bytes), "\r\n", " ")), " ")
		case Connect:
			s += " " + a.Attempt.addr
		case RoleChanged:
			s += fmt.Sprintf(" %v", a.Master)
		}
		out = append(out, s)
	}
	return strings.Join(out, "; ")
}

func (w *harness) wantActions(want string) {
	w.t.Helper()
	if got := w.actions(); got != want {
		w.t.Errorf("actions %q, want %q", got, want)
	}
}

func (w *harness) wantLog(want string) {
	w.t.Helper()
	for _, s := range w.log {
		if strings.Contains(s, want) {
			return
		}
	}
	w.t.Errorf("no line %q in\n%s", want, strings.Join(w.log, "\n"))
}

// replica connects a replica that sends line, a SYNC or PSYNC command.
func (w *harness) replica(port int, line string, p Peer) *Replica {
	w.t.Helper()
	p.Port = port
	r, err := w.Sync(Caller{Addr: "10.0.0.2:40000"}, p, splitArgs(line), w.now)
	if err != nil {
		w.t.Fatalf("%s: %v", line, err)
	}
	w.Turn(w.now)
	return r
}

// simulateDisconnect records the replica on port as recently disconnected.
func (w *harness) simulateDisconnect(port int) {
	w.expected.onDisconnect(&Replica{host: "10.0.0.2", peer: Peer{Port: port}, state: Online}, w.now)
}

var modernPeer = Peer{EOF: true, PSYNC2: true}

// drain consumes and returns a replica's pending output.
func drain(r *Replica) string {
	var b strings.Builder
	for {
		p := r.Next()
		if len(p) == 0 {
			return b.String()
		}
		b.Write(p)
		r.Advance(len(p))
	}
}

// ackTo delivers a REPLCONF ACK from r for the given offset.
func (w *harness) ackTo(r *Replica, at Offset) {
	_, _ = w.Replconf(r, &Peer{}, splitArgs(fmt.Sprintf("ACK %d", at)), w.now)
}

// online connects a replica and completes its diskless full sync.
func (w *harness) online(port int) *Replica {
	w.t.Helper()
	r := w.replica(port, "PSYNC ? -1", modernPeer)
	for r.State() == WaitStart {
		w.advance(100 * time.Millisecond)
	}
	w.syncs[len(w.syncs)-1].Transfer.Finish(nil)
	drain(r)
	w.Turn(w.now)
	w.ackTo(r, w.stream.Offset())
	if r.State() != Online || !r.streaming {
		w.t.Fatalf("replica is %v", r.State())
	}
	return r
}

// defaultConfig returns Redis's default replication settings.
func defaultConfig() Config {
	return Config{
		BacklogSize: 1 << 20, BacklogTTL: time.Hour,
		Timeout: 60 * time.Second, PingPeriod: 10 * time.Second,
		Diskless: true, DisklessDelay: 5 * time.Second,
		Output: OutputLimit{Hard: 256 << 20, Soft: 64 << 20, SoftFor: time.Minute},
		MaxLag: 10 * time.Second, AnnouncePort: 6379, Dir: ".",
		Priority: 100, ReadOnly: true, Announced: true,
	}
}

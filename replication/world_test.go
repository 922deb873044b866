package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// world is a Node with everything around it faked: the clock moves when told to, a
// snapshot is whatever the test writes, actions pile up as text.
type world struct {
	*Node
	t     *testing.T
	now   time.Time
	busy  bool
	fail  error
	syncs []*Sync
	log   []string
}

func newWorld(t *testing.T, change func(*Config)) *world {
	w := &world{t: t, now: time.Unix(1_700_000_000, 0)}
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

func (w *world) SyncBusy() bool { return w.busy }
func (w *world) StartSync(s *Sync) error {
	if w.fail == nil {
		w.syncs = append(w.syncs, s)
	}
	return w.fail
}

// pass lets d go by, with a tick every 100 ms.
func (w *world) pass(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); {
		w.now = w.now.Add(100 * time.Millisecond)
		w.Tick(w.now)
	}
}

// actions are what was decided since the last call.
func (w *world) actions() string {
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

func (w *world) wantActions(want string) {
	w.t.Helper()
	if got := w.actions(); got != want {
		w.t.Errorf("decided %q, want %q", got, want)
	}
}

func (w *world) wantLog(want string) {
	w.t.Helper()
	for _, s := range w.log {
		if strings.Contains(s, want) {
			return
		}
	}
	w.t.Errorf("no line %q in\n%s", want, strings.Join(w.log, "\n"))
}

// replica registers a replica that asks with line.
func (w *world) replica(port int, line string, p Peer) *Replica {
	w.t.Helper()
	p.Port = port
	r, err := w.Sync(Caller{Addr: "10.0.0.2:40000"}, p, words(line), w.now)
	if err != nil {
		w.t.Fatalf("%s: %v", line, err)
	}
	w.Turn(w.now)
	return r
}

// misses has a replica leave.
func (w *world) misses(port int) {
	w.missing.leaves(&Replica{host: "10.0.0.2", peer: Peer{Port: port}, state: Online}, w.now)
}

var modern = Peer{EOF: true, PSYNC2: true}

// drain is everything a replica's session would write now.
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

// ackAll acknowledges as r's session hears it.
func (w *world) ackTo(r *Replica, at Offset) {
	_, _ = w.Replconf(r, &Peer{}, words(fmt.Sprintf("ACK %d", at)), w.now)
}

// online brings a replica through a diskless synchronization.
func (w *world) online(port int) *Replica {
	w.t.Helper()
	r := w.replica(port, "PSYNC ? -1", modern)
	for r.State() == WaitStart {
		w.pass(100 * time.Millisecond)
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

// defaultConfig is redis.conf without a line about replication.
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

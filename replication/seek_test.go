package replication

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// historyServer is a server in a generated history. Its commands are "s1;" (SELECT), "w7;" (a write), "t7;" (a pinned
// message) and "p7;" (no data). "x" stands for a change outside the stream.
type historyServer struct {
	*Stream
	master  bool
	history string // the whole stream, from offset 0
	data    string
	tainted string // what data holds beyond history
	linkDB  int
}

func execute(commands string, db int) (data string, selected int) {
	for c := range strings.SplitSeq(strings.ReplaceAll(commands, "x", ""), ";") {
		if strings.HasPrefix(c, "s") {
			db = int(c[1] - '0')
		} else if strings.HasPrefix(c, "w") || strings.HasPrefix(c, "t") {
			data += fmt.Sprint(c, "@", db, " ")
		}
	}
	return data, db
}

func (h *historyServer) apply(command string) {
	data, db := execute(command, h.linkDB)
	h.data, h.linkDB, h.history = h.data+data, db, h.history+command
	if command[0] == 't' {
		h.PinNext()
	}
	if command[0] == 'w' {
		h.Append([]byte(command))
	} else {
		h.AppendMessages([]byte(command))
	}
	if !h.master || command[0] == 's' {
		h.SetDB(db)
	}
}

// saved returns the lineage that h's AOF yields.
func (h *historyServer) saved() lineage.Dataset {
	d := h.Dataset()
	d.Written = max(d.Written, int64(h.seeks.pinned))
	return d
}

func (h *historyServer) load(from *historyServer) {
	d, db, backlog := from.saved(), max(from.DB(), 0), from.history[from.Start():]
	h.Stream = NewStream(h.size, h.newID)
	h.RestoreDataset(d, h.master)
	if from == h && d.Offset%2 == 0 { // its AOF has checksums
		h.RestoreBacklog([]byte(backlog))
	}
	h.RestoreDB(db)
	if h.history, h.data, h.tainted, h.linkDB = from.history, from.data, from.tainted, db; !h.master {
		h.SetDB(db)
	}
}

// follow syncs h with m, applies at most limit commands, and returns the kind of sync.
func (h *historyServer) follow(t *testing.T, m *historyServer, limit int) string {
	if h.master = false; h.DB() < 0 {
		h.SetDB(h.linkDB)
	}
	text, offer, _ := strings.Cut(m.DescribeTo(h.Dataset().String(), m.master), " ")
	id, at, kind := h.id, h.Offset(), "partial"
	p := h.seeks.plan(h.Dataset(), lineage.Parse(text), offer)
	if p != nil {
		id, at = ReplID(p.chain.ID()), p.to
	}
	if m.Decide(Request{ID: id, Offset: int64(at) + 1}) != Continues {
		if m.master {
			m.SetDB(-1)
		}
		h.load(m)
		return "full"
	}
	switch {
	case at > h.Offset() || p != nil && h.history[:at] != m.history[:at] && at == m.seeks.gap.end:
		h.history, kind = m.history[:at], "skip"
	case at < h.Offset():
		h.history, kind = h.history[:at], "rewind"
	case id != m.id && id != m.id2:
		kind = "ancestor"
	}
	if p != nil {
		h.seek(p)
		h.linkDB = p.db
	}
	if before := h.chain; h.id != m.id {
		h.switchID(m.id)
		h.chain = m.chain.Graft(before).Newest(lineage.MaxBranches)
	}
	if !strings.HasPrefix(m.history, h.history) || h.tainted != m.tainted {
		t.Fatalf("ReplicaHasPrefix: %s of %q from %q", kind, h.history+h.tainted, m.history+m.tainted)
	}
	commands := strings.SplitAfter(m.bytesFrom(at), ";")
	for _, c := range commands[:min(limit, len(commands)-1)] {
		h.apply(c)
	}
	return kind
}

func (h *historyServer) bytesFrom(at Offset) string {
	c, _ := h.Open(at)
	defer c.Close()
	return drain(&Replica{cursor: c, streaming: true})
}

func (h *historyServer) step(r *rand.Rand, n, databases int) {
	switch k := r.IntN(40); {
	case k < 6:
		h.load(h)
	case k < 14 && (!h.master || k == 6):
		h.master = true
		h.Shift()
	case !h.master:
	case k == 14:
		h.forkWithWrite()
		h.history, h.tainted = h.history+"x", fmt.Sprint(n)
	case k == 15:
		d := h.saved()
		h.Stream, h.tainted = NewStream(h.size, h.newID), fmt.Sprint(n)
		h.RestoreAtLeast(d, 0)
	case k < 30:
		h.apply(fmt.Sprint("p", n, ";"))
	default:
		if db := r.IntN(databases); db != h.DB() {
			h.apply(fmt.Sprint("s", db, ";"))
		}
		h.apply(fmt.Sprintf("%c%d;", "wwwppt"[r.IntN(6)], n))
	}
}

func TestGeneratedHistories(t *testing.T) {
	kinds := map[string]int{}
	for seed := range uint64(1500) {
		r, ids := rand.New(rand.NewPCG(seed, 1)), seqIDs()
		var servers [3]*historyServer
		for i := range servers {
			servers[i] = &historyServer{Stream: NewStream(1<<20, ids), master: true}
			if servers[i].Activate(); i > 0 {
				servers[i].follow(t, servers[0], 0)
			}
		}
		for n := range 60 {
			h, m := servers[r.IntN(3)], servers[r.IntN(3)]
			if h != m && r.IntN(3) == 0 {
				kinds[h.follow(t, m, r.IntN(8))]++
			} else {
				h.step(r, n, 1+int(seed%3))
			}
			if want, _ := execute(h.history, 0); h.data != want || h.bytesFrom(h.Start()) != h.history[h.Start():] {
				t.Fatalf("DatasetMatchesStream: seed %d, step %d: %q after %q", seed, n, h.data, h.history)
			}
		}
	}
	for _, kind := range []string{"full", "partial", "ancestor", "rewind", "skip"} {
		if kinds[kind] < 30 {
			t.Errorf("too few syncs of kind %s: %v", kind, kinds)
		}
	}
}

// Whatever the promotions and restarts, servers with the same writes need no full sync.
func TestHistoriesWithoutWritesNeverDiverge(t *testing.T) {
	for seed := range uint64(300) {
		r, ids := rand.New(rand.NewPCG(seed, 2)), seqIDs()
		a, b := &historyServer{Stream: NewStream(1<<20, ids), master: true}, &historyServer{Stream: NewStream(1<<20, ids)}
		a.Activate()
		a.apply("s1;")
		a.apply("w0;")
		b.follow(t, a, 0)
		for n := range 20 {
			if r.IntN(2) == 0 {
				a, b = b, a
			}
			switch k := r.IntN(4); {
			case k == 0:
				a.load(a)
			case k == 1 && b.master:
				if a.follow(t, b, r.IntN(3)) == "full" {
					t.Fatalf("seed %d, step %d: full sync", seed, n)
				}
			case a.master:
				a.apply(fmt.Sprint("p", n, ";"))
			default:
				a.master = true
				a.Shift()
			}
		}
	}
}

func TestNoResyncAcrossAFailedCommand(t *testing.T) {
	s := NewStream(1024, seqIDs())
	s.Activate()
	s.SetDB(0)
	s.AppendMessages([]byte("p1;"))
	parent := s.Dataset()
	s.skipped, s.skippedAt = true, s.Offset()
	s.AppendMessages([]byte("p2;"))
	if s.seeks.plan(s.Dataset(), parent, "") != nil {
		t.Error("a diverged replica rewinds")
	}
	s.Shift()
	s.Shift()
	if got := s.Decide(Request{ID: testID(1), Offset: parent.Offset + 1}); got != OtherHistory {
		t.Errorf("got %v", got)
	}
}

// The offsets over which a restarted server has rewound are reused for writes, which its replicas must not skip.
func TestRewindIntoARestoredBacklog(t *testing.T) {
	ids := seqIDs()
	server := func() *historyServer { return &historyServer{Stream: NewStream(1<<20, ids), master: true} }
	old, next, absent := server(), server(), server()
	old.Activate()
	old.apply("s0;")
	old.apply("w1;")
	next.follow(t, old, 0)
	absent.follow(t, old, 0)
	old.apply("p2;")
	old.apply("p3;")
	old.load(old)
	next.master = true
	next.Shift()
	next.apply("s0;")
	next.apply("w4;")
	if kind := old.follow(t, next, 2); kind != "rewind" {
		t.Fatal(kind)
	}
	if kind := absent.follow(t, old, 2); absent.data != next.data || kind != "partial" {
		t.Errorf("%s: %q, want %q", kind, absent.data, next.data)
	}
}

// A deposed master has only published in another database, and misses two failovers.
func TestRewindToAnAncestorsForkPoint(t *testing.T) {
	const write = "SET k v\r\n"
	for branch, rewinds := range map[string]bool{
		"SELECT 1\r\n" + write: true,
		"REPLCONF GETACK *\r\n\n\nMULTI\r\nSELECT 1\r\n" + write + "EXEC\r\n": true,
		"PING\r\n" + write + "SELECT 1\r\n":                                   false,
	} {
		ids := seqIDs()
		old, master := NewStream(1<<20, ids), NewStream(1<<20, ids)
		old.Activate()
		old.AppendEffect(3, []byte(write))
		master.RestoreDataset(old.Dataset(), false)
		fork := old.Offset()
		old.AppendMessages([]byte("SELECT 0\r\nPUBLISH c m\r\n"))
		old.SetDB(0)
		master.Shift()
		master.Append([]byte(branch))
		master.SetDB(1)
		master.Shift()

		text, offer, _ := strings.Cut(master.DescribeTo(old.Dataset().String(), true), " ")
		if p := old.seeks.plan(old.Dataset(), lineage.Parse(text), offer); (p != nil && p.to == fork) != rewinds {
			t.Errorf("%q: plan %+v for the offer %q", branch, p, offer)
		}
	}
}

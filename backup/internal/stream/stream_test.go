package stream

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/internal/resp"
)

var epoch = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func encode(commands ...string) (p []byte) {
	for _, c := range commands {
		p = resp.AppendCommandString(p, strings.Fields(c)...)
	}
	return p
}

type stored struct {
	*catalog.Segment
	records []byte
}

func replay(t testing.TB, segments []stored, from int64, until time.Time) []byte {
	t.Helper()
	var out bytes.Buffer
	var r Replay
	for _, s := range segments {
		if s.End < from || s.From.After(until) {
			continue
		}
		if err := r.Step(&out, bytes.NewReader(s.records), catalog.Step{Segment: s.Segment, First: max(from, s.Start), Limit: s.End}, until); err != nil {
			t.Fatal(err)
		}
	}
	return out.Bytes()
}

// However the stream is split into reads and segments, a replay from any transaction up to any time has
// exactly the transactions that were complete by then.
func TestReplayStopsAtTransactionBoundaries(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var wire []byte
		var ends []int
		var effects [][]byte
		for i := range 30 {
			set := fmt.Sprintf("SET k%d %s", i, strings.Repeat("#AT:1\r", 1+rng.IntN(5)))
			sent, kept := []string{set}, []string{set}
			switch rng.IntN(4) {
			case 0:
				sent, kept = []string{"MULTI", set, "PUBLISH c m", "select 3", "INCR n", "PING resume1:x", "EXEC"}, []string{"MULTI", set, "select 3", "INCR n", "EXEC"}
			case 1:
				sent, kept = []string{[]string{"PING", "REPLCONF GETACK *", "CLUSTER SETSLOT 1 STABLE"}[rng.IntN(3)]}, nil
			}
			wire = append(wire, encode(sent...)...)
			ends, effects = append(ends, len(wire)), append(effects, encode(kept...))
		}
		const base = 1000
		r, now := NewRecorder(base, time.Time{}), epoch
		var segments []stored
		var completed []time.Time
		for at := 0; at < len(wire); {
			n := min(1+rng.IntN(80), len(wire)-at)
			now = now.Add(time.Duration(rng.IntN(3)) * time.Millisecond)
			if err := r.Add(wire[at:at+n], now); err != nil {
				t.Fatal(err)
			}
			for at += n; len(completed) < len(ends) && ends[len(completed)] <= at; {
				completed = append(completed, now)
			}
			if rng.IntN(5) == 0 || at == len(wire) {
				if s, records := r.Cut(nil); s != nil {
					segments = append(segments, stored{s, records})
				}
			}
		}
		first, until := rng.IntN(len(ends)), completed[rng.IntN(len(ends))]
		var want []byte
		for i := first + 1; i < len(ends) && !completed[i].After(until); i++ {
			want = append(want, effects[i]...)
		}
		if got := replay(t, segments, base+int64(ends[first]), until); !bytes.Equal(got, want) {
			t.Fatalf("seed %d: replayed\n%q, want\n%q", seed, got, want)
		}
	}
}

// A restore can stop just before a flush, even if the flush arrives in one read with its neighbors.
func TestFlushHasATimeOfItsOwn(t *testing.T) {
	r := NewRecorder(0, time.Time{})
	if err := r.Add(encode("SET a 1", "flushall", "SELECT 2", "SET b 2", "MULTI", "SET c 3", "FLUSHDB ASYNC", "EXEC", "SET d 4"), epoch); err != nil {
		t.Fatal(err)
	}
	s, records := r.Cut(nil)
	if len(s.Flushes) != 2 || s.Flushes[0].Command != "FLUSHALL" || s.Flushes[1].Command != "FLUSHDB" || s.Flushes[1].DB != 2 {
		t.Fatalf("flushes: %v", s.Flushes)
	}
	for i, want := range [][]byte{encode("SET a 1"), encode("SET a 1", "flushall", "SELECT 2", "SET b 2")} {
		if got := replay(t, []stored{{s, records}}, 0, s.Flushes[i].Before()); !bytes.Equal(got, want) {
			t.Errorf("before flush %d: %q, want %q", i, got, want)
		}
	}
}

func TestFlushStormIsBounded(t *testing.T) {
	r := NewRecorder(0, time.Time{})
	if err := r.Add(bytes.Repeat(encode("FLUSHDB"), 10_000), epoch); err != nil {
		t.Fatal(err)
	}
	if s, _ := r.Cut(nil); len(s.Flushes) != MaxFlushes || s.To.Sub(epoch) > maxLead {
		t.Errorf("%d flushes, dated %v ahead", len(s.Flushes), s.To.Sub(epoch))
	}
}

func TestTimesNeverGoBack(t *testing.T) {
	r := NewRecorder(0, epoch)
	if err := r.Add(encode("SET a 1"), epoch.Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	if s, _ := r.Cut(nil); !s.From.Equal(epoch) {
		t.Errorf("dated %v", s.From)
	}
}

// Whatever a recorder accepts can be replayed, and no input makes a replay panic.
func FuzzRecords(f *testing.F) {
	f.Add(encode("MULTI", "SET a 1", "FLUSHDB", "EXEC", "SELECT x"))
	f.Add([]byte("#AT:1 14\r\n*1\r\n$4\r\nPING\r\n"))
	f.Fuzz(func(t *testing.T, p []byte) {
		segment := &catalog.Segment{End: int64(len(p))}
		_ = new(Replay).Step(io.Discard, bytes.NewReader(p), catalog.Step{Segment: segment, Limit: segment.End}, epoch)
		r := NewRecorder(0, time.Time{})
		_ = r.Add(p, epoch)
		if s, records := r.Cut(nil); s != nil {
			if got := replay(t, []stored{{s, records}}, 0, s.To); len(got) > int(s.End) {
				t.Errorf("replayed %d bytes of %d", len(got), s.End)
			}
		}
	})
}

func TestRenamedFlushIsListed(t *testing.T) {
	r := NewRecorder(0, time.Time{})
	if err := r.Add(encode("PING other", "SELECT 2", "MULTI", "PING FLUSHDB", "wipe", "EXEC"), epoch); err != nil {
		t.Fatal(err)
	}
	if s, _ := r.Cut(nil); len(s.Flushes) != 1 || s.Flushes[0].Command != "FLUSHDB" || s.Flushes[0].DB != 2 {
		t.Errorf("flushes: %v", s.Flushes)
	}
}

// Wherever a connection to a restarted server ends, the recording continues on a server with the original commands.
func TestRecordingResumesAtACommand(t *testing.T) {
	write, control := encode("SET k v"), encode("REPLCONF GETACK *", "PING", "REPLCONF GETACK *")
	original := slices.Concat(write, control, write)
	padded := slices.Concat(write, bytes.Repeat([]byte("\n"), len(control)), write)
	for end := range padded {
		first := NewRecorder(0, time.Time{})
		if err := first.Add(padded[:end], time.Now()); err != nil {
			t.Fatal(err)
		}
		if hasAllCommands := end >= len(write) && end <= len(write)+len(control); hasAllCommands && !first.Covers(int64(end)) {
			t.Errorf("after %d bytes, the recording seems to lag", end)
		}
		second := NewRecorder(first.Offset(), time.Time{})
		err := second.Add(original[first.Offset():], time.Now())
		if at := first.Offset(); err != nil || (at != 0 && at != int64(len(write))) {
			t.Errorf("after %d bytes, it resumes at %d: %v", end, at, err)
		}
	}
}

func TestStartInsideACommandIsUnreadable(t *testing.T) {
	getack := encode("REPLCONF GETACK *")
	for start := 1; start < len(getack)-len("\r\n"); start++ {
		r := NewRecorder(0, time.Time{})
		if err := r.Add(getack[start:], time.Now()); !errors.Is(err, ErrUnreadable) || r.Pending() > 0 {
			t.Errorf("%q: %d bytes recorded, error %v", getack[start:], r.Pending(), err)
		}
	}
}

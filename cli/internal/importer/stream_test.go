package importer

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/resp"
)

type randomReads struct {
	io.Reader
	rand *rand.Rand
}

func (r randomReads) Read(p []byte) (int, error) { return r.Reader.Read(p[:1+r.rand.IntN(60)]) }

// However the stream arrives, batches keep its length, end between transactions and not in padding, and know their database.
func TestSplitter(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var stream []byte
		dbAt, db := map[int]int{}, 0
		for range 30 {
			unit := [][]string{{"SET k v"}, {"PUBLISH __sentinel__:hello x"}, {"SELECT 2"}, {"MULTI", "INCR n", "SELECT 5", "INCR n", "EXEC"}}[r.IntN(4)]
			stream = append(stream, strings.Repeat("\n", 40*r.IntN(2))...)
			for _, line := range unit {
				if stream = resp.AppendCommandString(stream, strings.Fields(line)...); strings.HasPrefix(line, "SELECT") {
					db = int(line[7] - '0')
				}
			}
			dbAt[len(stream)] = db
		}
		s := &splitter{r: randomReads{bytes.NewReader(stream), r}, inspect: muteHello}
		var got []byte
		for b, err := s.next(); err == nil; b, err = s.next() {
			got = append(got, b.data...)
			if db, ok := dbAt[len(got)]; !ok || db != b.db || !b.writes && bytes.Contains(b.data, []byte("SE")) {
				t.Fatalf("seed %d: batch %q in database %d, writes %t", seed, b.data, b.db, b.writes)
			}
		}
		if !bytes.Equal(got, bytes.ReplaceAll(stream, []byte("__sentinel__"), []byte("__migrated__"))) {
			t.Fatalf("seed %d: got %q", seed, got)
		}
	}
}

func TestSplitterRejectsAStartInsideACommand(t *testing.T) {
	for _, stream := range []string{"PLCONF\r\n$6\r\nGETACK\r\n", "\r\n$4\r\nPING\r\n", "*\r\n"} {
		s := &splitter{r: strings.NewReader(stream)}
		if b, err := s.next(); !errors.Is(err, errUnreadable) {
			t.Errorf("%q: batch %q, error %v", stream, b.data, err)
		}
	}
}

func TestAsk(t *testing.T) {
	for _, c := range []struct {
		state   State
		request Request
		refusal string
	}{
		{State{Phase: cutover.Fencing, Request: Request{Goal: Cutover}}, Request{Goal: Abort}, ""},
		{State{Phase: cutover.Opening, Request: Request{Goal: Cutover}}, Request{Goal: Abort}, "cannot abort"},
		{State{Phase: cutover.Copying}, Request{Goal: Cutover}, "cannot cutover"},
		{State{Phase: cutover.Closing, Request: Request{Goal: Rollback}}, Request{Goal: Finish}, "cannot finish"},
		{State{Phase: cutover.Following, Request: Request{Goal: Abort}}, Request{Goal: Cutover}, "in progress"},
		{State{Phase: cutover.Following, Plan: Plan{NoFence: "x"}}, Request{Goal: Cutover}, "--writes-stopped"},
		{State{Phase: cutover.Open, Diverged: true}, Request{Goal: Rollback}, "--overwrite-source"},
		{State{Phase: cutover.Open, Diverged: true}, Request{Goal: Rollback, OverwriteSource: true}, ""},
	} {
		if err := c.state.Ask(c.request); (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s in %s: %v, want %q", c.request.Goal, c.state.Phase, err, c.refusal)
		}
	}
}

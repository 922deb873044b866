package judge

import (
	"testing"
	"time"
)

func atSecond(n int64) time.Time { return time.Unix(n, 0) }

// abandoned and acknowledged return an attempt that lasts from sent to the next second.
func abandoned(id, sent int64) Try    { return Try{id, atSecond(sent), atSecond(sent + 1), true} }
func acknowledged(id, sent int64) Try { return Try{id, atSecond(sent), atSecond(sent + 1), false} }

// The master hangs from second 1. Its successor is selected at 10 and announced at 12.
func checkWithFailover(h History) (names string) {
	h.Failovers = Failovers{{atSecond(30), atSecond(31)}, {atSecond(10), atSecond(12)}}
	for _, v := range h.Check() {
		names += v.Name
	}
	return names
}

func TestWriterWithTimeout(t *testing.T) {
	tries := []Try{abandoned(1, 1), abandoned(2, 10), acknowledged(3, 12)}
	ran := func(id, at int64) Execution { return Execution{id, atSecond(at)} }
	for name, c := range map[string]struct {
		executions []Execution
		want       string
	}{
		"only the last attempt":           {[]Execution{ran(3, 13)}, ""},
		"in flight on the old master":     {[]Execution{ran(1, 9), ran(3, 13)}, ""},
		"in flight on the new master":     {[]Execution{ran(3, 13), ran(2, 14)}, ""},
		"held, and sent after the close":  {[]Execution{ran(1, 13), ran(3, 13)}, AbandonedWriteRan},
		"held, and sent after its retry":  {[]Execution{ran(3, 13), ran(1, 13)}, StaleOverwrite},
		"resent after a further failover": {[]Execution{ran(3, 13), ran(2, 32)}, StaleOverwrite},
		"acknowledged but lost":           {nil, InexactWrite},
		"executed twice":                  {[]Execution{ran(3, 13), ran(3, 13)}, InexactWrite},
		"abandoned, executed twice":       {[]Execution{ran(1, 1), ran(1, 2), ran(3, 13)}, InexactWrite},
		"never sent":                      {[]Execution{ran(3, 13), ran(4, 13)}, InexactWrite},
	} {
		if got := checkWithFailover(History{Writers: []*Writer{{Tries: tries, Executions: c.executions}}}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestConsumerWithTimeout(t *testing.T) {
	jobs := []Job{{ID: 1, Pushed: atSecond(0)}, {ID: 2, Pushed: atSecond(13)}, {ID: 3, Pushed: atSecond(13)}}
	first, middle, last := acknowledged(1, 14), acknowledged(2, 15), acknowledged(3, 16)
	for name, c := range map[string]struct {
		received, abandoned []Try
		want                string
	}{
		"all received":               {[]Try{first, middle, last}, []Try{abandoned(0, 1)}, ""},
		"taken on the old master":    {[]Try{middle, last}, []Try{abandoned(0, 1)}, ""},
		"taken on the new master":    {[]Try{first, last}, []Try{abandoned(0, 1), abandoned(0, 10)}, ""},
		"taken by a held pop":        {[]Try{first, last}, []Try{abandoned(0, 1), abandoned(0, 3)}, LostJob},
		"two jobs for one pop":       {[]Try{last}, []Try{abandoned(0, 10)}, LostJob},
		"gone before the pop":        {[]Try{first, last}, []Try{abandoned(0, 20)}, LostJob},
		"lost without any abandoned": {[]Try{first, middle}, nil, LostJob},
		"received twice":             {[]Try{first, first, middle, last}, nil, RepeatedJob},
	} {
		if got := checkWithFailover(History{Queues: []*Queue{{Jobs: jobs, Received: c.received, Abandoned: c.abandoned}}}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

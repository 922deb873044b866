package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// The two implementations under comparison. A pair is one run of each.
const (
	vedetteSide = "vedette"
	redisSide   = "redis"
)

// metrics holds the results of one run by name. A name ends in its unit, as in "p99_ms".
type metrics map[string]float64

// entry is one line of a journal.
type entry struct {
	Case    string  `json:"case"`
	Side    string  `json:"side"`
	Pair    int     `json:"pair"`
	Figures metrics `json:"figures"`
	origin
}

// journal stores a suite's results as JSON lines, so that an interrupted suite can resume and tables
// can be regenerated without rerunning it.
type journal struct {
	f       *os.File
	entries []entry
	origin  origin // of new entries
}

func journalPath(o *options, suiteName string) string {
	return filepath.Join(o.out, suiteName+".jsonl")
}

// openJournal loads a suite's existing results and opens the file for appending.
func openJournal(o *options, suiteName string) (*journal, error) {
	if err := os.MkdirAll(o.out, 0o755); err != nil {
		return nil, err
	}
	j, err := readJournal(o, suiteName)
	if err != nil {
		return nil, err
	}
	j.origin = o.origin
	j.f, err = os.OpenFile(journalPath(o, suiteName), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	return j, err
}

// readJournal loads a suite's results. A missing file yields an empty journal.
func readJournal(o *options, suiteName string) (*journal, error) {
	f, err := os.Open(journalPath(o, suiteName))
	if errors.Is(err, fs.ErrNotExist) {
		return &journal{}, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	j := &journal{}
	for dec := json.NewDecoder(f); ; {
		var e entry
		if err := dec.Decode(&e); errors.Is(err, io.EOF) {
			return j, nil
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name(), err)
		}
		j.entries = append(j.entries, e)
	}
}

func (j *journal) close() error { return j.f.Close() }

func (j *journal) has(name, side string, pair int) bool {
	for _, e := range j.entries {
		if e.Case == name && e.Side == side && e.Pair == pair {
			return true
		}
	}
	return false
}

// add appends the metrics of a run to the journal and prints them to stderr.
func (j *journal) add(name, side string, pair int, f metrics) error {
	e := entry{Case: name, Side: side, Pair: pair, Figures: f, origin: j.origin}
	line, err := json.Marshal(e)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if _, err := j.f.Write(append(line, '\n')); err != nil {
		return err
	}
	j.entries = append(j.entries, e)
	fmt.Fprintf(os.Stderr, "%s\n", line)
	return nil
}

// values returns one metric of a case for one implementation (side), in run order.
func (j *journal) values(name, side, metric string) []float64 {
	var vs []float64
	for _, e := range j.entries {
		if v, ok := e.Figures[metric]; ok && e.Case == name && e.Side == side {
			vs = append(vs, v)
		}
	}
	return vs
}

// ratios returns the Vedette/Redis ratio of a metric for each complete pair of back-to-back runs.
func (j *journal) ratios(name, metric string) []float64 {
	return j.ratiosBetween(name, vedetteSide, redisSide, metric)
}

// ratiosBetween returns a metric's ratio between the configurations side and other, for each complete
// pair of back-to-back runs.
func (j *journal) ratiosBetween(name, side, other, metric string) []float64 {
	denominators := map[int]float64{}
	for _, e := range j.entries {
		if v, ok := e.Figures[metric]; ok && e.Case == name && e.Side == other && v != 0 {
			denominators[e.Pair] = v
		}
	}
	var rs []float64
	for _, e := range j.entries {
		v, ok := e.Figures[metric]
		if r, both := denominators[e.Pair]; ok && both && e.Case == name && e.Side == side {
			rs = append(rs, v/r)
		}
	}
	return rs
}

// sampleSizeNote returns a table footnote that says how many pairs of runs the medians are based on.
func (j *journal) sampleSizeNote(cases []benchCase) string {
	minPairs, maxPairs := 0, 0
	for _, c := range cases {
		if n := j.completePairs(c.name); n > 0 {
			minPairs, maxPairs = min(cmp.Or(minPairs, n), n), max(maxPairs, n)
		}
	}
	if minPairs == maxPairs {
		return fmt.Sprintf("Pairs: %d.", maxPairs)
	}
	return fmt.Sprintf("Pairs: %d to %d.", minPairs, maxPairs)
}

// origins describes the binaries that produced the results.
func (j *journal) origins() (list []string) {
	for _, e := range j.entries {
		if text := e.describe(); !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}

// completePairs returns the fewest runs of a case among the sides that have any.
func (j *journal) completePairs(name string) int {
	runs := map[string]int{vedetteSide: 0}
	for _, e := range j.entries {
		if e.Case == name {
			runs[e.Side]++
		}
	}
	return slices.Min(slices.Collect(maps.Values(runs)))
}

// pairs returns the number of Vedette runs recorded for a case.
func (j *journal) pairs(name string) int {
	n := 0
	for _, e := range j.entries {
		if e.Case == name && e.Side == vedetteSide {
			n++
		}
	}
	return n
}

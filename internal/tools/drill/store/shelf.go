// Package store keeps the latest reports of drills in a folder, for the dashboard of a sentinel.
//
// Whoever may send a sentinel commands may bring a report, so it is read before it is kept, and
// the folder is bounded: the oldest file goes when one more comes. Each file is what
// `vedette drill run --output FILE.json` writes. They may be copied, added and removed by hand.
package store

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/report"
)

const (
	// Most is how many reports are kept: a year of weekly drills.
	Most = 52
	// sizeMost is the longest file that is read. A drill of all scenarios leaves 100 kB.
	sizeMost = 1 << 20
	ending   = ".json"
)

// Shelf is a folder of reports, made with the first one. Its methods are safe for concurrent use.
type Shelf struct {
	Dir string

	mu   sync.Mutex      // guards seen; held while files are read
	seen map[string]file // by name
}

// file is what was read of one, which holds while its size and time stay.
type file struct {
	size  int64
	time  time.Time // of its last change
	entry *Entry    // nil: it is no report
}

// Entry is a report in short.
type Entry struct {
	ID       string       `json:"id"`
	Master   string       `json:"master"`
	Scenario string       `json:"scenario"`
	Began    time.Time    `json:"began"`
	By       string       `json:"by"` // user@host
	Passed   bool         `json:"passed"`
	Problems []string     `json:"problems"`  // why it did not pass
	Outage   drill.Millis `json:"outage_ms"` // the longest time without a write
	Lost     int          `json:"lost"`      // acknowledged writes
}

// Put keeps a report that somebody brings, in the place of one of the same drill, and returns
// its id.
func (s *Shelf) Put(text []byte) (id string, err error) {
	if len(text) > sizeMost {
		return "", fmt.Errorf("a report has at most %d bytes", sizeMost)
	}
	r, err := report.Read(text)
	if err != nil {
		return "", fmt.Errorf("this is no report of a drill: %w", err)
	}
	id = strings.ReplaceAll(r.Began.UTC().Format("20060102-150405.000000"), ".", "-")
	if err := os.MkdirAll(s.Dir, 0o755); err != nil {
		return "", err
	}
	if err := atomicfile.WriteBytes(filepath.Join(s.Dir, id+ending), atomicfile.Options{Perm: 0o600}, text); err != nil {
		return "", err
	}
	return id, s.tidy()
}

// tidy removes the files that came first, beyond Most.
func (s *Shelf) tidy() error {
	files, err := s.files()
	if err != nil {
		return err
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, f := range files[min(len(files), Most):] {
		if err := os.Remove(filepath.Join(s.Dir, f.Name())); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	return nil
}

// files are those that may be reports.
func (s *Shelf) files() (list []fs.FileInfo, err error) {
	all, err := os.ReadDir(s.Dir)
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	for _, f := range all {
		if info, err := f.Info(); err == nil && info.Mode().IsRegular() && filepath.Ext(f.Name()) == ending && f.Name()[0] != '.' {
			list = append(list, info)
		}
	}
	return list, nil
}

// List returns the reports on a master, or all if name is empty, the latest drill first.
func (s *Shelf) List(name string) ([]Entry, error) {
	files, err := s.files()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	entries, seen := []Entry{}, make(map[string]file, len(files))
	for _, info := range files {
		f, known := s.seen[info.Name()]
		if !known || f.size != info.Size() || !f.time.Equal(info.ModTime()) {
			f = file{info.Size(), info.ModTime(), nil}
			if r, err := s.read(info); err == nil {
				f.entry = entryOf(strings.TrimSuffix(info.Name(), ending), r)
			}
		}
		seen[info.Name()] = f
		if f.entry != nil && (name == "" || f.entry.Master == name) {
			entries = append(entries, *f.entry)
		}
	}
	s.seen = seen
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Or(b.Began.Compare(a.Began), cmp.Compare(a.ID, b.ID)) })
	return entries, nil
}

func (s *Shelf) read(info fs.FileInfo) (*drill.Report, error) {
	if info.Size() > sizeMost {
		return nil, fmt.Errorf("%s has more than %d bytes", info.Name(), sizeMost)
	}
	return report.Load(filepath.Join(s.Dir, info.Name()))
}

func entryOf(id string, r *drill.Report) *Entry {
	e := &Entry{ID: id, Master: r.Master, Scenario: r.Scenario, Began: r.Began, By: r.By, Passed: r.Passed, Problems: r.Problems, Outage: drill.None}
	for _, round := range r.Rounds {
		e.Outage = max(e.Outage, round.Figures.Outage)
		e.Lost += round.Writes.Lost
	}
	return e
}

// Report returns a report by its id; nil if there is none.
func (s *Shelf) Report(id string) (*drill.Report, error) {
	files, err := s.files()
	if err != nil {
		return nil, err
	}
	for _, info := range files {
		if info.Name() == id+ending {
			return s.read(info)
		}
	}
	return nil, nil
}

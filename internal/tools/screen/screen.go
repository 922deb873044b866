// Package screen shows what happens while it happens: lines with milliseconds, in order, and on
// a terminal a last line that says what is being waited for.
package screen

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	plainWidth = 80 // of what is no terminal
	// Events come from several connections and are put in order before they are shown:
	// each is held back for as long as an earlier one may take to come in.
	showEvery = 40 * time.Millisecond
	holdBack  = 40 * time.Millisecond
	// progressEvery is the shortest time between two states of the progress line.
	progressEvery = 100 * time.Millisecond
	// clearLine goes to the first column and clears the line.
	clearLine = "\r\x1b[K"
)

// Event is one line of the timeline. Line is given the time since zero.
type Event struct {
	At   time.Time
	Line func(since time.Duration) string
}

// Screen shows lines. Safe for concurrent use.
type Screen struct {
	Paint Painter // for the lines of others

	out  io.Writer
	file *os.File // out as a terminal, or nil

	mu       sync.Mutex  // guards the rest, and the order of what is written
	failed   func(error) // told once when out cannot be written to
	began    time.Time   // zero of the timeline
	waits    bool        // for the next zero: Live shows nothing
	held     []Event
	transit  string // the progress line on the terminal
	redrawn  time.Time
	finished bool
}

// New returns a screen on out. terminal says that out is one; failed is told once if it cannot
// be written to any more.
func New(out io.Writer, terminal, color bool, failed func(error)) *Screen {
	s := &Screen{out: out, began: time.Now(), failed: failed}
	if file, ok := out.(*os.File); ok && terminal {
		s.file = file
		s.Paint = Painter(color && os.Getenv("TERM") != "dumb")
	}
	return s
}

// Width is the number of columns.
func (s *Screen) Width() int {
	if s.file == nil {
		return plainWidth
	}
	ws, err := unix.IoctlGetWinsize(int(s.file.Fd()), unix.TIOCGWINSZ)
	if err != nil || ws.Col == 0 {
		return plainWidth
	}
	return int(ws.Col)
}

// Print prints lines, after all events that have come in.
func (s *Screen) Print(lines ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush(time.Now())
	s.write(lines)
}

// Add takes an event. It is shown by [Screen.Live] or before the next Print.
func (s *Screen) Add(e Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = append(s.held, e)
}

// Progress shows what is being waited for, on a terminal.
func (s *Screen) Progress(what string) {
	if s.file == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); !s.finished && (s.transit == "" || now.Sub(s.redrawn) >= progressEvery) {
		s.redrawn = now
		line := []rune("  … " + what)
		line = line[:max(0, min(len(line), s.Width()-1))]
		s.transit = resp.Printable(string(line))
		s.put(clearLine + s.Paint.Dim(s.transit))
	}
}

// Live shows events as they come in, until done is closed.
func (s *Screen) Live(done <-chan struct{}) {
	tick := time.NewTicker(showEvery)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return
		case now := <-tick.C:
			s.mu.Lock()
			if !s.waits {
				s.flush(now.Add(-holdBack))
			}
			s.mu.Unlock()
		}
	}
}

// AwaitZero holds events back until the next [Screen.Zero]. They count from it, with a minus.
func (s *Screen) AwaitZero() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits = true
}

// Zero begins a new count of milliseconds.
func (s *Screen) Zero(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.waits {
		s.flush(at)
	}
	s.began, s.waits = at, false
}

// Close shows what is left and takes the progress line away.
func (s *Screen) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush(time.Now())
	s.finished = true
	if s.transit != "" {
		s.put(clearLine)
		s.transit = ""
	}
}

// flush shows the events before a time, in order. s.mu is held.
func (s *Screen) flush(before time.Time) {
	slices.SortStableFunc(s.held, func(a, b Event) int { return a.At.Compare(b.At) })
	n := 0
	for n < len(s.held) && s.held[n].At.Before(before) {
		n++
	}
	var lines []string
	for _, e := range s.held[:n] {
		lines = append(lines, e.Line(e.At.Sub(s.began)))
	}
	s.held = slices.Delete(s.held, 0, n)
	s.write(lines)
}

// write replaces the progress line with lines. s.mu is held.
func (s *Screen) write(lines []string) {
	if len(lines) == 0 {
		return
	}
	text := Clean(strings.Join(lines, "\n")) + "\n"
	if s.transit != "" {
		text = clearLine + text
		s.transit = ""
	}
	s.put(text)
}

func (s *Screen) put(text string) {
	if _, err := io.WriteString(s.out, text); err != nil && s.failed != nil {
		s.failed(fmt.Errorf("%w: %w", ErrNobodyWatches, err))
		s.failed = nil
	}
}

// Package screen prints a live timeline of events in timestamp order and, on a terminal, a progress
// line.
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
	defaultWidth = 80 // used if the output is not a terminal
	// Events arrive over several connections, so each is buffered for reorderWindow and sorted before
	// it is printed.
	flushInterval = 40 * time.Millisecond
	reorderWindow = 40 * time.Millisecond
	// progressInterval rate-limits redraws of the progress line.
	progressInterval = 100 * time.Millisecond
	// clearLine goes to the first column and clears the line.
	clearLine = "\r\x1b[K"
)

// Event is a timeline entry. Line formats it, given its offset from the time set by [Screen.Zero].
type Event struct {
	At   time.Time
	Line func(since time.Duration) string
}

// Screen prints a timeline and progress output. It is safe for concurrent use.
type Screen struct {
	Paint Painter // for callers to color their lines

	out  io.Writer
	file *os.File // out if it is a terminal, otherwise nil

	mu           sync.Mutex  // guards the fields below and serializes output
	onError      func(error) // called on the first write error
	origin       time.Time   // event times are shown relative to this
	awaitingZero bool        // Live prints nothing until Zero is called
	pending      []Event
	progress     string // the progress line on the terminal
	redrawn      time.Time
	finished     bool
}

// New returns a Screen that writes to out. onError, if not nil, is called on the first write error.
func New(out io.Writer, terminal, color bool, onError func(error)) *Screen {
	s := &Screen{out: out, origin: time.Now(), onError: onError}
	if file, ok := out.(*os.File); ok && terminal {
		s.file = file
		s.Paint = Painter(color && os.Getenv("TERM") != "dumb")
	}
	return s
}

// Width is the number of columns.
func (s *Screen) Width() int {
	if s.file == nil {
		return defaultWidth
	}
	ws, err := unix.IoctlGetWinsize(int(s.file.Fd()), unix.TIOCGWINSZ)
	if err != nil || ws.Col == 0 {
		return defaultWidth
	}
	return int(ws.Col)
}

// Print flushes pending events and then prints lines.
func (s *Screen) Print(lines ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush(time.Now())
	s.write(lines)
}

// Add queues an event, to be printed by [Screen.Live] or the next Print.
func (s *Screen) Add(e Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = append(s.pending, e)
}

// Progress updates the progress line. It does nothing unless the output is a terminal.
func (s *Screen) Progress(what string) {
	if s.file == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); !s.finished && (s.progress == "" || now.Sub(s.redrawn) >= progressInterval) {
		s.redrawn = now
		line := []rune("  … " + what)
		line = line[:max(0, min(len(line), s.Width()-1))]
		s.progress = resp.Printable(string(line))
		s.put(clearLine + s.Paint.Dim(s.progress))
	}
}

// Live shows events as they come in, until done is closed.
func (s *Screen) Live(done <-chan struct{}) {
	tick := time.NewTicker(flushInterval)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return
		case now := <-tick.C:
			s.mu.Lock()
			if !s.awaitingZero {
				s.flush(now.Add(-reorderWindow))
			}
			s.mu.Unlock()
		}
	}
}

// AwaitZero makes Live buffer events until the next [Screen.Zero]. They are then shown with negative
// times.
func (s *Screen) AwaitZero() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaitingZero = true
}

// Zero sets the time origin of the timeline.
func (s *Screen) Zero(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.awaitingZero {
		s.flush(at)
	}
	s.origin, s.awaitingZero = at, false
}

// Close flushes pending events and clears the progress line.
func (s *Screen) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush(time.Now())
	s.finished = true
	if s.progress != "" {
		s.put(clearLine)
		s.progress = ""
	}
}

// flush shows the events before a time, in order. s.mu is held.
func (s *Screen) flush(before time.Time) {
	slices.SortStableFunc(s.pending, func(a, b Event) int { return a.At.Compare(b.At) })
	n := 0
	for n < len(s.pending) && s.pending[n].At.Before(before) {
		n++
	}
	var lines []string
	for _, e := range s.pending[:n] {
		lines = append(lines, e.Line(e.At.Sub(s.origin)))
	}
	s.pending = slices.Delete(s.pending, 0, n)
	s.write(lines)
}

// write replaces the progress line with lines. s.mu is held.
func (s *Screen) write(lines []string) {
	if len(lines) == 0 {
		return
	}
	text := Clean(strings.Join(lines, "\n")) + "\n"
	if s.progress != "" {
		text = clearLine + text
		s.progress = ""
	}
	s.put(text)
}

func (s *Screen) put(text string) {
	if _, err := io.WriteString(s.out, text); err != nil && s.onError != nil {
		s.onError(fmt.Errorf("%w: %w", ErrOutputClosed, err))
		s.onError = nil
	}
}

// IsTerminal reports whether stream is a file that refers to a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	raw, err := f.SyscallConn() // unlike Fd, it leaves the file's mode unchanged
	if err == nil && raw.Control(func(fd uintptr) { _, err = unix.IoctlGetWinsize(int(fd), unix.TIOCGWINSZ) }) != nil {
		return false
	}
	return err == nil
}

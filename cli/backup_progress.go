package cli

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// progressLine shows the progress of long steps: as one line that is rewritten on a terminal, and
// otherwise as a line every few seconds. It is safe for concurrent use.
type progressLine struct {
	out      io.Writer
	terminal bool

	mu      sync.Mutex // guards the fields below
	next    time.Time  // nothing is shown earlier
	showing bool       // the terminal's current line is ours
}

func newProgressLine(out io.Writer) *progressLine {
	return &progressLine{out: out, terminal: screen.IsTerminal(out), next: time.Now().Add(time.Second / 2)}
}

// report is a [backup.Options.Progress].
func (p *progressLine) report(step string, done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if now.Before(p.next) {
		return
	}
	switch {
	case total > 0:
		step += fmt.Sprintf(": %d %% of %s", 100*done/total, human.Size(total))
	case done > 0:
		step += ": " + human.Size(done)
	}
	if p.showing = p.terminal; p.terminal {
		fmt.Fprint(p.out, "\r\x1b[K"+step)
		p.next = now.Add(100 * time.Millisecond)
	} else {
		fmt.Fprintln(p.out, step)
		p.next = now.Add(5 * time.Second)
	}
}

// clear removes the line from a terminal. It must be called before any other output.
func (p *progressLine) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.showing {
		fmt.Fprint(p.out, "\r\x1b[K")
		p.showing = false
	}
}

// Write writes a message in place of the line.
func (p *progressLine) Write(message []byte) (int, error) {
	p.clear()
	return p.out.Write(message)
}

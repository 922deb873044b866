package frontend

import (
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
)

// PauseKind selects the commands that a pause suspends. Each kind also suspends everything that the
// lower values do.
type PauseKind int

const (
	PauseNone PauseKind = iota
	PauseWrite
	PauseAll
	PauseSilent // also suspends commands from sentinels
)

// Pause suspends client commands until a deadline. The zero value is no pause.
type Pause struct {
	Kind  PauseKind
	Until int64 // Unix ms
}

// Extend merges by into p, keeping the stricter kind and the later deadline. If p has expired, by
// replaces it.
func (p *Pause) Extend(by Pause, now int64) {
	if p.Now(now) == PauseNone {
		*p = by
		return
	}
	p.Kind, p.Until = max(p.Kind, by.Kind), max(p.Until, by.Until)
}

// Now returns the kind of pause in effect at now (Unix ms).
func (p Pause) Now(now int64) PauseKind {
	if p.Until <= now {
		return PauseNone
	}
	return p.Kind
}

// ParsePause reads CLIENT PAUSE timeout [WRITE | ALL]. now is the time, Unix ms.
func ParsePause(args [][]byte, now int64) (Pause, error) {
	if len(args) > 4 {
		return Pause{}, resp.BadSubcommand("CLIENT", args[1])
	}
	p := Pause{Kind: PauseAll}
	if len(args) == 4 && resp.Is(args[3], "WRITE") {
		p.Kind = PauseWrite
	} else if len(args) == 4 && !resp.Is(args[3], "ALL") {
		return Pause{}, resp.Errorf("ERR CLIENT PAUSE mode must be WRITE or ALL")
	}
	timeout, ok := resp.ParseInt(args[2])
	switch {
	case !ok:
		return Pause{}, resp.Errorf("ERR timeout is not an integer or out of range")
	case timeout < 0:
		return Pause{}, resp.Errorf("ERR timeout is negative")
	case timeout > math.MaxInt64-now:
		return Pause{}, resp.Errorf("ERR timeout is out of range")
	}
	p.Until = now + timeout
	return p, nil
}

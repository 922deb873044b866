package info

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/text/human"
)

// Phase is work that takes time in proportion to the dataset.
type Phase string

// The phases. A full sync is a transfer followed by a load.
const (
	PhaseLoad     Phase = "loading"
	PhaseTransfer Phase = "syncing"
)

// Progress is how far a server has come in a load or a full sync. It is zero if there is neither.
type Progress struct {
	Phase Phase `json:"phase"`
	Done  int64 `json:"done_bytes"`
	Total int64 `json:"total_bytes"` // 0 if unknown, as in a diskless sync
}

// Progress returns the progress of the server's load or full sync.
func (s *Server) Progress() Progress {
	switch {
	case s.Loading:
		return Progress{PhaseLoad, s.LoadedBytes, s.LoadTotalBytes}
	case s.Syncing || s.SyncedBytes > 0: // JSON omits Syncing
		return Progress{PhaseTransfer, s.SyncedBytes, s.SyncTotalBytes}
	}
	return Progress{}
}

// String returns a short status, such as "loading 40 %" or "syncing 120 MB".
func (p Progress) String() string {
	switch {
	case p.Done == 0:
		return string(p.Phase)
	case p.Total < p.Done:
		return fmt.Sprintf("%s %s", p.Phase, human.Size(p.Done))
	}
	return fmt.Sprintf("%s %d %%", p.Phase, int(100*float64(p.Done)/float64(p.Total)))
}

// Amount returns the bytes done, and the total if it is known.
func (p Progress) Amount() string {
	if p.Total < p.Done {
		return human.Size(p.Done)
	}
	return human.Size(p.Done) + " of " + human.Size(p.Total)
}

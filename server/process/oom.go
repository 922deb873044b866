package process

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/server/config"
)

// oomScoreFile holds the process's OOM killer score adjustment.
const oomScoreFile = "/proc/self/oom_score_adj"

// maxOOMScore is the largest absolute value of a score.
const maxOOMScore = 1000

// OOMScore manages the process's oom_score_adj.
type OOMScore struct {
	initial int  // score before the first change
	changed bool // Set has overridden the initial score
}

// Set applies score according to the oom-score-adj mode.
func (o *OOMScore) Set(mode config.OOMScoreAdj, score int) error {
	if mode == config.OOMNo && !o.changed {
		return nil
	}
	if !o.changed {
		b, err := os.ReadFile(oomScoreFile)
		if err == nil {
			o.initial, err = strconv.Atoi(strings.TrimSpace(string(b)))
		}
		if err != nil {
			return fmt.Errorf("Unable to read oom_score_adj: %w", errno.Error(err)) //nolint:staticcheck // Redis's text
		}
	}
	switch mode {
	case config.OOMNo:
		score = o.initial
	case config.OOMRelative:
		score += o.initial
	}
	score = min(max(score, -maxOOMScore), maxOOMScore)
	if err := os.WriteFile(oomScoreFile, strconv.AppendInt(nil, int64(score), 10), 0); err != nil {
		return fmt.Errorf("Unable to write oom_score_adj: %w", errno.Error(err)) //nolint:staticcheck // Redis's text
	}
	o.changed = mode != config.OOMNo
	return nil
}

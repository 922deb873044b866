package process

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/server/config"
)

// oomScoreFile is where the kernel keeps how ready it is to end this process.
const oomScoreFile = "/proc/self/oom_score_adj"

// oomScoreMax bounds a score in both directions.
const oomScoreMax = 1000

// OOMScore is how ready the kernel is to end this process.
type OOMScore struct {
	started int  // what the process was started with
	changed bool // by us
}

// Set tells the kernel the score for one of the modes of oom-score-adj.
func (o *OOMScore) Set(mode config.OOMScoreAdj, score int) error {
	if mode == config.OOMNo && !o.changed {
		return nil
	}
	if !o.changed {
		b, err := os.ReadFile(oomScoreFile)
		if err == nil {
			o.started, err = strconv.Atoi(strings.TrimSpace(string(b)))
		}
		if err != nil {
			return fmt.Errorf("Unable to read oom_score_adj: %w", errno.Error(err)) //nolint:staticcheck // Redis's text
		}
	}
	switch mode {
	case config.OOMNo:
		score = o.started
	case config.OOMRelative:
		score += o.started
	}
	score = min(max(score, -oomScoreMax), oomScoreMax)
	if err := os.WriteFile(oomScoreFile, strconv.AppendInt(nil, int64(score), 10), 0); err != nil {
		return fmt.Errorf("Unable to write oom_score_adj: %w", errno.Error(err)) //nolint:staticcheck // Redis's text
	}
	o.changed = mode != config.OOMNo
	return nil
}

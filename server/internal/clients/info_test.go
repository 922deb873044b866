package clients

import "testing"

// A peak buffer size is reported for recentSeconds and then expires.
func TestRecentBuffers(t *testing.T) {
	big, small := &Status{InputMemory: 5000, Output: 600}, &Status{InputMemory: 100}
	var r recentBuffers
	for _, step := range []struct {
		at      int64 // Unix ms
		c       *Status
		in, out int
	}{
		{1_000_000, big, 5000, 600},
		{1_000_500, small, 5000, 600},
		{1_007_999, small, 5000, 600},
		{1_008_000, small, 100, 0},
		{1_100_000, nil, 0, 0},
	} {
		if step.c != nil {
			r.record(step.c, step.at)
		}
		if in, out := r.peak(step.at); in != step.in || out != step.out {
			t.Errorf("at %d: %d and %d, want %d and %d", step.at, in, out, step.in, step.out)
		}
	}
}

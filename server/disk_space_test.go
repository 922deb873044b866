package server

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

// INFO omits dir_free_bytes until the first poll completes, rather than reporting a full disk.
func TestDiskSpaceIsInitiallyUnknown(t *testing.T) {
	h := newLooplessServer(t, 1)
	h.cfg.SavePoints = config.New().SavePoints
	h.disk.Poll()
	if text := string(h.infoPersistence(nil)); strings.Contains(text, "dir_free_bytes") {
		t.Error(text)
	}
}

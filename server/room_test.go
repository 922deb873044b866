package server

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

// Until the disk has answered, nobody is told that it is full.
func TestRoomIsUnknownAtFirst(t *testing.T) {
	h := newHall(t, 1)
	h.cfg.SavePoints = config.New().SavePoints
	h.pollDiskSpace()
	if text := string(h.infoPersistence(nil)); strings.Contains(text, "dir_free_bytes") {
		t.Error(text)
	}
}

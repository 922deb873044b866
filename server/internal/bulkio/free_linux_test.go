package bulkio

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyUnreachableFilesShrink(t *testing.T) {
	for reference, steps := range map[string]time.Duration{"none": 3, "link": 0, "reader": 0} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "base")
			err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 4*freeStep))
			switch reference {
			case "link":
				err = os.Link(path, path+".kept")
			case "reader":
				var f *os.File
				f, err = os.Open(path)
				defer f.Close()
			}
			pinned, start := Pin(path), time.Now()
			if err := errors.Join(err, os.Remove(path)); err != nil {
				t.Fatal(err)
			}
			if pinned.Free(t.Context()); time.Since(start) != steps*minPause {
				t.Errorf("reference %s: %d steps, want %d", reference, time.Since(start)/minPause, steps)
			}
		})
	}
}

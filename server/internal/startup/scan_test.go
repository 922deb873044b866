package startup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/config"
)

func TestDataScannerRereadsOldData(t *testing.T) {
	cfg := &config.Config{}
	cfg.Dir, cfg.AppendOnly, cfg.AppendFilename = t.TempDir(), true, "a"
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(cfg.Dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	commands := strings.Repeat("*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n", 100)
	write("a.manifest", "file a.1 seq 1 type i\n")
	write("a.1", commands+"*2\r\n$4\r\nIN")
	synctest.Test(t, func(t *testing.T) {
		var s Scanner
		s.Watch(t.Context(), cfg, func() {})
		if time.Sleep(time.Minute); s.Err() != nil {
			t.Errorf("a partly written tail: %v", s.Err())
		}
		synctest.Wait()
		write("a.1", commands+"garbage"+commands)
		if time.Sleep(5 * time.Second); s.Err() == nil || !strings.Contains(s.Err().Error(), info.CorruptAOF) {
			t.Errorf("a corrupt file: %v", s.Err())
		}
		if write("a.manifest", "file a.2 seq 2 type i\n"); s.Err() != nil {
			t.Errorf("after a rewrite: %v", s.Err())
		}
	})
}

package startcheck

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/info"
)

func TestTruncationDiffersFromAnEdit(t *testing.T) {
	const intact = "port 7000\nhz 100\n"
	for text, want := range map[string]bool{"": true, "port 70": true, "port 7000": false, "port 7000\n": false, "port 7000\nhz 10": false, intact: false, "hz 1": false} {
		if isTruncated([]byte(text), []byte(intact)) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}

func TestConfigFileFollowsEdits(t *testing.T) {
	dir := t.TempDir()
	f := NewConfigFile(filepath.Join(dir, "conf"))
	for _, step := range [][2]string{{"port 7000\nhz 1\n", "<nil>"}, {"port 70", "truncated"}, {"port 70", "truncated"}, {"hz 2\n", "<nil>"}} {
		if err := os.WriteFile(f.path, []byte(step[0]), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(f.Check()); !strings.Contains(got, step[1]) {
			t.Errorf("%q: got %s, want %s", step[0], got, step[1])
		}
	}
	if err := cmp.Or(os.RemoveAll(dir), f.Check()); !strings.Contains(fmt.Sprint(err), info.DirectoryGone) {
		t.Errorf("without the directory: %v", err)
	}
}

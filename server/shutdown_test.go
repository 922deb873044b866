package server

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"

	"github.com/vedette-ha/vedette/server/config"
)

// A shutdown during loading must not save the partial dataset.
func TestShutdownWhileLoadingKeepsFile(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		dir := t.TempDir()
		path := filepath.Join(dir, "dump.rdb")
		writeRDB(t, path, func(w *rdb.Writer) {
			w.SelectDB(0)
			for i := range 1000 {
				w.StringKey(rdb.NoMeta(), fmt.Appendf(nil, "key%d", i), []byte("value"))
			}
		})
		before, _ := os.ReadFile(path)
		n := startServer(t, func(c *config.Config) {
			c.Dir, c.KeyLoadDelay, c.SavePoints = dir, 10_000, []config.SavePoint{{Seconds: 1, Changes: 1}}
		})
		n.want("GET key1", "LOADING Redis is loading the dataset in memory")
		n.shutdownWith("SHUTDOWN SAVE")
		if after, _ := os.ReadFile(path); !slices.Equal(before, after) {
			t.Error("the file was changed")
		}
	})
}

// shutdownWith sends a SHUTDOWN command and expects the connection to close without a reply.
func (n *testServer) shutdownWith(line string) {
	n.t.Helper()
	conn, err := n.dial(n.t.Context(), "tcp", n.addr)
	if err != nil {
		n.t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "%s\r\nSET after shutdown\r\n", line)
	_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
	if got, err := io.ReadAll(conn); err != nil && !isReset(err) || len(got) > 0 {
		n.t.Errorf("%s: %q, %v", line, got, err)
	}
}

func isReset(err error) bool { return strings.Contains(err.Error(), "reset") }

// SHUTDOWN honors SAVE and NOSAVE. By default it saves only if save points are configured.
func TestShutdownSaves(t *testing.T) {
	tests := []struct {
		line   string
		points bool
		saves  bool
	}{
		{"SHUTDOWN", false, false},
		{"SHUTDOWN", true, true},
		{"SHUTDOWN NOSAVE", true, false},
		{"SHUTDOWN SAVE", false, true},
		{"shutdown now save force", false, true},
	}
	for _, tt := range tests {
		t.Run(fmt.Sprintf("%s/%v", tt.line, tt.points), func(t *testing.T) {
			n := startServer(t, func(c *config.Config) {
				if tt.points {
					c.SavePoints = []config.SavePoint{{Seconds: 3600, Changes: 100}}
				}
			})
			n.want("SET before shutdown", "OK")
			n.shutdownWith(tt.line)
			_, err := os.Stat(filepath.Join(n.dir, "dump.rdb"))
			if (err == nil) != tt.saves {
				t.Fatalf("file: %v", err)
			}
			if !tt.saves {
				return
			}
			if got := contentsOf(t, filepath.Join(n.dir, "dump.rdb")); len(got) != 1 || got["0/before"] != "shutdown" {
				t.Errorf("saved %v", got)
			}
		})
	}
}

// If the final save fails, the server keeps running unless FORCE is given.
func TestShutdownFails(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.SavePoints = []config.SavePoint{{Seconds: 3600, Changes: 1}} })
	if err := os.Mkdir(filepath.Join(n.dir, "dump.rdb"), 0o755); err != nil {
		t.Fatal(err)
	}
	n.want("SET a 1", "OK")
	n.want("SHUTDOWN", "ERR Errors trying to SHUTDOWN. Check logs.")
	n.want("SAVE", "ERR")
	n.want("GET a", "1")
	n.want("SHUTDOWN ABORT", "ERR No shutdown in progress.")
	n.shutdownWith("SHUTDOWN FORCE")
	if names := listing(t, n.dir); names != "dump.rdb" {
		t.Errorf("left over: %s", names)
	}
}

func listing(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), "vedette-data") { // ignore the marker file of package missing
			names = append(names, e.Name())
		}
	}
	return strings.Join(names, " ")
}

// A shutdown aborts a running save and leaves no files behind.
func TestShutdownAbortsSave(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.RDBKeySaveDelay = 60_000_000 })
	n.want("SET a 1", "OK")
	n.want("BGSAVE", "Background saving started")
	n.want("BGSAVE", "ERR Background save already in progress")
	n.want("BGSAVE SCHEDULE", "ERR Background save already in progress")
	n.want("SAVE", "ERR Background save already in progress")
	n.shutdownWith("SHUTDOWN NOSAVE")
	if names := listing(t, n.dir); names != "" {
		t.Errorf("left over: %s", names)
	}
}

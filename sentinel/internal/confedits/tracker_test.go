package confedits

import (
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fileState returns the state of a sentinel.conf with one master.
func fileState(name string, quorum int, epoch uint64) *failover.Agreed {
	var a failover.Agreed
	a.Apply(0, failover.Command{Body: failover.Monitor{
		Name: name, Addr: failover.Addr{Host: "10.0.1.1", Port: 6379},
		Settings: failover.DefaultSettings(quorum),
	}})
	a.Masters[0].ConfigEpoch, a.Epoch = epoch, epoch
	return &a
}

// openTracker simulates the start of a sentinel with the given sentinel.conf.
func openTracker(t *testing.T, disk *raftstore.MemoryDisk, file *failover.Agreed, acquainted bool) *Tracker {
	random := func(int) string { return rand.Text() }
	local, err := raftstore.Load(disk.Open(), raftstore.LoadOptions{Initial: file, RandomHex: random})
	check(t, err)
	return New(Config{File: file, Acquainted: acquainted, Local: local, RandomHex: random})
}

// TestEditsAfterRewrites checks which differences in sentinel.conf count as operator edits after
// successful and failed rewrites.
func TestEditsAfterRewrites(t *testing.T) {
	lines := func(quorum int) [][]string { return DirectivesOf(fileState("m", quorum, 0)) }
	for _, c := range []struct {
		name    string
		written []int // quorum value of each rewrite; negative if the rewrite failed
		file    int   // quorum in the file at the next start; initially 2
		edits   int
	}{
		{"nothing happened", nil, 2, 0},
		{"a rewrite", []int{3}, 3, 0},
		{"rewrite reverted by hand", []int{3}, 2, 1},
		{"a rewrite, and the same template again", []int{3}, 2, 0},
		{"a rewrite, and a changed template", []int{3}, 4, 1},
		{"a rewrite that failed", []int{-3}, 2, 0},
		{"several failed rewrites", []int{-3, -4}, 2, 0},
		{"failed rewrite, then successful rewrite", []int{-3, 4}, 4, 0},
		{"successful rewrite, then failed rewrite", []int{3, -4}, 3, 0},
		{"failed rewrite that reached the disk", []int{-3}, 3, 0},
		{"edit after a failed rewrite", []int{-3}, 5, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := raftstore.NewMemoryDisk()
			open := func(quorum int) *Tracker {
				return openTracker(t, disk, fileState("m", quorum, 0), !strings.Contains(c.name, "template"))
			}
			tr := open(2)
			errs := []error{tr.markFileApplied(lines(2))}
			for _, quorum := range c.written {
				errs = append(errs, tr.SaveDirectives(lines(max(quorum, -quorum))))
				if quorum > 0 {
					errs = append(errs, tr.FileWritten())
				}
			}
			for _, err := range errs {
				if err != nil {
					t.Fatal(err)
				}
			}
			if edits := open(c.file).Edits(); len(edits) != c.edits {
				t.Errorf("edits: %+v", edits)
			}
		})
	}
}

// An edit that was already applied is not proposed again, even if the file could not be rewritten
// since.
func TestAppliedEditIsNotRepeated(t *testing.T) {
	disk := raftstore.NewMemoryDisk()
	open := func(file *failover.Agreed) *Tracker {
		return openTracker(t, disk, file, false)
	}
	lines := func(quorum int) [][]string { return DirectivesOf(fileState("m", quorum, 0)) }
	tr := open(fileState("m", 2, 0))
	for _, err := range []error{tr.markFileApplied(lines(2))} {
		if err != nil {
			t.Fatal(err)
		}
	}
	tr = open(fileState("m", 3, 0))
	for _, err := range []error{ // the rewrites fail
		tr.SaveDirectives(lines(3)), tr.markFileApplied(lines(3)), tr.SaveDirectives(lines(4)),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if edits := open(fileState("m", 3, 0)).Edits(); len(edits) != 0 {
		t.Errorf("edits: %+v", edits)
	}
}

// Only changes since the file was last read or written count as edits.
func TestFileEdits(t *testing.T) {
	const before = "monitor m 127.0.0.1 6379 2\ndown-after-milliseconds m 5000\nrename-command m CONFIG c1\n"
	set := func(edits ...failover.Edit) failover.Body { return failover.Set{Name: "m", Edits: edits} }
	edit := func(option string, values ...string) failover.Edit {
		return failover.Edit{Option: option, Values: values}
	}
	for _, c := range []struct {
		name, now string
		want      []failover.Body
	}{
		{"nothing", before, nil},
		{"another address", strings.Replace(before, "6379", "6380", 1), nil},
		{"quorum", strings.Replace(before, "6379 2", "6379 3", 1), []failover.Body{set(edit("quorum", "3"))}},
		{"value", strings.Replace(before, "5000", "7000", 1), []failover.Body{set(edit("down-after-milliseconds", "7000"))}},
		{"line removed", "monitor m 127.0.0.1 6379 2\n", []failover.Body{
			set(edit("down-after-milliseconds", "30000")), set(edit("rename-command", "CONFIG", "CONFIG"))}},
		{"line added", before + "auth-user m bob\n", []failover.Body{set(edit("auth-user", "bob"))}},
		{"renamed again", strings.Replace(before, "c1", "c2", 1), []failover.Body{set(edit("rename-command", "CONFIG", "c2"))}},
		{"removed and added", "monitor n 127.0.0.1 6379 2\n", []failover.Body{
			failover.Remove{Name: "m", Now: true},
			failover.Monitor{Name: "n", Addr: failover.Addr{Host: "127.0.0.1", Port: 6379}, Settings: failover.DefaultSettings(2)}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			read := func(text string) *failover.Agreed {
				var a failover.Agreed
				for line := range strings.Lines(text) {
					words := strings.Fields(line)
					var b failover.Body = failover.Set{Name: words[1], Edits: []failover.Edit{edit(words[0], words[2:]...)}}
					if words[0] == "monitor" {
						port, _ := strconv.Atoi(words[3])
						quorum, _ := strconv.Atoi(words[4])
						b = failover.Monitor{Name: words[1], Addr: failover.Addr{Host: words[2], Port: port}, Settings: failover.DefaultSettings(quorum)}
					}
					if r := a.Apply(0, failover.Command{Body: b}); !r.OK() {
						t.Fatalf("%s: %+v", line, r)
					}
				}
				return &a
			}
			now := read(c.now)
			var got []failover.Body
			state := read(before)
			for _, cmd := range fileEdits(DirectivesOf(read(before)), DirectivesOf(now), now, time.Time{}) {
				got = append(got, cmd.Body)
				if r := state.Apply(0, cmd); !r.OK() {
					t.Errorf("%s refused: %+v", cmd.Kind(), r)
				}
			}
			if !reflect.DeepEqual(got, c.want) {
				t.Errorf("got  %+v\nwant %+v", got, c.want)
			}
		})
	}
}

// Edits to the sentinel.conf directives for no-loss mode (synchronous replication) are not proposed to
// Raft directly. The failover state machine applies them when it can, including edits still pending at
// the last shutdown.
func TestNoLossEditsAreDeferred(t *testing.T) {
	disk := raftstore.NewMemoryDisk()
	open := func(edit func(s *failover.Settings)) *Tracker {
		file := fileState("m", 2, 0)
		edit(&file.Masters[0].Settings)
		return openTracker(t, disk, file, false)
	}
	for _, c := range []struct {
		name string
		file func(s *failover.Settings)
		want string
	}{
		{"new file", func(s *failover.Settings) { s.NoLoss = true }, "{[{quorum [2]} {no-loss [yes]}] []}"},
		{"unchanged file", func(s *failover.Settings) { s.NoLoss = true }, "{[{no-loss [yes]}] []}"},
		{"one more line", func(s *failover.Settings) { s.NoLoss, s.MinAckReplicas = true, 2 }, "{[{min-ack-replicas [2]} {no-loss [yes]}] [min-ack-replicas]}"},
		{"lines removed", func(*failover.Settings) {}, "{[{min-ack-replicas [1]} {no-loss [no]}] [min-ack-replicas no-loss]}"},
	} {
		tr := open(c.file)
		if got := fmt.Sprint(tr.Asked()["m"]); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
		if edits := tr.Edits(); len(edits) > 0 {
			t.Errorf("%s: %+v", c.name, edits)
		}
		if err := errors.Join(tr.SaveDirectives(DirectivesOf(tr.cfg.File)), tr.FileWritten()); err != nil {
			t.Fatal(err)
		}
	}
}

// A template is a sentinel.conf that no sentinel has rewritten. The first one that a Raft store sees
// has no predecessor to compare with, so a setting missing from it is not reset.
func TestFirstTemplateResetsNothing(t *testing.T) {
	disk, rewritten := raftstore.NewMemoryDisk(), fileState("m", 2, 0)
	rewritten.Masters[0].Settings.ParallelSyncs = 7
	tr := openTracker(t, disk, rewritten, true)
	check(t, tr.markFileApplied(DirectivesOf(rewritten)))
	tr = openTracker(t, disk, fileState("m", 3, 0), false)
	if edits := tr.Edits(); len(edits) != 1 || configLine(edits[0]) != "sentinel quorum m 3" {
		t.Errorf("edits: %+v", edits)
	}
}

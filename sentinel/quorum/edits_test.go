package quorum

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
)

// What counts as an edit of a file, after rewrites of it.
func TestEditsAfterRewrites(t *testing.T) {
	lines := func(quorum int) [][]string { return DirectivesOf(fileState("m", quorum, 0)) }
	for _, c := range []struct {
		name    string
		written []int // what the quorum was in rewrites that succeeded, negative: that failed
		file    int   // what it is at the next start; it was 2 at the first
		edits   int
	}{
		{"nothing happened", nil, 2, 0},
		{"a rewrite", []int{3}, 3, 0},
		{"a rewrite, and its opposite by hand", []int{3}, 2, 1},
		{"a rewrite, and the same template again", []int{3}, 2, 0},
		{"a rewrite, and a changed template", []int{3}, 4, 1},
		{"a rewrite that failed", []int{-3}, 2, 0},
		{"several that failed", []int{-3, -4}, 2, 0},
		{"one that failed, one that did not", []int{-3, 4}, 4, 0},
		{"one that did not, one that failed", []int{3, -4}, 3, 0},
		{"one that failed, but its disk did not", []int{-3}, 3, 0},
		{"an edit after one that failed", []int{-3}, 5, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := NewMemoryDisk()
			open := func(quorum int) *Quorum {
				q, err := New(Config{MyID: idA, Store: disk.Open(), Initial: fileState("m", quorum, 0), Log: zerolog.Nop(),
					Acquainted: !strings.Contains(c.name, "template")})
				if err != nil {
					t.Fatal(err)
				}
				return q
			}
			q := open(2)
			errs := []error{q.fileFollowed(lines(2))}
			for _, quorum := range c.written {
				errs = append(errs, q.SaveDirectives(lines(max(quorum, -quorum))))
				if quorum > 0 {
					errs = append(errs, q.FileWritten())
				}
			}
			for _, err := range append(errs, q.cfg.Store.close()) {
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

// A file that could not be rewritten since its edit was followed is no edit again.
func TestFollowedEditInOldFile(t *testing.T) {
	disk := NewMemoryDisk()
	open := func(file *failover.Agreed) *Quorum {
		q, err := New(Config{MyID: idA, Store: disk.Open(), Initial: file, Log: zerolog.Nop()})
		if err != nil {
			t.Fatal(err)
		}
		return q
	}
	lines := func(quorum int) [][]string { return DirectivesOf(fileState("m", quorum, 0)) }
	q := open(fileState("m", 2, 0))
	for _, err := range []error{q.fileFollowed(lines(2)), q.cfg.Store.close()} {
		if err != nil {
			t.Fatal(err)
		}
	}
	q = open(fileState("m", 3, 0))
	for _, err := range []error{ // the rewrites fail
		q.SaveDirectives(lines(3)), q.fileFollowed(lines(3)), q.SaveDirectives(lines(4)), q.cfg.Store.close(),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if edits := open(fileState("m", 3, 0)).Edits(); len(edits) != 0 {
		t.Errorf("edits: %+v", edits)
	}
}

// Only what changed in the file since it was read or written last is an edit.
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
		{"line taken out", "monitor m 127.0.0.1 6379 2\n", []failover.Body{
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

// Lines about no-loss operation are not edits like others: the failover machine follows them when
// that is possible, those included that were not followed before the last end.
func TestAskedNoLoss(t *testing.T) {
	disk := NewMemoryDisk()
	open := func(edit func(s *failover.Settings)) *Quorum {
		file := fileState("m", 2, 0)
		edit(&file.Masters[0].Settings)
		q, err := New(Config{MyID: idA, Store: disk.Open(), Initial: file, Log: zerolog.Nop()})
		if err != nil {
			t.Fatal(err)
		}
		return q
	}
	for _, c := range []struct {
		name string
		file func(s *failover.Settings)
		want string
	}{
		{"a new one", func(s *failover.Settings) { s.NoLoss = true }, "{[{quorum [2]} {no-loss [yes]}] []}"},
		{"the same again", func(s *failover.Settings) { s.NoLoss = true }, "{[{no-loss [yes]}] []}"},
		{"one more line", func(s *failover.Settings) { s.NoLoss, s.MinAckReplicas = true, 2 }, "{[{min-ack-replicas [2]} {no-loss [yes]}] [min-ack-replicas]}"},
		{"lines taken out", func(*failover.Settings) {}, "{[{min-ack-replicas [1]} {no-loss [no]}] [min-ack-replicas no-loss]}"},
	} {
		q := open(c.file)
		if got := fmt.Sprint(q.Asked()["m"]); got != c.want {
			t.Errorf("%s: %s, not %s", c.name, got, c.want)
		}
		if edits := q.Edits(); len(edits) > 0 {
			t.Errorf("%s: %+v", c.name, edits)
		}
		if err := errors.Join(q.SaveDirectives(DirectivesOf(q.cfg.Initial)), q.FileWritten(), q.cfg.Store.close()); err != nil {
			t.Fatal(err)
		}
	}
}

// An edit of one sentinel's file reaches all; a file that is merely old does not.
func TestOperatorEditsReachAll(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		time.Sleep(time.Second)
		change := failover.Command{At: time.Now(), Body: failover.Set{Name: "m",
			Edits: []failover.Edit{{Option: "failover-timeout", Values: []string{"60000"}}}}}
		if _, err := b.nodes[0].q.Propose(t.Context(), change); err != nil {
			t.Fatal(err)
		}
		n := b.nodes[1]
		n.kill()
		n.file = fileState("m", 2, 0)
		n.file.Masters[0].Settings.ParallelSyncs = 5
		n.start()
		n.meet(b.nodes...)
		b.await(5*time.Second, "followed", func() bool {
			for _, n := range b.nodes {
				_, state := n.q.cluster()
				if state == nil || !state.released.Load() || state.clone().Master("m").Settings.ParallelSyncs != 5 {
					return false
				}
			}
			return true
		})
		_, state := n.q.cluster()
		if s := state.clone().Master("m").Settings; s.FailoverTimeout != time.Minute {
			t.Errorf("the file's old failover-timeout won: %v", s.FailoverTimeout)
		}
	})
}

// A master that is new in one file may be known to the others already, at another address: the other
// lines about it count all the same.
func TestNewMasterIsKnownElsewhere(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		time.Sleep(time.Second)
		n := b.nodes[1]
		n.kill()
		add := failover.Command{At: time.Now(), Body: failover.Monitor{Name: "x", Addr: failover.Addr{Host: "10.0.1.8", Port: 1}, Settings: failover.DefaultSettings(2)}}
		if _, err := b.nodes[0].q.Propose(t.Context(), add); err != nil {
			t.Fatal(err)
		}
		n.file = fileState("m", 2, 0)
		settings := failover.DefaultSettings(2)
		settings.ParallelSyncs, settings.AuthUser = 5, "bob"
		n.file.Apply(0, failover.Command{Body: failover.Monitor{Name: "x", Addr: failover.Addr{Host: "10.0.1.9", Port: 1}, Settings: settings}})
		n.start()
		n.meet(b.nodes...)
		b.await(5*time.Second, "followed", func() bool {
			_, state := b.nodes[2].q.cluster()
			x := state.clone().Master("x")
			return x != nil && x.Addr.Host == "10.0.1.8" && x.Settings.ParallelSyncs == 5 && x.Settings.AuthUser == "bob" && len(n.q.Edits()) == 0
		})
	})
}

// A monitor line that is gone from one file removes nothing, however often that is read. Once
// it is gone from most files the master is removed, and the history says why.
func TestRemovalNeedsMostFiles(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		add := failover.Command{At: time.Now(), Body: failover.Monitor{Name: "extra", Addr: failover.Addr{Host: "127.0.0.1", Port: 1}, Settings: failover.DefaultSettings(2)}}
		if _, err := b.nodes[0].q.Propose(t.Context(), add); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		state := func(n *benchNode) *failover.Agreed {
			_, state := n.q.cluster()
			return state.clone()
		}
		restart := func(n *benchNode) { // its file names m alone, though it had both
			if err := n.q.SaveDirectives(DirectivesOf(state(n))); err != nil {
				t.Fatal(err)
			}
			if err := n.q.FileWritten(); err != nil {
				t.Fatal(err)
			}
			n.kill()
			n.file = fileState("m", 2, 0)
			n.start()
			n.meet(b.nodes...)
			time.Sleep(10 * time.Second)
		}
		for range 2 {
			if restart(b.nodes[1]); state(b.nodes[0]).Master("extra") == nil || len(b.nodes[1].q.Edits()) != 1 {
				t.Fatal("one file was enough")
			}
		}
		restart(b.nodes[2])
		for _, n := range b.nodes {
			a := state(n)
			if a.Master("extra") != nil || a.Master("m") == nil || len(n.q.Edits()) > 0 {
				t.Errorf("sentinel %d: %+v, edits %+v", n.n, a.Masters, n.q.Edits())
			}
			if last := a.History[len(a.History)-1]; last.Name != "extra" || !strings.HasPrefix(last.Outcome, "removed: no monitor line") {
				t.Errorf("the history ends with %+v", last)
			}
		}
	})
}

// A file that lost its content, and with it every master, removes none.
func TestEmptyFileRemovesNothing(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		time.Sleep(time.Second)
		n := b.nodes[1]
		for quorum := 3; quorum > 1; quorum-- { // as if the file was written twice since
			if err := n.q.SaveDirectives(DirectivesOf(fileState("m", quorum, 0))); err != nil {
				t.Fatal(err)
			}
		}
		for _, file := range []*failover.Agreed{{}, fileState("m", 2, 0)} { // and whole again
			n.kill()
			n.file = file
			n.start()
			n.meet(b.nodes...)
			time.Sleep(5 * time.Second)
			for _, n := range b.nodes {
				_, state := n.q.cluster()
				if state == nil || !state.released.Load() || state.clone().Master("m") == nil {
					t.Errorf("sentinel %d forgot its master", n.n)
				}
			}
		}
	})
}

// The store has a new address before sentinel.conf has it, without waiting for a tick.
func TestStoreIsNotBehindTheFile(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		n := b.follower()
		addr := n.q.localState().Master("m").Addr
		for epoch := range uint64(3) { // no tick falls between all of them
			next := failover.Addr{Host: addr.Host, Port: addr.Port + 1}
			adopt := failover.Adopt{Name: "m", Old: addr, Addr: next, ConfigEpoch: epoch + 1, Why: "redirect"}
			if r, err := n.q.Propose(t.Context(), failover.Command{At: time.Now(), Body: adopt}); err != nil || !r.OK() {
				t.Fatalf("%+v, %v", r, err)
			}
			if err := n.q.SaveDirectives(DirectivesOf(n.q.localState())); err != nil {
				t.Fatal(err)
			}
			stored, err := failover.ReadSnapshot(n.q.readMeta().Local)
			if err != nil {
				t.Fatalf("the store has no state: %v", err)
			}
			if addr = next; stored.Master("m").Addr != addr {
				t.Fatalf("the master is %v, and the store has %v", addr, stored.Master("m").Addr)
			}
		}
	})
}

// A store that has seen only rewritten files knows no template. A line that the first one lacks resets nothing.
func TestFirstTemplateResetsNothing(t *testing.T) {
	disk, rewritten := NewMemoryDisk(), fileState("m", 2, 0)
	rewritten.Masters[0].Settings.ParallelSyncs = 7
	q, err := New(Config{MyID: idA, Store: disk.Open(), Initial: rewritten, Acquainted: true, Log: zerolog.Nop()})
	check(t, err)
	check(t, q.fileFollowed(DirectivesOf(rewritten)))
	q, err = New(Config{Store: disk.Open(), Initial: fileState("m", 3, 0), Log: zerolog.Nop()})
	check(t, err)
	if edits := q.Edits(); len(edits) != 1 || lineOf(edits[0]) != "sentinel quorum m 3" {
		t.Errorf("edits: %+v", edits)
	}
}

package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// RESET, and REMOVE with MONITOR, lose no failover when they come while the master is dead,
// though only the master could name its replicas. Somebody else's server at the address of
// one of them keeps its role and its data all the while.
func TestCommandsWhileTheMasterIsDead(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	first, replica, gone := s.data[0], s.data[1], s.data[2]
	s.store(first, "ours")

	gone.Kill()
	dir := t.TempDir()
	stranger := launch(t, vedette, gone.Port, dir, "--port", strconv.Itoa(gone.Port), "--bind", "127.0.0.1",
		"--dir", dir, "--save", "")
	stranger.waitReady()
	theirs := dial(t, stranger)
	theirs.do("SET", "theirs", "1")

	first.Kill()
	for _, p := range s.sentinels {
		orderSentinel(t, p, "RESET", "*")
	}
	if m := s.awaitMaster(first); m != replica {
		t.Fatalf("%s was promoted", m.name)
	}
	first.restart()
	eventually(t, func() error { return s.followed(replica) })

	replica.Kill()
	for _, p := range s.sentinels {
		for _, c := range [][]string{
			{"REMOVE", setName},
			{"MONITOR", setName, "127.0.0.1", strconv.Itoa(replica.Port), "2"},
			{"SET", setName, "down-after-milliseconds", fmt.Sprint(downAfter.Milliseconds())},
		} {
			orderSentinel(t, p, c...)
		}
	}
	s.awaitMaster(replica)
	s.holds(first, "ours")
	if r := theirs.do("GET", "theirs"); r.text != "1" {
		t.Errorf("the stranger lost its key: %q", r.raw)
	}
	if r := theirs.do("ROLE"); r.elems[0].text != "master" {
		t.Errorf("the stranger is a %s", r.elems[0].text)
	}
}

// orderSentinel gives the order again while no majority has answered in time, as the answer advises.
// One that took effect meanwhile is then refused, since it names what is done.
func orderSentinel(t *testing.T, p *process, words ...string) {
	t.Helper()
	again := false
	eventually(t, func() error {
		_, err := ask(p, append([]string{"SENTINEL"}, words...)...)
		if err != nil && again && strings.Contains(err.Error(), ": ERR ") {
			return nil
		}
		again = err != nil
		return err
	})
}

package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// SENTINEL RESET, or REMOVE followed by MONITOR, does not prevent a failover while the master is down,
// even though the replicas cannot be rediscovered from it. An unrelated server that reuses a replica's
// address keeps its role and data.
func TestCommandsWhileTheMasterIsDead(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	first, replica, gone := s.data[0], s.data[1], s.data[2]
	s.writeKeys(first, "ours")

	gone.Kill()
	dir := t.TempDir()
	foreign := launch(t, vedette, gone.Port, dir, "--port", strconv.Itoa(gone.Port), "--bind", "127.0.0.1",
		"--dir", dir, "--save", "")
	foreign.waitReady()
	theirs := dial(t, foreign)
	theirs.do("SET", "theirs", "1")

	first.Kill()
	for _, p := range s.sentinels {
		retrySentinelCommand(t, p, "RESET", "*")
	}
	if m := s.awaitMaster(first); m != replica {
		t.Fatalf("%s was promoted", m.name)
	}
	first.restart()
	eventually(t, func() error { return s.checkTopology(replica) })

	replica.Kill()
	for _, p := range s.sentinels {
		for _, c := range [][]string{
			{"REMOVE", setName},
			{"MONITOR", setName, "127.0.0.1", strconv.Itoa(replica.Port), "2"},
			{"SET", setName, "down-after-milliseconds", fmt.Sprint(downAfter.Milliseconds())},
		} {
			retrySentinelCommand(t, p, c...)
		}
	}
	s.awaitMaster(replica)
	s.checkKeys(first, "ours")
	if r := theirs.do("GET", "theirs"); r.text != "1" {
		t.Errorf("the foreign server lost its key: %q", r.raw)
	}
	if r := theirs.do("ROLE"); r.elems[0].text != "master" {
		t.Errorf("the foreign server has role %s", r.elems[0].text)
	}
}

// retrySentinelCommand retries a SENTINEL subcommand that timed out waiting for a majority. An ERR
// reply to a retry counts as success, because it means an earlier attempt took effect.
func retrySentinelCommand(t *testing.T, p *process, args ...string) {
	t.Helper()
	retried := false
	eventually(t, func() error {
		_, err := query(p, append([]string{"SENTINEL"}, args...)...)
		if err != nil && retried && strings.Contains(err.Error(), ": ERR ") {
			return nil
		}
		retried = err != nil
		return err
	})
}

package integration

import (
	"errors"
	"strconv"
	"testing"
)

// A replica's AOF holds both the full sync and the replication stream after it. After a graceful
// restart or a crash, the replica does a partial resync. It also recovers its data when the master is
// down.
func TestAppendOnlyReplica(t *testing.T) {
	t.Parallel()
	for impl, start := range serverStarters() {
		t.Run("master "+impl, func(t *testing.T) {
			master := start(t, "--appendonly", "yes", "--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1")
			m := dial(t, master)
			fillAllTypes(m)
			replica := startVedette(t, "--appendonly", "yes", "--replicaof", "127.0.0.1 "+strconv.Itoa(master.Port))
			r := dial(t, replica)
			awaitCaughtUp(t, r, m)
			modifyAllTypes(m)
			m.do("SELECT", "5")
			m.do("SET", "five", "5")
			awaitCaughtUp(t, r, m)
			if impl == "vedette" {
				if got := m.do("WAITAOF", "1", "1", "10000").raw; got != "*2\r\n:1\r\n:1\r\n" {
					t.Errorf("WAITAOF: %q", got)
				}
			}
			full := m.info("stats", "sync_full")
			for _, end := range []func(){func() { replica.stop() }, replica.Kill} {
				end()
				m.do("APPEND", "meanwhile", "1")
				replica.start()
				replica.waitReady()
				r = dial(t, replica)
				awaitCaughtUp(t, r, m)
				compareServers(t, r, m)
				if got := m.info("stats", "sync_full"); got != full {
					t.Errorf("%s full synchronizations, want %s\n%s", got, full, replica.out)
				}
			}
			want := m.do("DEBUG", "DIGEST").text
			replica.Kill()
			master.Kill()
			replica.start()
			replica.waitReady()
			if got := dial(t, replica).do("DEBUG", "DIGEST").text; got != want {
				t.Errorf("digest after restart with the master down = %s, want %s", got, want)
			}
		})
	}
}

// After a graceful restart or a crash, a master accepts a partial resync from replicas that are not
// ahead of its AOF.
func TestAppendOnlyMasterRestarts(t *testing.T) {
	t.Parallel()
	master := startVedette(t, "--appendonly", "yes", "--repl-diskless-sync-delay", "0")
	replica := startVedette(t, "--replicaof", "127.0.0.1 "+strconv.Itoa(master.Port))
	m, r := dial(t, master), dial(t, replica)
	fillAllTypes(m)
	awaitCaughtUp(t, r, m)
	for _, end := range []func(){func() { master.stop() }, master.Kill} {
		end()
		master.start()
		master.waitReady()
		m = dial(t, master)
		m.do("APPEND", "after", "1")
		awaitCaughtUp(t, r, m)
		compareServers(t, r, m)
		if full, partial := m.info("stats", "sync_full"), m.info("stats", "sync_partial_ok"); full != "0" || partial != "1" {
			t.Errorf("%s full and %s partial synchronizations, want 0 and 1", full, partial)
		}
	}
}

// A master that restarts with less data than its promoted replica partially resyncs from its own former
// replication stream. The stream does not repeat SELECT, so the server must remember the selected
// database.
func TestRestartedMasterResyncsInSelectedDatabase(t *testing.T) {
	t.Parallel()
	old := startVedette(t, "--repl-diskless-sync-delay", "0")
	promoted := startVedette(t, "--replicaof", "127.0.0.1 "+strconv.Itoa(old.Port))
	o, p := dial(t, old), dial(t, promoted)
	awaitCaughtUp(t, p, o)
	o.do("SELECT", "5")
	o.do("INCR", "n")
	o.do("SAVE")
	o.do("INCR", "n")
	awaitCaughtUp(t, p, o)
	old.Kill()
	p.do("REPLICAOF", "NO", "ONE")

	old.Args = append(old.Args, "--startup-gate", "yes")
	old.restart()
	o = dial(t, old)
	equal(t, o.do("CONFIG", "SET", "appendonly", "yes").text, "OK")
	eventually(t, func() error {
		if o.info("persistence", "aof_rewrite_in_progress") != "0" {
			return errors.New("the AOF is not ready")
		}
		return nil
	})
	o.do("REPLICAOF", "127.0.0.1", strconv.Itoa(promoted.Port))
	awaitCaughtUp(t, o, p)
	equal(t, p.info("stats", "sync_full"), "0")
	want := p.do("DEBUG", "DIGEST").text
	equal(t, o.do("DEBUG", "DIGEST").text, want)

	old.stop()
	old.Args = append(old.Args, "--appendonly", "yes")
	old.restart()
	equal(t, dial(t, old).do("DEBUG", "DIGEST").text, want)
}

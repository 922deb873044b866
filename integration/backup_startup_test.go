package integration

import (
	"testing"
	"time"
)

// `backup run` waits for its deployment, in whichever order the processes start.
func TestBackupRunStartsFirst(t *testing.T) {
	t.Parallel()
	for _, order := range []string{"sentinel first", "server first", "no sentinel"} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			s := newSet(t, vedette)
			s.quorum = 1
			server, sentinel := s.data[0], s.addSentinel(vedette)
			sentinel.waitReady()
			b, starts := newBackupTool(t, "--sentinel", sentinel.Addr()), []*process{sentinel, server}
			switch order {
			case "server first":
				starts = []*process{server, sentinel}
			case "no sentinel":
				b = b.on("--server", server.Addr())
			}
			b.create() // a location that has backups is checked against the servers
			sentinel.stop()
			server.stop()

			stopped, run := b.start("run"), b.start("run")
			awaitOutput(stopped, "Waiting for the deployment")
			if status := stopped.stop(); status != 0 {
				t.Errorf("SIGTERM during the wait: exit status %d", status)
			}
			awaitOutput(run, "Waiting for the deployment")
			starts[0].restart()
			if order == "sentinel first" {
				awaitOutput(run, server.Addr()+": connection refused")
			}
			starts[1].restart()
			awaitOutput(run, "Recording the replication stream")
			b.awaitRestorable(time.Now())
		})
	}
}

// `backup run` does not wait if its own settings are wrong.
func TestBackupRunRefusesWrongSettings(t *testing.T) {
	t.Parallel()
	s := newSetWith(t, "requirepass secret\n", vedette)
	s.quorum, s.directives = 1, "sentinel auth-pass "+setName+" secret\n"
	server, sentinel := s.data[0], s.addSentinel(vedette)
	sentinel.waitReady()
	b := newBackupTool(t)
	b.fails("is a sentinel", "run", "--server", sentinel.Addr())
	b.fails("NOAUTH", "run", "--server", server.Addr())
	b.fails("NOAUTH.*--data-password-file", "run", "--sentinel", sentinel.Addr())
	b.fails(`do not monitor a master named "other"`, "run", "--sentinel", sentinel.Addr(), "--master", "other")
	b.fails("TLS", "run", "--sentinel", sentinel.Addr(), "--tls")
}

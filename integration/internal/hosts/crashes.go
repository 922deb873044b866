package hosts

import (
	"maps"
	"slices"
	"sync"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// Journals returns the messages of all boots of each host, including hosts that are off or partitioned.
func (f *Fleet) Journals() map[string]string {
	f.T.Helper()
	var mu sync.Mutex
	journals := map[string]string{}
	f.each(slices.Collect(maps.Keys(f.hosts)), func(h *host) error {
		out, err := run("docker", "run", "--rm", "--network", "none", "--volumes-from", h.container+":ro", f.image,
			"journalctl", "--directory", "/var/log/journal", "--output", "cat")
		mu.Lock()
		defer mu.Unlock()
		journals[h.name] = out
		return err
	})
	return journals
}

// checkNoCrashes fails the test if a process has crashed on a host. systemd restarts it within seconds.
func (f *Fleet) checkNoCrashes() {
	for name, journal := range f.Journals() {
		harness.CheckNoCrash(f.T, "a process on "+name, journal)
	}
}

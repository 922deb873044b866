package hosts

import (
	"os"
	"strings"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// The fleet's host size reaches the services through systemd's own configuration, which Vedette neither
// writes nor compares. It applies to proxies and sentinels. Servers keep scaling their I/O threads
// automatically, because io-threads would have to be in the files that vedette apply manages.

// writeSize writes the file that [Fleet.sizeMount] mounts.
func (f *Fleet) writeSize() {
	f.T.Helper()
	text := "[Manager]\nDefaultEnvironment=" + strings.Join(harness.HostSize(f.T).ProxyEnv(), " ") + "\n"
	f.Check(os.WriteFile(f.sizeFile(), []byte(text), 0o644))
}

func (f *Fleet) sizeFile() string { return f.Dir + "/.fleet/size.conf" }

// sizeMount returns the value of a host's --volume option.
func (f *Fleet) sizeMount() string { return f.sizeFile() + ":/etc/systemd/system.conf.d/size.conf:ro" }

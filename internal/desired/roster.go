package desired

import (
	"fmt"
	"slices"
	"strings"
)

// Roster is what `vedette apply` has installed for a replica set or cluster. Only the diagnosis reads it, so older
// sentinels may ignore it.
type Roster struct {
	Version      string    `json:"version,omitempty"`       // set if vedette.yaml names a binary or a package
	Cache        bool      `json:"cache,omitempty"`         // evictions and the loss of recent writes are intended
	SharesMemory bool      `json:"shares_memory,omitempty"` // its hosts run several data servers
	Processes    []Process `json:"processes,omitempty"`
}

// Process is an entry of a [Roster].
type Process struct {
	Role string `json:"role"` // server, sentinel, proxy or backup
	// Addr has the operator's name for the host. The port of a backup process is 0.
	Addr string `json:"addr"`
	// Hostname is what the host calls itself. It identifies a proxy, whose address the file need not know.
	Hostname string `json:"hostname,omitempty"`
	Unit     string `json:"unit"`
}

// Find returns the process with a role and, unless that is empty, an address.
func (r Roster) Find(role, addr string) (p Process, ok bool) {
	if i := slices.IndexFunc(r.Processes, func(p Process) bool { return p.Role == role && (addr == "" || p.Addr == addr) }); i >= 0 {
		return r.Processes[i], true
	}
	return p, false
}

// Equal reports whether r and other list the same.
func (r Roster) Equal(other Roster) bool {
	return r.Version == other.Version && r.Cache == other.Cache && r.SharesMemory == other.SharesMemory && slices.Equal(r.Processes, other.Processes)
}

// check keeps other services out of the commands that findings offer.
func (r Roster) check() error {
	for _, p := range r.Processes {
		if !strings.Contains(p.Addr, ":") || strings.HasPrefix(p.Addr, "-") || !strings.HasPrefix(p.Unit, "vedette-") {
			return fmt.Errorf("the roster has an invalid address or unit: %.80q, %.80q", p.Addr, p.Unit)
		}
	}
	return nil
}

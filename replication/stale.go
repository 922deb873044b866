package replication

import (
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// A server that may be stale gives nothing out. [Node.Stale] is the only place that decides this. Every
// path by which data or authority leaves a server asks it, and then refuses or waits.

// Path is a set of ways in which other processes come to rely on this server's dataset.
type Path uint8

const (
	Reads     Path = 1 << iota // replies that depend on the dataset
	Writes                     // acknowledgements to clients, and restores
	Slots                      // migrating, importing or giving up hash slots
	FullSyncs                  // snapshots for replicas
	Backups                    // snapshots and streams for consumers that are not replicas
	Acks                       // acknowledgements to the master
	Promotion                  // unless an operator forces it

	// Local is the empty set, for data that stays on this server.
	Local Path = 0
)

// Staleness is a reason why a server's dataset may lack acknowledged writes.
type Staleness uint8

const (
	NotStale      Staleness = iota
	NoTerm                  // a master in no-loss mode that the sentinels have not appointed
	GateClosed              // a restarted master whose role is not confirmed yet
	LacksReplicas           // a master in no-loss mode that may have been replaced; see [Node.Obstacle]
	Diverged                // a replica on which a replicated command failed
	Damaged                 // a server that has started without the data in its damaged files
)

// String describes the reason for use in an error message.
func (s Staleness) String() string {
	return [...]string{
		NotStale:      "this server is not stale",
		NoTerm:        "no sentinel has confirmed this server's role (no-loss mode)",
		GateClosed:    "this master has restarted, and its dataset has not been compared with its replicas yet",
		LacksReplicas: "this master has too few in-sync replicas to confirm its role (no-loss mode)",
		Diverged:      "this replica has diverged from its master, and must synchronize fully first",
		Damaged:       "this server's data files are damaged, and it must synchronize fully first",
	}[s]
}

// Stale returns the reason why this server must not use one of paths now, or NotStale.
//
// Reads stay open on replicas and behind the startup gate, where stale reads are documented. A master
// that lacks replicas serves full syncs, because it cannot recover otherwise.
func (n *Node) Stale(paths Path, now time.Time) Staleness {
	const fromMaster = Reads | Writes | Slots | FullSyncs | Backups
	closes := func(closed Path) bool { return paths&closed != 0 }
	switch {
	case n.Damaged() && paths != Local:
		return Damaged
	case !n.IsMaster():
		if closes(FullSyncs|Backups|Acks|Promotion) && n.stream.skipped {
			return Diverged
		}
	case closes(fromMaster) && n.noLoss.enabled && !n.Leads():
		return NoTerm
	case closes(fromMaster&^Reads) && n.Gated():
		return GateClosed
	case closes(fromMaster&^FullSyncs) && n.Obstacle(now) != "":
		return LacksReplicas
	}
	return NotStale
}

// Err returns the error reply of a stale server, or nil for NotStale.
func (s Staleness) Err() error {
	if s == NotStale {
		return nil
	}
	return resp.Errorf("MASTERDOWN Refused because %s", s)
}

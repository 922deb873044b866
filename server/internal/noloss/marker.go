package noloss

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/vedette-ha/vedette/internal/platform/host"
	"github.com/vedette-ha/vedette/replication"
)

// A server that restarts in no-loss mode must not serve clients until its role is confirmed. A marker
// file next to the RDB file records this. After a graceful shutdown the file also holds the copy ID,
// which identifies the saved data as a member of the in-sync set. The next start removes that ID first,
// because it becomes invalid once the data changes. With appendfsync always the file always holds the
// copy ID, since the AOF contains every acknowledged write.

// markerSuffix is appended to the RDB file name to form the marker file name.
const markerSuffix = ".no-loss"

const markerHeading = "Sentinels decide whether this server serves clients. NOLOSS OFF ends that.\n"

// replPosition is the replication ID and offset of a snapshot.
type replPosition struct {
	id     replication.ReplID
	offset replication.Offset
}

func (n *Mode) path() string { return n.cfg.RDBPath() + markerSuffix }

// WriteMarker writes the file that tells the next start that no-loss mode is on, unless it was already
// written at the current path.
func (n *Mode) WriteMarker() error {
	path := n.path()
	if n.markerPath == path {
		return nil
	}
	if err := n.marker.Write(path, n.markerText("")); err != nil {
		return err
	}
	n.markerPath, n.durable = path, replication.Possession{}
	return nil
}

// markerText returns the contents of the marker file, which end with lines.
func (n *Mode) markerText(lines string) []byte {
	if n.settings.wasDurable {
		lines = wasDurableLine + lines
	}
	return []byte(markerHeading + lines)
}

// ownerPrefix begins the marker file line that says which server the copy ID was issued to. Older
// versions do not write it.
const ownerPrefix = "owner "

// ownerLine returns that line. It identifies this server by host name, ports and directory, which survive
// a restart, a new IP address and a rescheduled pod. Device and inode numbers do not on every file system,
// and a disk snapshot shares them. An inherited ID has an owner that matches no server.
func (n *Mode) ownerLine(inherited bool) string {
	if inherited {
		return ownerPrefix + "other\n"
	}
	cfg := n.cfg
	dir, _ := filepath.Abs(cfg.Dir) // fails only if the working directory is gone
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %d %q", host.Name(), cfg.Port, cfg.TLSPort, dir))
	return fmt.Sprintf("%s%x\n", ownerPrefix, sum[:8])
}

// durableText returns the contents of the marker file of a running server.
func (n *Mode) durableText() []byte {
	return n.markerText(n.ownerLine(n.durable.Inherited) + durableLine(n.durable) + peersPrefix + n.durable.Peers)
}

func (n *Mode) removeMarker() {
	n.marker.Remove()
	n.markerPath, n.settings = "", durabilitySettings{}
}

// Restore recovers the no-loss state from the marker file at startup, after the dataset is loaded.
func (n *Mode) Restore() {
	text, err := os.ReadFile(n.path())
	if err != nil && !n.cfg.NoLoss {
		return
	}
	n.settings.wasDurable = strings.Contains(string(text), "\n"+wasDurableLine) || strings.Contains(string(text), "\ndurable ")
	var state replication.Possession
	durable := n.readDurable(string(text))
	if _, last, ok := strings.Cut(string(text), "\ncopy "); ok {
		var recorded replPosition
		_, err := fmt.Sscanf(last, "%s %d %s %d %t\n", &state.Copy, &state.Promised, &recorded.id, &recorded.offset, &state.Bound)
		if err != nil || recorded != n.loaded || durable.Copy == "" && n.WriteMarker() != nil {
			state.Copy = ""
		}
	}
	_, state.Peers, _ = strings.Cut(string(text), "\n"+peersPrefix)
	hasOwner := strings.Contains(string(text), "\n"+ownerPrefix)
	state.Inherited = hasOwner && !strings.Contains(string(text), "\n"+n.ownerLine(false))
	if durable.Copy != "" {
		durable.Peers, durable.Inherited = state.Peers, state.Inherited
		state, n.markerPath, n.durable = durable, n.path(), durable
		n.marker.Adopt(n.markerPath, text)
		if !hasOwner {
			n.marker.Put(n.markerPath, n.durableText())
			_ = n.marker.Flush() // a failure is logged and retried
		}
	}
	if state.Copy != "" && state.Inherited {
		n.log.Info().Msg("No-loss mode: the data directory was copied or moved from another host name, port or path. This server will take a new copy ID when it connects to a master")
	}
	if err := n.WriteMarker(); err != nil {
		n.log.Warn().Err(err).Msg("No-loss mode remains enabled, but its marker file could not be written")
	}
	n.repl.RestoreNoLoss(state, n.loop.Started.Add(n.loop.Mono()))
	n.Refresh()
}

// RecordCleanShutdown writes this server's ID in the in-sync set (its copy ID) and its replication
// position to the marker file after the final save. The next start checks them against the loaded data.
func (n *Mode) RecordCleanShutdown() {
	repl := n.repl
	if !repl.Keeping() {
		return
	}
	state, stream := repl.Possession(), repl.Stream()
	line := fmt.Sprintf("copy %s %d %s %d %t\n", state.Copy, state.Promised, stream.ID(), stream.Offset(), state.Bound)
	owner := n.ownerLine(state.Inherited || n.durable.Inherited)
	if err := n.marker.Write(n.path(), n.markerText(owner+line+durableLine(n.durable)+peersPrefix+state.Peers)); err != nil {
		n.log.Warn().Err(err).Msg("Failed to write the no-loss marker file: the next start cannot verify that the snapshot has every acknowledged write")
	}
}

// durableFormat is the marker file line that stays valid after a crash. It holds this server's ID in
// the in-sync set, the highest no-loss term seen, and whether a read lease that it granted may still be
// active.
const durableFormat = "durable %s %d %t\n"

// peersPrefix begins the last line of the marker file, which lists the addresses of this server's
// in-sync replicas when it was master.
const peersPrefix = "peers "

func durableLine(p replication.Possession) string {
	if p.Copy == "" {
		return ""
	}
	return fmt.Sprintf(durableFormat, p.Copy, p.Promised, p.Bound)
}

// readDurable parses the marker file's "durable" line, the no-loss state that stays valid after a
// crash. The line is ignored unless the dataset was loaded from the AOF.
func (n *Mode) readDurable(text string) (p replication.Possession) {
	i := strings.Index(text, "\ndurable ")
	if i < 0 || !n.loadedAOF {
		return p
	}
	if _, err := fmt.Sscanf(text[i+1:], durableFormat, &p.Copy, &p.Promised, &p.Bound); err != nil {
		return replication.Possession{}
	}
	return p
}

// updateDurable keeps the marker file's "durable" line, the no-loss state to restore after a crash, up
// to date. It runs before replies and ACKs are sent. It writes only when this server's ID in the
// in-sync set, the no-loss term or the configuration has changed.
func (n *Mode) updateDurable() {
	var state replication.Possession
	switch {
	case !n.repl.Config().Durable, n.aof.Lost():
	case n.aof.Complete() && !n.repl.Loads():
		state = n.repl.Possession()
	// Keep the recorded ID. Until the new AOF is complete, the old AOF remains on disk and no ACKs are
	// sent.
	case n.durable.Copy != "":
		state = n.repl.Possession()
		state.Copy, state.Inherited = n.durable.Copy, n.durable.Inherited
	}
	if state == n.durable || n.loop.Stopped {
		return
	}
	n.durable, n.settings.wasDurable = state, n.settings.wasDurable || state.Copy != ""
	if err := n.marker.WriteOrEmpty(n.markerPath, n.durableText()); err != nil {
		n.log.Warn().Err(err).Msg("No-loss mode: failed to write the marker file. Until a retry succeeds, this server will not count as in sync after a crash")
	}
}

// Loaded records the position of the data loaded at startup. fromAOF is set if it came from an AOF that records
// its lineage.
func (n *Mode) Loaded(id replication.ReplID, offset replication.Offset, fromAOF bool) {
	n.loaded, n.loadedAOF = replPosition{id, offset}, fromAOF
}

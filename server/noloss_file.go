package server

import (
	"fmt"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/replication"
)

// A server that restarts in no-loss mode must not serve clients until its role is confirmed. A marker
// file next to the RDB file records this. After a graceful shutdown the file also holds the copy ID,
// which identifies the saved data as a member of the in-sync set. The next start removes that ID first,
// because it becomes invalid once the data changes. With appendfsync always the file always holds the
// copy ID, since the AOF contains every acknowledged write.

// noLossSuffix is appended to the RDB file name to form the marker file name.
const noLossSuffix = ".no-loss"

const noLossText = "Sentinels decide whether this server serves clients. NOLOSS OFF ends that.\n"

// replPosition is the replication ID and offset of a snapshot.
type replPosition struct {
	id     replication.ReplID
	offset replication.Offset
}

func (n *noLoss) path() string { return n.srv.rdbPath() + noLossSuffix }

// writeMarker writes the file that tells the next start that no-loss mode is on, unless it was already
// written at the current path.
func (n *noLoss) writeMarker() error {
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
func (n *noLoss) markerText(lines string) []byte {
	if n.settings.wasDurable {
		lines = wasDurableLine + lines
	}
	return []byte(noLossText + lines)
}

func (n *noLoss) removeMarker() {
	n.marker.Remove()
	n.markerPath, n.settings = "", durabilitySettings{}
}

// restore recovers the no-loss state from the marker file at startup, after the dataset is loaded.
func (n *noLoss) restore() {
	text, err := os.ReadFile(n.path())
	if err != nil && !n.srv.cfg.NoLoss {
		return
	}
	n.settings.wasDurable = strings.Contains(string(text), "\n"+wasDurableLine) || strings.Contains(string(text), "\ndurable ")
	var state replication.Possession
	durable := n.readDurable(string(text))
	if _, last, ok := strings.Cut(string(text), "\ncopy "); ok {
		var recorded replPosition
		_, err := fmt.Sscanf(last, "%s %d %s %d %t\n", &state.Copy, &state.Promised, &recorded.id, &recorded.offset, &state.Bound)
		if err != nil || recorded != n.loaded || durable.Copy == "" && n.writeMarker() != nil {
			state.Copy = ""
		}
	}
	_, state.Peers, _ = strings.Cut(string(text), "\n"+peersPrefix)
	if durable.Copy != "" {
		durable.Peers = state.Peers
		state, n.markerPath, n.durable = durable, n.path(), durable
		n.marker.Adopt(n.markerPath, text)
	}
	if err := n.writeMarker(); err != nil {
		n.srv.log.Warn().Err(err).Msg("No-loss mode remains enabled, but its marker file could not be written")
	}
	n.srv.repl.RestoreNoLoss(state, n.srv.loop.Started.Add(n.srv.loop.Mono()))
	n.refresh()
}

// recordCleanShutdown writes this server's ID in the in-sync set (its copy ID) and its replication
// position to the marker file after the final save. The next start checks them against the loaded data.
func (n *noLoss) recordCleanShutdown() {
	repl := n.srv.repl
	if !repl.Keeping() {
		return
	}
	state, stream := repl.Possession(), repl.Stream()
	line := fmt.Sprintf("copy %s %d %s %d %t\n", state.Copy, state.Promised, stream.ID(), stream.Offset(), state.Bound)
	if err := n.marker.Write(n.path(), n.markerText(line+durableLine(n.durable)+peersPrefix+state.Peers)); err != nil {
		n.srv.log.Warn().Err(err).Msg("Failed to write the no-loss marker file: the next start cannot verify that the snapshot has every acknowledged write")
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
func (n *noLoss) readDurable(text string) (p replication.Possession) {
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
func (n *noLoss) updateDurable() {
	s := n.srv
	var state replication.Possession
	switch {
	case !s.repl.Config().Durable, s.aof.Lost():
	case s.aof.Complete() && !s.repl.Loads():
		state = s.repl.Possession()
	// Keep the recorded ID. Until the new AOF is complete, the old AOF remains on disk and no ACKs are
	// sent.
	case n.durable.Copy != "":
		state = s.repl.Possession()
		state.Copy = n.durable.Copy
	}
	if state == n.durable || s.loop.Stopped {
		return
	}
	n.durable, n.settings.wasDurable = state, n.settings.wasDurable || state.Copy != ""
	if err := n.marker.WriteOrEmpty(n.markerPath, n.markerText(durableLine(state)+peersPrefix+state.Peers)); err != nil {
		s.log.Warn().Err(err).Msg("No-loss mode: failed to write the marker file. Until a retry succeeds, this server will not count as in sync after a crash")
	}
}

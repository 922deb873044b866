package server

import (
	"fmt"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/config"
)

// A marker file next to the RDB file remembers that sentinels monitor this server, so that the guard is
// on after a restart. A graceful shutdown adds a line from which the next start learns whether it has
// loaded everything, or an operator has replaced the files.
//
// The file is not flushed to disk. Without the line a stop counts as a crash, and without the file the
// replicas' guards still protect the data.

const (
	markerSuffix = ".monitored"
	markerText   = "Sentinels monitor this server: after a start it waits for them. REPLICAOF GUARD OFF ends that.\n"
	// stopFormat: run ID, lineage, stamp of the RDB file, and whether the AOF held the dataset.
	stopFormat = "stopped %s %s %s %t\n"
)

// marker is the state of that file, and what it said at the start.
type marker struct {
	found     bool   // the server was monitored before this start
	path      string // where this process has written it; "": nowhere
	lastRunID string // of the process that stopped gracefully; "": none did
	lastStop  lineage.Stop
	stopLine  string
}

// readMarker is called before the dataset is loaded.
func (s *Server) readMarker() {
	text, err := os.ReadFile(s.rdbPath() + markerSuffix)
	_, s.marker.stopLine, _ = strings.Cut(string(text), "\n")
	s.marker.found = !s.cfg.ClusterEnabled && (err == nil || s.cfg.StartupGate == config.GateYes)
	if s.marker.lastStop = lineage.StopUnknown; err == nil {
		s.marker.lastStop = lineage.StopCrashed // unless resumeMonitored finds a stop line
	}
}

// resumeMonitored turns the guard on again when the dataset is loaded, and consumes the stop line.
func (s *Server) resumeMonitored() {
	m := &s.marker
	if !m.found {
		return
	}
	s.repl.Monitor()
	s.updateMarker()
	var runID, dataset, stamp string
	var hadAOF bool
	if _, err := fmt.Sscanf(m.stopLine, stopFormat, &runID, &dataset, &stamp, &hadAOF); err != nil {
		return
	}
	m.lastRunID = runID
	switch {
	case s.repl.Dataset().Contains(lineage.Parse(dataset)):
		m.lastStop = lineage.StopClean
	case hadAOF && s.cfg.AppendOnly, stamp != fileStamp(s.rdbPath()):
		m.lastStop = lineage.StopReplaced
	default:
		m.lastStop = lineage.StopUnsaved
	}
}

// fileStamp returns a word that changes when the file is replaced.
func fileStamp(path string) string {
	st, err := os.Stat(path)
	if err != nil {
		return "none"
	}
	return fmt.Sprintf("%d-%d", st.Size(), st.ModTime().UnixNano())
}

// updateMarker creates, moves or removes the file when the guard, dir or dbfilename has changed.
func (s *Server) updateMarker() {
	path := ""
	if s.repl.Monitored() {
		path = s.rdbPath() + markerSuffix
	}
	if path == s.marker.path {
		return
	}
	if s.marker.path != "" {
		_ = os.Remove(s.marker.path) // if it stays, the next start waits for startup-gate-timeout
	}
	if s.marker.path = path; path != "" {
		s.writeMarker("")
	}
}

func (s *Server) writeMarker(stopLine string) {
	if err := os.WriteFile(s.marker.path, []byte(markerText+stopLine), 0o644); err != nil {
		s.log.Warn().Err(err).Msg("A restart may not remember that sentinels monitor this server: make dir writable, or set startup-gate yes")
	}
}

// noteGracefulStop tells the next start and the sentinels that this process did not crash. The sentinels
// hear it directly because a restore may replace the marker file, too.
func (s *Server) noteGracefulStop() {
	if s.marker.path == "" || s.loading != nil {
		return
	}
	s.writeMarker(fmt.Sprintf(stopFormat, s.runID, s.repl.Dataset(), fileStamp(s.rdbPath()), s.cfg.AppendOnly))
	s.publish([]byte(frontend.HelloChannel), []byte(lineage.NoteStopped+s.runID))
}

// appendLineageInfo appends the lines of INFO replication from which sentinels judge our dataset.
func (s *Server) appendLineageInfo(b []byte) []byte {
	b = info.Append(b, lineage.InfoField, s.repl.Stream().Dataset().String())
	b = info.Append(b, "vedette_has_data", bit.Of(!s.isEmpty()))
	if n := s.indexes.Building(); n > 0 {
		b = info.Append(b, "vedette_indexes_building", n)
	}
	if why := s.unready(); why != "" {
		b = info.Append(b, "vedette_not_ready", why)
	}
	if s.shutdown != nil && s.shutdown.handover != nil {
		b = info.Append(b, "vedette_handover", 1)
	}
	if s.cfg.ClusterEnabled {
		return s.repl.AppendWaitingReplicas(b)
	}
	b = info.Append(s.repl.AppendGuardInfo(b), "vedette_last_stop", string(s.marker.lastStop))
	if s.marker.lastRunID != "" {
		b = info.Append(b, "vedette_last_run_id", s.marker.lastRunID)
	}
	return b
}

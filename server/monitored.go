package server

import (
	"fmt"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
)

// A marker file next to the RDB file records that sentinels monitor this server, so that the replica
// guard is enabled after a restart. A graceful shutdown adds a stop line, which tells the next start
// whether it loaded all the data or an operator replaced the files.
//
// The file is not fsynced. If the line is lost, the shutdown counts as a crash. If the file is lost,
// the guards on the replicas still protect the data.

const (
	markerSuffix = ".monitored"
	markerText   = "Sentinels monitor this server: at startup it waits for them to confirm its role. REPLICAOF GUARD OFF disables this.\n"
	// stopFormat is the line that a graceful shutdown adds to the marker file: run ID, lineage
	// (replication history), fileStamp of the RDB file, and whether the AOF held the dataset.
	stopFormat = "stopped %s %s %s %t\n"
)

// marker holds the location and startup contents of the marker file, which records that sentinels
// monitor this server.
type marker struct {
	found     bool // the server was monitored before this start
	file      *durable.File
	lastRunID string // run ID of the previous process if it stopped gracefully, or ""
	lastStop  lineage.Stop
	stopLine  string
}

// readMarker reads the marker file, which records that sentinels monitored this server. It is called
// before the dataset is loaded.
func (s *Server) readMarker() {
	text, err := os.ReadFile(s.rdbPath() + markerSuffix)
	_, s.marker.stopLine, _ = strings.Cut(string(text), "\n")
	s.marker.found = err == nil || !s.cfg.ClusterEnabled && s.cfg.StartupGate == config.GateYes
	if s.marker.lastStop = lineage.StopUnknown; err == nil {
		// Assume a crash, unless resumeMonitored finds the record of a graceful shutdown.
		s.marker.lastStop = lineage.StopCrashed
	}
}

// resumeMonitored runs after loading. It re-enables the replica guard (the refusal to sync from an
// unconfirmed master with older data), and classifies the previous shutdown from the marker file.
func (s *Server) resumeMonitored() {
	m := &s.marker
	if !m.found {
		return
	}
	if s.cluster == nil { // a cluster node has its own gate and guard; see node.Node.CloseGate
		s.repl.Monitor()
	}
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
		s.proxies.Clear() // proxy sessions must not resume on a restored backup
	default:
		m.lastStop = lineage.StopUnsaved
	}
}

// fileStamp returns a fingerprint made of the file's size and modification time.
func fileStamp(path string) string {
	st, err := os.Stat(path)
	if err != nil {
		return "none"
	}
	return fmt.Sprintf("%d-%d", st.Size(), st.ModTime().UnixNano())
}

// updateMarker creates, moves or removes the file that marks this server as monitored by sentinels,
// after a change of the replica guard, dir or dbfilename.
func (s *Server) updateMarker() {
	if !s.repl.Monitored() && (s.cluster == nil || !s.cluster.Supervised()) {
		s.marker.file.Remove()
	} else if path := s.rdbPath() + markerSuffix; path != s.marker.file.Path() {
		s.writeMarker(path, "")
	}
}

func (s *Server) writeMarker(path, stopLine string) {
	if err := s.marker.file.Write(path, []byte(markerText+stopLine)); err != nil {
		s.log.Warn().Err(err).Msg("Failed to write the marker file that enables the startup gate after a restart: make dir writable, or set startup-gate yes")
	}
}

// recordGracefulStop records a graceful shutdown in the marker file. It also notifies the sentinels
// directly, because restoring a backup may overwrite that file.
func (s *Server) recordGracefulStop() {
	if s.marker.file.Path() == "" || s.hasPartialData() {
		return
	}
	s.writeMarker(s.marker.file.Path(), fmt.Sprintf(stopFormat, s.runID, s.repl.Dataset(), fileStamp(s.rdbPath()), s.cfg.AppendOnly))
	s.pubsub.Publish([]byte(frontend.HelloChannel), []byte(lineage.NoteStopped+s.runID))
}

// appendLineageInfo appends the INFO replication fields that sentinels use to assess this server's
// dataset.
func (s *Server) appendLineageInfo(b []byte) []byte {
	b = info.Append(b, lineage.InfoField, s.repl.Stream().Dataset().String())
	b = info.Append(b, "vedette_has_data", bit.Of(!s.isEmpty()))
	if n := s.indexes.Building(); n > 0 {
		b = info.Append(b, "vedette_indexes_building", n)
	}
	if err := s.refusal(admission.Readiness); err != nil {
		b = info.Append(b, "vedette_not_ready", err.Error())
	}
	if s.shutdown != nil && s.shutdown.handover != nil {
		b = info.Append(b, "vedette_handover", 1)
	}
	if s.cfg.ClusterEnabled {
		b = s.repl.AppendWaitingReplicas(b)
	} else {
		b = s.repl.AppendGuardInfo(b)
	}
	// Without this field, sentinels would take a crash during SENTINEL PAUSE for a restore.
	b = info.Append(b, "vedette_last_stop", string(s.marker.lastStop))
	if s.marker.lastRunID != "" {
		b = info.Append(b, info.LastRunField, s.marker.lastRunID)
	}
	return b
}

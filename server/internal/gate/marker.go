package gate

import (
	"fmt"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/server/config"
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

// StartsMonitored reports whether a server that starts with c expects sentinels to confirm its role.
func StartsMonitored(c *config.Config) bool {
	_, err := os.ReadFile(c.RDBPath() + markerSuffix)
	return err == nil || !c.ClusterEnabled && c.StartupGate == config.GateYes
}

// ReadMarker reads the marker file, which records that sentinels monitored this server. It is called
// before the dataset is loaded.
func (g *Gate) ReadMarker() {
	text, err := os.ReadFile(g.cfg.RDBPath() + markerSuffix)
	_, g.marker.stopLine, _ = strings.Cut(string(text), "\n")
	g.marker.found = StartsMonitored(g.cfg)
	if g.marker.lastStop = lineage.StopUnknown; err == nil {
		// Assume a crash, unless Resume finds the record of a graceful shutdown.
		g.marker.lastStop = lineage.StopCrashed
	}
}

// Resume runs after loading. It re-enables the replica guard (the refusal to sync from an
// unconfirmed master with older data), and classifies the previous shutdown from the marker file.
func (g *Gate) Resume() {
	m := &g.marker
	if !m.found {
		return
	}
	if g.cluster == nil { // a cluster node has its own gate and guard; see node.Node.CloseGate
		g.repl.Monitor()
	}
	g.UpdateMarker()
	var runID, dataset, stamp string
	var hadAOF bool
	if _, err := fmt.Sscanf(m.stopLine, stopFormat, &runID, &dataset, &stamp, &hadAOF); err != nil {
		return
	}
	m.lastRunID = runID
	switch {
	case g.repl.Dataset().Contains(lineage.Parse(dataset)):
		m.lastStop = lineage.StopClean
	case hadAOF && g.cfg.AppendOnly, stamp != fileStamp(g.cfg.RDBPath()):
		m.lastStop = lineage.StopReplaced
	default:
		m.lastStop = lineage.StopUnsaved
	}
}

// Supervised reports whether sentinels supervise this server now.
func (g *Gate) Supervised() bool {
	return g.repl.Monitored() || (g.cluster != nil && g.cluster.Supervised())
}

// WasSupervised reports, after ReadMarker, whether they did before this start, or the configuration expects them to.
func (g *Gate) WasSupervised() bool { return g.marker.found }

// StoppedWith returns, after ReadMarker, the dataset at the last graceful shutdown, and whether the RDB file is
// unchanged since. After a crash, the dataset is unknown.
func (g *Gate) StoppedWith() (d lineage.Dataset, sameFile bool) {
	var runID, dataset, stamp string
	var hadAOF bool
	if _, err := fmt.Sscanf(g.marker.stopLine, stopFormat, &runID, &dataset, &stamp, &hadAOF); err != nil {
		return d, false
	}
	return lineage.Parse(dataset), stamp == fileStamp(g.cfg.RDBPath())
}

// fileStamp returns a fingerprint made of the file's size and modification time.
func fileStamp(path string) string {
	st, err := os.Stat(path)
	if err != nil {
		return "none"
	}
	return fmt.Sprintf("%d-%d", st.Size(), st.ModTime().UnixNano())
}

// UpdateMarker creates, moves or removes the file that marks this server as monitored by sentinels,
// after a change of the replica guard, dir or dbfilename.
func (g *Gate) UpdateMarker() {
	if !g.Supervised() {
		g.marker.file.Remove()
	} else if path := g.cfg.RDBPath() + markerSuffix; path != g.marker.file.Path() {
		g.writeMarker(path, "")
	}
}

func (g *Gate) writeMarker(path, stopLine string) {
	if err := g.marker.file.Write(path, []byte(markerText+stopLine)); err != nil {
		g.log.Warn().Err(err).Msg("Failed to write the marker file that enables the startup gate after a restart: make dir writable, or set startup-gate yes")
	}
}

// RecordStop records a graceful shutdown, and reports whether there is a marker file for that.
func (g *Gate) RecordStop(runID string) bool {
	path := g.marker.file.Path()
	if path != "" {
		g.writeMarker(path, fmt.Sprintf(stopFormat, runID, g.repl.Dataset(), fileStamp(g.cfg.RDBPath()), g.cfg.AppendOnly))
	}
	return path != ""
}

// LastStop returns, after Resume, how the previous process ended.
func (g *Gate) LastStop() lineage.Stop { return g.marker.lastStop }

// AppendInfo appends that to INFO replication. Without it, sentinels would take a crash during SENTINEL PAUSE for
// a restore.
func (g *Gate) AppendInfo(b []byte) []byte {
	b = info.Append(b, "vedette_last_stop", string(g.marker.lastStop))
	if g.marker.lastRunID != "" {
		b = info.Append(b, info.LastRunField, g.marker.lastRunID)
	}
	return b
}

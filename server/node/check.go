package node

import (
	"cmp"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/config"
)

// CheckStart returns an error if [Node.Open] or [Node.Listen] would fail with c. It neither locks nor writes
// nodes.conf.
func CheckStart(c *config.Config) error {
	if !c.ClusterEnabled {
		return nil
	}
	n, path := &Node{cfg: c}, nodesPath(c)
	if _, err := n.clusterConfig(); err != nil {
		return err
	}
	if bus := n.busPort(); bus == c.Port || bus == c.TLSPort {
		return fmt.Errorf("the cluster bus cannot use port %d; set another cluster-port", bus)
	}
	if text, _ := fscheck.ReadStart(path, conf.MaxFileBytes); len(text) > 0 {
		if _, err := CheckFile(text); err != nil {
			return &fs.PathError{Op: "parse", Path: path, Err: err}
		}
	}
	return cmp.Or(fscheck.Creatable("write to", path), n.busAddrs().Check())
}

// CheckFile validates the contents of a nodes.conf. On error it also returns the line number, or 0 if
// no single line is at fault.
func CheckFile(text []byte) (line int, err error) {
	if _, err = parseFile(text); err != nil {
		_, _ = fmt.Sscanf(err.Error(), "line %d:", &line)
	}
	return line, err
}

// CanResync reports whether nodes.conf would start a node as a replica, or as a master behind the startup gate.
func CanResync(c *config.Config) bool {
	if !c.ClusterEnabled {
		return false
	}
	text, _ := fscheck.ReadStart(nodesPath(c), conf.MaxFileBytes)
	state, err := parseFile(text)
	if err != nil {
		return false
	}
	me := state.Myself()
	return me.Master != nil && me.Master.IP != "" || c.StartupGate != config.GateNo && me.SlotCount() > 0 && len(state.Replicas(me)) > 0
}

// parseFile parses a nodes.conf for inspection.
func parseFile(text []byte) (*cluster.State, error) {
	opt := cluster.Options{NewID: newID, Offset: func() int64 { return 0 },
		Silence: func() time.Duration { return 0 }}
	return cluster.Load(toUTF8(text), cluster.Config{}, opt, time.Now())
}

// toUTF8 normalizes the encoding of a nodes.conf, which may have been saved by a Windows editor.
func toUTF8(text []byte) []byte { return []byte(conf.UTF8(text)) }

// IsFile reports whether text looks like a nodes.conf, even a corrupt one.
func IsFile(text []byte) bool {
	s := string(toUTF8(text))
	return strings.Contains(s, "\nvars currentEpoch ") || strings.Contains(s, " myself,")
}

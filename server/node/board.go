package node

import (
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// View is a snapshot of this node's view of the cluster. It is captured on the event loop and parsed on
// another goroutine.
type View struct {
	diagnosis.Cluster
	text string // CLUSTER NODES output
	port int
}

// View captures the current cluster view. It must be called on the event loop.
func (n *Node) View() *View {
	v := &View{text: strings.Join(n.Lines(n.Nodes(), false), "\n"), port: n.cfg.Port}
	if n.cfg.Port == 0 {
		v.port = n.cfg.TLSPort
	}
	v.At, v.Up = time.UnixMilli(n.loop.TurnWall), n.Up()
	return v
}

// Read parses the captured output into Nodes and Via. host is the fallback address for a node without
// peers, which does not know its own IP address.
func (v *View) Read(host string) {
	v.Via = net.JoinHostPort(host, strconv.Itoa(v.port))
	v.Nodes = diagnosis.ParseNodes(v.text, v.Via)
	for _, n := range v.Nodes {
		if n.Is("myself") {
			v.Via = n.Addr
		}
	}
}

package node

import (
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// View is how this node sees its cluster. The loop takes it, others read the text.
type View struct {
	diagnosis.Cluster
	text string // of CLUSTER NODES
	port int
}

// View takes it.
func (n *Node) View() *View {
	v := &View{text: strings.Join(n.Lines(n.Nodes(), false), "\n"), port: n.cfg.Port}
	if n.cfg.Port == 0 {
		v.port = n.cfg.TLSPort
	}
	v.At, v.Up = time.UnixMilli(n.loop.TurnWall), n.Up()
	return v
}

// Read completes the view. A node that has met nobody does not know its own address: it is at host.
func (v *View) Read(host string) {
	v.Via = net.JoinHostPort(host, strconv.Itoa(v.port))
	v.Nodes = diagnosis.ReadNodes(v.text, v.Via)
	for _, n := range v.Nodes {
		if n.Is("myself") {
			v.Via = n.Addr
		}
	}
}

package failover

// Node identifies the remote end of a link. It can be used as a map key.
//
// A data node is identified by master name and address, regardless of role, so its links survive a
// promotion. A sentinel is identified by ID: one link serves all masters, and the address may change.
type Node struct {
	Master   string // master name of a data node's replica set
	Addr     Addr   // data node address; zero for a sentinel
	Sentinel string // sentinel ID; empty for a data node
}

// IsSentinel reports whether n is another sentinel.
func (n Node) IsSentinel() bool { return n.Sentinel != "" }

func (n Node) String() string {
	if n.IsSentinel() {
		return "sentinel " + n.Sentinel
	}
	return n.Master + " " + n.Addr.String()
}

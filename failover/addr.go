package failover

// Node names what a link goes to. It is comparable: use it as a map key.
//
// A data node is named by the master's name and its own address, whatever its role
// is at the moment: the links of a promoted replica stay. A sentinel is named by its
// id; one link serves all masters, and its address may change.
type Node struct {
	Master   string // name of the master whose set a data node belongs to
	Addr     Addr   // of a data node; zero for a sentinel
	Sentinel string // id of a sentinel; empty for a data node
}

// IsSentinel reports whether n is another sentinel.
func (n Node) IsSentinel() bool { return n.Sentinel != "" }

func (n Node) String() string {
	if n.IsSentinel() {
		return "sentinel " + n.Sentinel
	}
	return n.Master + " " + n.Addr.String()
}

// Package discovery finds a master through its sentinels. The proxy and all tools use it.
//
// Neither an address nor a master name identifies a deployment: addresses are reused, and most masters
// are called mymaster. Config epochs are comparable only within a deployment. So the sentinels' replies
// are first grouped by deployment, the group with the most configured addresses is trusted, and only then
// does the highest epoch win. Grouping needs only standard commands, so it works with Redis Sentinel.
//
// [Choose] and [Tracker] decide, and do no I/O. [Finder] queries the sentinels for callers that do not
// poll them continuously.
package discovery

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// maxSentinels limits how many sentinels are learned from other sentinels.
	maxSentinels = 32
	// maxReplicas limits the replicas that are read from one reply.
	maxReplicas = 256
)

// Config is a master's address (host:port) together with its config epoch.
type Config struct {
	Addr  string
	Epoch uint64
}

// Peer is a sentinel or a data server that a sentinel lists.
type Peer struct{ Addr, ID string }

// Report is what one sentinel knows about a master.
type Report struct {
	Sentinel string // host:port that replied
	ID       string // empty before Redis 6.2, or without permission
	Master   Config
	Replicas []string
	Servers  []Peer // the master and the replicas, with their run IDs
	// AllReplicas is set if Replicas is complete. An ACL or replica-announced may hide replicas.
	AllReplicas bool
	Peers       []Peer
	// PeersDenied is set if the user may not list the peers.
	PeersDenied bool
	// Fields is the reply to SENTINEL MASTER. It is an error if the user lacks permission.
	Fields resp.Value
}

// ErrUnknownMaster means that a sentinel does not monitor a master of the requested name. It is the reply
// of SENTINEL MASTER in that case.
var ErrUnknownMaster = resp.NewError("ERR No such master with that name")

// Commands returns the commands whose replies [Parse] takes. Only GET-MASTER-ADDR-BY-NAME must succeed.
func Commands(name string) [][]any {
	// Read the config epoch first and the master's address separately, so that a new epoch is never
	// paired with the old address. During a failover, Redis Sentinel's reply to SENTINEL MASTER
	// contains such a pair.
	return [][]any{
		{"SENTINEL", "MASTER", name},
		{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", name},
		{"SENTINEL", "SENTINELS", name},
		{"SENTINEL", "REPLICAS", name},
		{"SENTINEL", "MYID"},
	}
}

// Parse builds a report from a sentinel's replies to [Commands].
func Parse(sentinel string, replies []resp.Value) (Report, error) {
	master, addr, peers, replicas, id := replies[0], replies[1], replies[2], replies[3], replies[4]
	if err := addr.Err(); err != nil {
		return Report{}, err
	}
	if len(addr.Array) != 2 {
		return Report{}, ErrUnknownMaster
	}
	r := NewReport(sentinel, master, peers, replicas)
	r.Master.Addr = net.JoinHostPort(addr.Array[0].Text(), addr.Array[1].Text())
	if id.Err() == nil {
		r.ID = id.Text()
	}
	return r, nil
}

// NewReport builds a report from an entry of SENTINEL MASTERS, and the replies to SENTINEL SENTINELS and
// SENTINEL REPLICAS.
func NewReport(sentinel string, master, peers, replicas resp.Value) Report {
	r := Report{Sentinel: sentinel, Fields: master, Master: Config{Addr: address(master)}, PeersDenied: peers.Err() != nil}
	r.Master.Epoch, _ = strconv.ParseUint(r.Field("config-epoch"), 10, 64) // 0 if unknown
	for _, v := range peers.Array[:min(len(peers.Array), maxSentinels)] {
		if p := (Peer{address(v), field(v, "runid")}); p != (Peer{}) {
			r.Peers = append(r.Peers, p)
		}
	}
	r.Servers = []Peer{{address(master), field(master, "runid")}}
	for _, v := range replicas.Array[:min(len(replicas.Array), maxReplicas)] {
		if addr := address(v); addr != "" {
			r.Replicas, r.Servers = append(r.Replicas, addr), append(r.Servers, Peer{addr, field(v, "runid")})
		}
	}
	r.AllReplicas = len(r.Replicas) > 0 && strconv.Itoa(len(r.Replicas)) == r.Field("num-slaves")
	return r
}

// Field returns a field of SENTINEL MASTER, or "".
func (r *Report) Field(name string) string { return field(r.Fields, name) }

func field(v resp.Value, name string) string {
	value, _ := v.Lookup(name)
	return value.Text()
}

// address returns the host:port of an instance, or "" if the sentinel does not know it.
func address(v resp.Value) string {
	if host, port := field(v, "ip"), field(v, "port"); host != "" && port != "0" {
		return net.JoinHostPort(host, port)
	}
	return ""
}

// key identifies a sentinel that may be known under several addresses.
func (r *Report) key() string { return cmp.Or(r.ID, r.Sentinel) }

// sameDeployment reports whether two reports describe the same replica set. Across a failover, each
// side has the other's master as a replica. One direction is not enough: a deployment keeps listing an
// address that another one has taken over.
func sameDeployment(a, b *Report) bool { return a.recognizes(b) && b.recognizes(a) }

// recognizes reports whether o's master is a server of r's replica set. The list of peers is weaker
// evidence, because Redis Sentinel adds any sentinel that reaches its port. Without either list, there
// is no evidence against o.
func (r *Report) recognizes(o *Report) bool {
	addr := o.Master.Addr
	return addr == r.Master.Addr || addr == address(r.Fields) || slices.Contains(r.Replicas, addr) || !r.AllReplicas && (r.PeersDenied || r.lists(o) || r.hasSamePeers(o))
}

// hasSamePeers reports whether r and o are one sentinel, or have a peer in common. It needs neither
// SENTINEL MYID nor the addresses that the sentinels announce.
func (r *Report) hasSamePeers(o *Report) bool {
	if len(r.Peers)+len(o.Peers) == 0 || r.ID != "" && r.ID == o.ID {
		return r.key() == o.key()
	}
	return slices.ContainsFunc(r.Peers, func(p Peer) bool { return p.ID != "" && slices.Contains(o.Peers, p) })
}

// lists reports whether r has o's sentinel as a peer.
func (r *Report) lists(o *Report) bool {
	return slices.ContainsFunc(r.Peers, func(p Peer) bool {
		if p.ID != "" && o.ID != "" {
			return p.ID == o.ID
		}
		return p.Addr == o.Sentinel
	})
}

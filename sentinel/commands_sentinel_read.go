package sentinel

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

var errNoSuchMaster = resp.NewError("ERR No such master with that name")

// withMaster runs f on the event loop with the named master, or returns errNoSuchMaster.
func (s *Sentinel) withMaster(ctx context.Context, name string, f func(lp *loop, m *failover.Master)) error {
	exists := false
	err := s.do(ctx, func(lp *loop) {
		if m := lp.m.Agreed().Master(name); m != nil {
			exists = true
			f(lp, m)
		}
	})
	if err == nil && !exists {
		err = errNoSuchMaster
	}
	return err
}

// ROLE
func cmdRole(ctx context.Context, c *session, _ [][]byte) error {
	var names []string
	if err := c.s.doForClient(ctx, func(lp *loop) { names = lp.m.Names() }); err != nil {
		return err
	}
	c.w.Array(2)
	c.w.BulkString("sentinel")
	c.w.Array(len(names))
	for _, n := range names {
		c.w.BulkString(n)
	}
	return nil
}

func sentinelMyID(_ context.Context, c *session, _ [][]byte) error {
	c.w.BulkString(c.s.id)
	return nil
}

// SENTINEL MASTERS
func sentinelMasters(ctx context.Context, c *session, _ [][]byte) error {
	var maps []fields
	if err := c.s.doForClient(ctx, func(lp *loop) {
		for _, name := range lp.m.Names() {
			maps = append(maps, lp.masterFields(name))
		}
	}); err != nil {
		return err
	}
	writeMaps(&c.w, maps)
	return nil
}

// SENTINEL MASTER name
func sentinelMaster(ctx context.Context, c *session, args [][]byte) error {
	var f fields
	err := c.withMaster(ctx, args[2], func(lp *loop, m *failover.Master) { f = lp.masterFields(m.Name) })
	if err == nil {
		f.write(&c.w)
	}
	return err
}

func (lp *loop) masterFields(name string) fields {
	v, _ := lp.m.Master(time.Now(), name)
	v.Pending = lp.pending(v.Node)
	return masterFields(v)
}

// pending returns the field link-pending-commands of a node.
func (lp *loop) pending(node failover.Node) int {
	if n := lp.links[node]; n != nil {
		return n.command.Pending()
	}
	return 0
}

// SENTINEL REPLICAS name. Replicas with replica-announced no are omitted.
func sentinelReplicas(ctx context.Context, c *session, args [][]byte) error {
	var maps []fields
	err := c.withMaster(ctx, args[2], func(lp *loop, m *failover.Master) { maps = lp.replicaMaps(m.Name) })
	if err == nil {
		writeMaps(&c.w, maps)
	}
	return err
}

func (lp *loop) replicaMaps(name string) (maps []fields) {
	for _, v := range lp.m.Replicas(time.Now(), name) {
		if v.ReplicaAnnounced {
			v.Pending = lp.pending(v.Node)
			maps = append(maps, replicaFields(v))
		}
	}
	return maps
}

// SENTINEL SENTINELS name
func sentinelSentinels(ctx context.Context, c *session, args [][]byte) error {
	var maps []fields
	err := c.withMaster(ctx, args[2], func(lp *loop, m *failover.Master) { maps = lp.sentinelMaps(m.Name) })
	if err == nil {
		writeMaps(&c.w, maps)
	}
	return err
}

func (lp *loop) sentinelMaps(name string) (maps []fields) {
	for _, v := range lp.m.Sentinels(time.Now(), name) {
		v.Pending = lp.pending(v.Node)
		maps = append(maps, sentinelFields(v))
	}
	return maps
}

func writeMaps(w *resp.Writer, maps []fields) {
	w.Array(len(maps))
	for _, f := range maps {
		f.write(w)
	}
}

// errStale is the reply to GET-MASTER-ADDR-BY-NAME when strict-discovery is on and there is no Raft
// quorum.
var errStale = resp.NewError("NOQUORUM This sentinel cannot reach a majority of sentinels, so its master address may be stale (strict-discovery yes)")

// hidesMasters reports whether the reply to GET-MASTER-ADDR-BY-NAME is errStale.
func (s *Sentinel) hidesMasters() bool {
	return s.settings().StrictDiscovery && s.quorum.Status().Health() == quorum.HealthNoQuorum
}

// SENTINEL GET-MASTER-ADDR-BY-NAME name
func sentinelGetMasterAddr(ctx context.Context, c *session, args [][]byte) error {
	if c.s.hidesMasters() {
		return errStale
	}
	var addr failover.Addr
	err := c.withMaster(ctx, args[2], func(lp *loop, m *failover.Master) { addr = lp.m.Shown(m.Addr) })
	if err == errNoSuchMaster {
		c.w.NullArray()
		return nil
	}
	if err != nil {
		return err
	}
	writeAddr(&c.w, addr)
	return nil
}

func writeAddr(w *resp.Writer, addr failover.Addr) {
	w.Array(2)
	w.BulkString(addr.Host)
	w.BulkString(strconv.Itoa(addr.Port))
}

// SENTINEL IS-MASTER-DOWN-BY-ADDR ip port current-epoch runid. It reports the down state. A runid other
// than * also requests a vote; see failover/votes.go.
func sentinelIsMasterDown(ctx context.Context, c *session, args [][]byte) error {
	port, ok := resp.ParseInt(args[3])
	epoch, ok2 := resp.ParseInt(args[4])
	if !ok || !ok2 {
		return resp.ErrNotInteger
	}
	addr, candidate := failover.Addr{Host: string(args[2]), Port: int(port)}, string(args[5])
	down := false
	err := c.s.do(ctx, func(lp *loop) { down = lp.m.MasterDown(addr) })
	var vote failover.Vote
	if err == nil && candidate != "*" && epoch > 0 {
		vote, err = c.s.vote(ctx, failover.VoteRequest{Addr: addr, Epoch: uint64(epoch), Candidate: candidate})
	}
	if err != nil {
		return err
	}
	noVote := "*"
	if candidate == failover.RaftCandidate {
		noVote = "?" // * comes from older versions, which never vote and so support every claim
	}
	c.w.Array(3)
	c.w.Int(int64(bit.Of(down)))
	c.w.BulkString(cmp.Or(vote.Candidate, noVote))
	c.w.Int(int64(vote.Epoch))
	return nil
}

// SENTINEL CKQUORUM name. It checks whether a failover could succeed if the master failed now.
func sentinelCkquorum(ctx context.Context, c *session, args [][]byte) error {
	var usable, known, quorum int
	var findings []diagnosis.Finding
	own := c.s.ownFacts()
	if err := c.withMaster(ctx, args[2], func(lp *loop, m *failover.Master) {
		usable, known = lp.m.Usable(m.Name)
		quorum = m.Settings.Quorum
		findings = diagnosis.Diagnose(lp.facts(own, m.Name))
	}); err != nil {
		return err
	}
	text, ok := quorumText(usable, known, quorum, findings)
	for i := range findings {
		if findings[i].Is(diagnosis.KindSecretMismatch) {
			text = strings.TrimSuffix(text, ".") + ". " + findings[i].Line()
		}
	}
	if !ok {
		return resp.NewError(text)
	}
	c.w.Status(text)
	return nil
}

// quorumText builds the CKQUORUM reply. ok means that the usable sentinels reach both the quorum and a
// majority, and no finding blocks a failover.
func quorumText(usable, known, quorum int, findings []diagnosis.Finding) (text string, ok bool) {
	n := strconv.Itoa(usable) + " usable Sentinels. "
	var missing []string
	if usable < quorum {
		missing = append(missing, "Not enough available Sentinels to reach the specified quorum for this master")
	}
	if usable < known/2+1 {
		missing = append(missing, "Not enough available Sentinels to reach the majority and authorize a failover")
	}
	if len(missing) > 0 && !slices.ContainsFunc(findings, func(f diagnosis.Finding) bool { return f.Is(diagnosis.KindStandby) }) {
		return "NOQUORUM " + n + strings.Join(missing, ". "), false
	}
	code := ""
	for i := range findings {
		if findings[i].Code != "" {
			code = cmp.Or(code, findings[i].Code)
			missing = append(missing, findings[i].Line())
		}
	}
	if code == "" {
		return "OK " + n + "Quorum and failover authorization can be reached", true
	}
	return code + " " + n + strings.Join(missing, " "), false
}

// SENTINEL INFO-CACHE name [name ...]. For each master, the reply has its name and a list of (age in
// milliseconds, cached INFO) pairs for the master and its replicas.
func sentinelInfoCache(ctx context.Context, c *session, args [][]byte) error {
	type cached struct {
		age  int64
		info string
	}
	type group struct {
		name  string
		nodes []cached
	}
	var groups []group
	if err := c.s.doForClient(ctx, func(lp *loop) {
		for _, arg := range args[2:] {
			m := lp.m.Agreed().Master(string(arg))
			if m == nil || slices.ContainsFunc(groups, func(g group) bool { return g.name == m.Name }) {
				continue
			}
			g := group{name: m.Name}
			for _, node := range lp.nodesOf(m) {
				one := cached{}
				if n := lp.links[node]; n != nil && n.info != "" {
					one = cached{time.Since(n.infoAt).Milliseconds(), n.info}
				}
				g.nodes = append(g.nodes, one)
			}
			groups = append(groups, g)
		}
	}); err != nil {
		return err
	}
	c.w.Array(2 * len(groups)) // an array even in RESP3
	for _, g := range groups {
		c.w.BulkString(g.name)
		c.w.Array(len(g.nodes))
		for _, n := range g.nodes {
			c.w.Array(2)
			c.w.Int(n.age)
			if n.info == "" {
				c.w.Null()
			} else {
				c.w.BulkString(n.info)
			}
		}
	}
	return nil
}

// nodesOf lists a master and the replicas this sentinel knows, the master first.
func (lp *loop) nodesOf(m *failover.Master) []failover.Node {
	nodes := []failover.Node{{Master: m.Name, Addr: m.Addr}}
	for _, v := range lp.m.Replicas(time.Now(), m.Name) {
		nodes = append(nodes, v.Node)
	}
	return nodes
}

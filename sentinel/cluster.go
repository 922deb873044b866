package sentinel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// This file starts and ends sentinel supervision of a Redis Cluster. When the state machine emits
// [failover.TendCluster], the Raft leader queries the nodes over dedicated connections and commits the
// result to the Raft log. Each shard is then monitored like any other master.
//
// A master's "promise" is its acknowledgment of CLUSTER OBEY, by which it leaves failovers to the
// sentinels. A "change number" is a fencing token that increases each time supervision starts or ends.

const (
	// promiseTimeout is how long to wait for the next Redis Cluster master to agree to leave failovers
	// to the sentinels (CLUSTER OBEY), before aborting.
	promiseTimeout        = 5 * time.Second
	promiseRetryInterval  = 100 * time.Millisecond
	clusterRequestTimeout = 2 * time.Second // per node
	// maxClusterRequests limits how many nodes are queried concurrently; a cluster may have thousands.
	maxClusterRequests = 16
)

// clusterJob is a background job that performs one stage of handing a Redis Cluster's failovers over to
// the sentinels, or back to the nodes.
type clusterJob struct {
	failover.TendCluster
	s *Sentinel
}

func (lp *loop) startClusterJob(a failover.TendCluster) {
	if lp.clusterJobs[a.Name] {
		return
	}
	lp.clusterJobs[a.Name] = lp.s.background(lp.ctx, func(ctx context.Context) {
		c := &clusterJob{a, lp.s}
		err := c.run(ctx)
		_ = lp.s.do(ctx, func(lp *loop) {
			delete(lp.clusterJobs, a.Name)
			switch {
			case err != nil:
				if lp.clusterErrors[a.Name] != err.Error() && ctx.Err() == nil { // retried every second, so log only new errors
					lp.s.log.Warn().Err(err).Str("cluster", a.Name).Msg("cannot start or end supervision of a Redis Cluster yet")
				}
				lp.clusterErrors[a.Name] = err.Error()
			// The sentinels have taken over the cluster's failovers or handed them back, so forget the
			// last logged error. After any other stage a retry follows, which must not log the same
			// error again.
			case a.Stage == failover.ClusterBegun || lp.m.Agreed().Master(a.Name) == nil:
				delete(lp.clusterErrors, a.Name)
			}
		})
	})
}

func (c *clusterJob) run(ctx context.Context) error {
	switch c.Stage {
	case failover.ClusterFound:
		return c.begin(ctx)
	case failover.ClusterBegun:
		return c.takeOver(ctx)
	case failover.ClusterLocating:
		c.locate(ctx)
		return nil
	}
	return c.release(ctx)
}

// locate passes one Redis Cluster node's CLUSTER NODES output to the failover state machine. If the
// node does not respond, the state machine tries another.
func (c *clusterJob) locate(ctx context.Context) {
	nodes, err := c.nodes(ctx, c.Nodes[0])
	if err != nil {
		return
	}
	view := failover.ClusterView{Name: c.Name}
	for _, n := range nodes {
		if addr, err := failover.ParseAddr(n.Addr); err == nil {
			view.Members = append(view.Members, failover.ClusterMember{ID: n.ID, Master: n.Master, Addr: addr, Connected: n.Linked})
		}
	}
	_ = c.s.do(ctx, func(lp *loop) {
		view.At = time.Now()
		lp.step(view)
	})
}

// begin proposes ClusterBegin, the Raft entry with which the sentinels start to take over a Redis
// Cluster's failovers. The entry carries a fencing token: the next odd number above any token that the
// masters have seen.
func (c *clusterJob) begin(ctx context.Context) error {
	nodes, err := c.nodes(ctx, c.Nodes[0])
	if err != nil {
		return err
	}
	masters := slices.DeleteFunc(nodes, func(n diagnosis.ClusterNode) bool { return len(n.Slots) == 0 })
	addrs, changes := make([]failover.Addr, len(masters)), make([]uint64, len(masters))
	if err := forEachParallel(len(masters), func(i int) (err error) {
		if addrs[i], err = failover.ParseAddr(masters[i].Addr); err == nil {
			changes[i], err = c.lastChange(ctx, addrs[i])
		}
		return err
	}); err != nil {
		return err
	}
	last := slices.Max(append(changes, 0))
	if failpoint.Enabled(failpoint.SameNumbers) {
		last = 0
	}
	return c.propose(ctx, failover.ClusterBegin{Name: c.Name, Change: last + 1 + last%2, Masters: addrs})
}

// lastChange returns the highest fencing token that a Redis Cluster master has seen. The token
// increases each time sentinels take over the cluster's failovers or hand them back.
func (c *clusterJob) lastChange(ctx context.Context, addr failover.Addr) (uint64, error) {
	replies, err := c.query(ctx, addr, []any{"INFO", "replication"}, []any{"CLUSTER", "INFO"})
	if err != nil {
		return 0, err
	}
	change, supported := infoUint(replies[0].Text(), "cluster_change")
	if !supported {
		return 0, fmt.Errorf("%s is not a Vedette server that supports sentinel supervision: replace it first", addr)
	}
	epoch, _ := infoUint(replies[1].Text(), "cluster_current_epoch")
	return max(change, failover.ChangeOf(epoch)), nil
}

// forEachParallel calls do(0) through do(count-1) with bounded concurrency. It starts no new calls
// after the first error, which it returns.
func forEachParallel(count int, do func(i int) error) (failed error) {
	var (
		mu      sync.Mutex // guards failed
		running sync.WaitGroup
		sem     = make(chan struct{}, maxClusterRequests)
	)
	for i := range count {
		sem <- struct{}{}
		mu.Lock()
		aborted := failed != nil
		mu.Unlock()
		if aborted {
			break
		}
		running.Go(func() {
			defer func() { <-sem }()
			if err := do(i); err != nil {
				mu.Lock()
				failed = cmp.Or(failed, err)
				mu.Unlock()
			}
		})
	}
	running.Wait()
	return failed
}

// infoUint returns a numeric INFO field.
func infoUint(text, name string) (n uint64, ok bool) {
	for _, f := range info.Parse(text) {
		if f.Name == name {
			n, err := strconv.ParseUint(f.Value, 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}

// takeOver asks all masters to leave failovers to the sentinels (CLUSTER OBEY), and then commits the
// slot map. If any master refuses or times out, the attempt is rolled back.
func (c *clusterJob) takeOver(ctx context.Context) error {
	p := promiseCollector{c: c, promised: map[string]bool{}, claims: map[slotClaim]bool{}, slotOwners: map[string]diagnosis.ClusterNode{}}
	var err error
	for end := time.Now().Add(promiseTimeout); time.Now().Before(end); time.Sleep(promiseRetryInterval) {
		before := len(p.promised)
		if err = p.collect(ctx); err == nil {
			return c.propose(ctx, failover.ClusterMap{Name: c.Name, Change: c.Change, Parts: p.parts()})
		}
		if len(p.promised) > before {
			end = time.Now().Add(promiseTimeout)
		}
		var refused *resp.Error
		if ctx.Err() != nil || errors.As(err, &refused) && refused.Prefix() == "ERR" {
			break
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return errors.Join(err, c.propose(ctx, failover.ClusterEnd{Name: c.Name, Change: c.Change, Nodes: p.asked, GivesUp: true}))
}

// promiseCollector tracks which masters have agreed to leave failovers to the sentinels (CLUSTER OBEY),
// and merges the slot ownership they reported afterwards.
type promiseCollector struct {
	c  *clusterJob
	mu sync.Mutex // guards what follows
	// promised holds the node IDs of the masters that have agreed to leave failovers to the sentinels.
	promised map[string]bool
	// view is the CLUSTER NODES output of the first master that agreed to leave failovers to the
	// sentinels.
	view   []diagnosis.ClusterNode
	asked  []failover.Addr
	claims map[slotClaim]bool                          // CLUSTER NODES lines already merged
	owners [diagnosis.SlotCount]*diagnosis.ClusterNode // per slot, the owner with the highest config epoch, or nil
	// slotOwners holds every reported slot owner by node ID. All must agree to leave failovers to the
	// sentinels.
	slotOwners map[string]diagnosis.ClusterNode
	ownerIDs   []string // keys of slotOwners, in discovery order
}

// collect asks masters to leave failovers to the sentinels (CLUSTER OBEY). It asks every master that
// owns a slot in any master's CLUSTER NODES output.
func (p *promiseCollector) collect(ctx context.Context) error {
	first, err := p.c.nodes(ctx, p.c.Nodes[0])
	if err != nil {
		return err
	}
	if err := forEachParallel(len(first), func(i int) error { return p.requestPromise(ctx, first[i]) }); err != nil && !p.majoritySuffices() {
		return err
	}
	for from := 0; from < len(p.ownerIDs); { // ownerIDs grows during the loop
		batch := p.ownerIDs[from:]
		if err := forEachParallel(len(batch), func(i int) error { return p.requestPromise(ctx, p.ownerOf(batch[i])) }); err != nil && !p.majoritySuffices() {
			return err
		}
		from += len(batch)
	}
	return nil
}

// majoritySuffices implements a seeded bug: the sentinels take over failovers once a majority of the
// masters agree, instead of all. It is false unless the failpoint is enabled.
func (p *promiseCollector) majoritySuffices() bool {
	return failpoint.Enabled(failpoint.MostMasters) && len(p.promised) > len(p.slotOwners)/2
}

func (p *promiseCollector) ownerOf(id string) diagnosis.ClusterNode {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slotOwners[id]
}

// requestPromise asks n to leave failovers to the sentinels (CLUSTER OBEY) and merges its CLUSTER NODES
// output, unless n owns no slots or has already agreed.
func (p *promiseCollector) requestPromise(ctx context.Context, n diagnosis.ClusterNode) error {
	addr, err := failover.ParseAddr(n.Addr)
	p.mu.Lock()
	done := p.promised[n.ID] || len(n.Slots) == 0
	if !done && err == nil && !slices.Contains(p.asked, addr) {
		p.asked = append(p.asked, addr)
	}
	p.mu.Unlock()
	switch {
	case done:
		return nil
	case err != nil:
		return err
	}
	replies, err := p.c.query(ctx, addr, []any{"CLUSTER", "OBEY", p.c.Log, p.c.Change}, []any{"CLUSTER", "NODES"})
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.promised[n.ID] = true
	p.mergeView(replies[1].Text(), n.Addr)
	return nil
}

// slotClaim is the deduplication key of a CLUSTER NODES line. It omits the irrelevant fields that vary
// by observer.
type slotClaim struct {
	id    string
	state string // config epoch, link state and slots
}

func parseSlotClaim(line string) slotClaim {
	id, rest, _ := strings.Cut(line, " ")
	for range 5 { // skip address, flags, master, ping-sent, pong-recv
		_, rest, _ = strings.Cut(rest, " ")
	}
	return slotClaim{id, rest}
}

// mergeView merges the CLUSTER NODES output of the master at via. In a large cluster the output is long
// and nearly identical across masters, so each distinct line is parsed only once.
func (p *promiseCollector) mergeView(nodes, via string) {
	if p.view == nil {
		p.view = diagnosis.ParseNodes(nodes, via)
	}
	for line := range strings.Lines(nodes) {
		if p.claims[parseSlotClaim(line)] {
			continue
		}
		line = strings.Clone(line) // avoid retaining the whole reply
		p.claims[parseSlotClaim(line)] = true
		for _, n := range diagnosis.ParseNodes(line, via) {
			p.mergeClaim(n)
		}
	}
}

// mergeClaim records n as the owner of its slots, except where the known owner's config epoch is at
// least as high.
func (p *promiseCollector) mergeClaim(n diagnosis.ClusterNode) {
	if _, known := p.slotOwners[n.ID]; !known && len(n.Slots) > 0 {
		p.slotOwners[n.ID] = n
		p.ownerIDs = append(p.ownerIDs, n.ID)
	}
	for _, r := range n.Slots {
		for slot := r.First; slot <= r.Last; slot++ {
			if o := p.owners[slot]; o == nil || n.Epoch > o.Epoch {
				p.owners[slot] = &n
			}
		}
	}
}

// parts returns the slot map, one Part per shard. Each slot belongs to the claimant with the highest
// config epoch.
func (p *promiseCollector) parts() (parts []failover.Part) {
	slots := map[string][]string{}
	var order []*diagnosis.ClusterNode
	for slot := 0; slot < diagnosis.SlotCount; {
		first, owner := slot, p.owners[slot]
		if slot++; owner == nil {
			continue
		}
		for slot < diagnosis.SlotCount && p.owners[slot] != nil && p.owners[slot].ID == owner.ID {
			slot++
		}
		if slots[owner.ID] == nil {
			order = append(order, owner)
		}
		slots[owner.ID] = append(slots[owner.ID], diagnosis.SlotRange{First: first, Last: slot - 1}.String())
	}
	for _, n := range order {
		part := failover.Part{Slots: strings.Join(slots[n.ID], ",")}
		part.Addr, _ = failover.ParseAddr(n.Addr)
		for _, r := range p.view {
			if addr, err := failover.ParseAddr(r.Addr); r.Master == n.ID && err == nil {
				part.Replicas = append(part.Replicas, addr)
			}
		}
		parts = append(parts, part)
	}
	return parts
}

// release sends CLUSTER FREE, which returns the nodes to native Redis Cluster elections. Unreachable
// nodes are retried later.
func (c *clusterJob) release(ctx context.Context) error {
	var (
		mu     sync.Mutex // guards what follows
		free   []failover.Addr
		failed error
	)
	_ = forEachParallel(len(c.Nodes), func(i int) error {
		_, err := c.query(ctx, c.Nodes[i], c.releaseCommand(c.Nodes[i]))
		mu.Lock()
		defer mu.Unlock()
		if err != nil && !isAlreadyReleased(err) {
			failed = cmp.Or(failed, err)
			return nil
		}
		free = append(free, c.Nodes[i])
		return nil
	})
	if len(free) == 0 {
		return failed
	}
	return errors.Join(failed, c.propose(ctx, failover.ClusterFreed{Name: c.Name, Change: c.Change, Nodes: free}))
}

// releaseCommand builds CLUSTER FREE, which returns a node to native Redis Cluster elections. If the
// Raft log has a slot map, the command includes the node's epoch and slots.
func (c *clusterJob) releaseCommand(addr failover.Addr) []any {
	cmd := []any{"CLUSTER", "FREE", c.Log, c.Change}
	if len(c.Parts) == 0 {
		return cmd
	}
	i := slices.IndexFunc(c.Parts, func(p failover.Part) bool { return p.Addr == addr })
	if i < 0 {
		return append(cmd, 0)
	}
	return append(cmd, c.Parts[i].Epoch, c.Parts[i].Slots)
}

// isAlreadyReleased reports whether a node rejected CLUSTER FREE because these sentinels do not run its
// failovers anyway: it runs Redis, is managed by other sentinels, or was replaced by another server.
func isAlreadyReleased(err error) bool {
	var refused *resp.Error
	return errors.As(err, &refused) && refused.Prefix() == "ERR" && !strings.Contains(refused.Error(), "error saving")
}

// nodes returns a node's parsed CLUSTER NODES output.
func (c *clusterJob) nodes(ctx context.Context, at failover.Addr) ([]diagnosis.ClusterNode, error) {
	replies, err := c.query(ctx, at, []any{"CLUSTER", "NODES"})
	if err != nil {
		return nil, err
	}
	return diagnosis.ParseNodes(replies[0].Text(), at.String()), nil
}

// query runs commands sequentially on a new connection to a node, stopping at the first error.
func (c *clusterJob) query(ctx context.Context, at failover.Addr, commands ...[]any) (replies []resp.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterRequestTimeout)
	defer cancel()
	defer func() {
		switch {
		case link.IsRefused(err):
			err = fmt.Errorf("%s is not running", at)
		case errors.Is(err, os.ErrDeadlineExceeded) || err != nil && ctx.Err() == context.DeadlineExceeded:
			err = fmt.Errorf("%s does not respond", at)
		}
	}()
	creds := c.s.credentialsFor(failover.Node{Master: c.Name, Addr: at}, c.Greeting)
	conn, err := client.Dial(ctx, "tcp", at.String(), client.Options{Dial: c.s.dialNode, Username: creds.user, Password: creds.pass,
		AuthOptional: true, Name: frontend.SentinelName + c.s.id[:8] + "-" + string(link.Command)})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for _, command := range commands {
		v, err := conn.Do(ctx, command...)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", at, err)
		}
		replies = append(replies, v)
	}
	return replies, nil
}

// isMaster reports whether the server at addr has the master role, using a new connection.
func (s *Sentinel) isMaster(ctx context.Context, m *failover.Master, addr failover.Addr) bool {
	c := clusterJob{failover.TendCluster{Name: m.Name, Greeting: failover.Greeting{User: m.Settings.AuthUser, Pass: m.Settings.AuthPass}}, s}
	replies, err := c.query(ctx, addr, []any{m.Settings.Command("INFO"), "replication"})
	return err == nil && info.ParseServer(replies[0].Text(), time.Time{}).Role == info.RoleMaster
}

// propose appends an entry to the Raft log and returns an error if it fails or is rejected.
func (c *clusterJob) propose(ctx context.Context, body failover.Body) error {
	r, err := c.s.quorum.Propose(ctx, failover.Command{From: c.s.id, At: time.Now(), Body: body})
	if err == nil && !r.OK() {
		err = fmt.Errorf("%s: %s", r.Reason, r.Text)
	}
	return err
}

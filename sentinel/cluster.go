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

// How the Raft leader takes a Redis Cluster over, and gives it back: it asks the nodes on connections of
// its own, and puts what they said into the log. The machine says when, see [failover.TendCluster]; its
// shards are masters like others.

const (
	// promiseLimit is how long the masters of a cluster may keep us waiting for the next promise to obey.
	promiseLimit = 5 * time.Second
	promiseAgain = 100 * time.Millisecond
	clusterAsk   = 2 * time.Second // for the answer of a node
	// clusterAsked is how many nodes are asked at the same time: there may be thousands.
	clusterAsked = 16
)

// cluster is one that is taken over, or given back.
type cluster struct {
	failover.TendCluster
	s *Sentinel
}

func (lp *loop) tendCluster(a failover.TendCluster) {
	if lp.tending[a.Name] {
		return
	}
	lp.tending[a.Name] = lp.s.background(lp.ctx, func(ctx context.Context) {
		c := &cluster{a, lp.s}
		err := c.tend(ctx)
		_ = lp.s.do(ctx, func(lp *loop) {
			delete(lp.tending, a.Name)
			switch {
			case err != nil:
				if lp.notLed[a.Name] != err.Error() && ctx.Err() == nil { // it is tried every second
					lp.s.log.Warn().Err(err).Str("cluster", a.Name).Msg("a Redis Cluster is not led by the sentinels yet, or not free of them")
				}
				lp.notLed[a.Name] = err.Error()
			case a.Stage == failover.ClusterBegun || lp.m.Agreed().Master(a.Name) == nil: // else it is tried again, and was in vain
				delete(lp.notLed, a.Name)
			}
		})
	})
}

func (c *cluster) tend(ctx context.Context) error {
	switch c.Stage {
	case failover.ClusterFound:
		return c.begin(ctx)
	case failover.ClusterBegun:
		return c.takeOver(ctx)
	case failover.ClusterLocating:
		c.locate(ctx)
		return nil
	}
	return c.free(ctx)
}

// locate gives the machine a node's view of the cluster. If that node does not respond, the machine asks another.
func (c *cluster) locate(ctx context.Context) {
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

// begin chooses a number for the change, above all that the masters have heard of.
func (c *cluster) begin(ctx context.Context) error {
	nodes, err := c.nodes(ctx, c.Nodes[0])
	if err != nil {
		return err
	}
	masters := slices.DeleteFunc(nodes, func(n diagnosis.ClusterNode) bool { return len(n.Slots) == 0 })
	addrs, changes := make([]failover.Addr, len(masters)), make([]uint64, len(masters))
	if err := together(len(masters), func(i int) (err error) {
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

// lastChange is the highest number of a change that a master has heard of.
func (c *cluster) lastChange(ctx context.Context, addr failover.Addr) (uint64, error) {
	answers, err := c.ask(ctx, addr, []any{"INFO", "replication"}, []any{"CLUSTER", "INFO"})
	if err != nil {
		return 0, err
	}
	change, ours := numberIn(answers[0].Text(), "cluster_change")
	if !ours {
		return 0, fmt.Errorf("%s is no Vedette that sentinels can lead: replace it first", addr)
	}
	epoch, _ := numberIn(answers[1].Text(), "cluster_current_epoch")
	return max(change, failover.ChangeOf(epoch)), nil
}

// together calls do with 0 to count−1, some at a time, until one fails.
func together(count int, do func(i int) error) (failed error) {
	var (
		mu      sync.Mutex // guards failed
		running sync.WaitGroup
		places  = make(chan struct{}, clusterAsked)
	)
	for i := range count {
		places <- struct{}{}
		mu.Lock()
		over := failed != nil
		mu.Unlock()
		if over {
			break
		}
		running.Go(func() {
			defer func() { <-places }()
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

// numberIn returns a field of INFO that is a number.
func numberIn(text, name string) (n uint64, there bool) {
	for _, f := range info.Parse(text) {
		if f.Name == name {
			n, err := strconv.ParseUint(f.Value, 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}

// takeOver collects the promises of all masters, and decides the map. If one refuses, or is silent for too
// long, everything stays as it was.
func (c *cluster) takeOver(ctx context.Context) error {
	p := promises{c: c, promised: map[string]bool{}, claims: map[claim]bool{}, named: map[string]diagnosis.ClusterNode{}}
	var err error
	for end := time.Now().Add(promiseLimit); time.Now().Before(end); time.Sleep(promiseAgain) {
		before := len(p.promised)
		if err = p.collect(ctx); err == nil {
			return c.propose(ctx, failover.ClusterMap{Name: c.Name, Change: c.Change, Parts: p.parts()})
		}
		if len(p.promised) > before {
			end = time.Now().Add(promiseLimit)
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

// promises are what masters said of the slots when they had promised to obey.
type promises struct {
	c        *cluster
	mu       sync.Mutex              // guards what follows
	promised map[string]bool         // by id
	view     []diagnosis.ClusterNode // the cluster as the first of them saw it
	asked    []failover.Addr
	claims   map[claim]bool                             // that were heard
	owners   [diagnosis.SlotCount]diagnosis.ClusterNode // with the newest claims
	named    map[string]diagnosis.ClusterNode           // all owners that they know, who have to promise, too
	order    []string                                   // their ids
}

// collect has each master promise that owns a slot in the eyes of anybody.
func (p *promises) collect(ctx context.Context) error {
	first, err := p.c.nodes(ctx, p.c.Nodes[0])
	if err != nil {
		return err
	}
	if err := together(len(first), func(i int) error { return p.ask(ctx, first[i]) }); err != nil && !p.most() {
		return err
	}
	for from := 0; from < len(p.order); { // it grows meanwhile
		some := p.order[from:]
		if err := together(len(some), func(i int) error { return p.ask(ctx, p.ownerOf(some[i])) }); err != nil && !p.most() {
			return err
		}
		from += len(some)
	}
	return nil
}

// most reports whether most masters have promised, if that is to be enough.
func (p *promises) most() bool {
	return failpoint.Enabled(failpoint.MostMasters) && len(p.promised) > len(p.named)/2
}

func (p *promises) ownerOf(id string) diagnosis.ClusterNode {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.named[id]
}

// ask has a node promise, if it owns slots and has not yet.
func (p *promises) ask(ctx context.Context, n diagnosis.ClusterNode) error {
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
	answers, err := p.c.ask(ctx, addr, []any{"CLUSTER", "OBEY", p.c.Log, p.c.Change}, []any{"CLUSTER", "NODES"})
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.promised[n.ID] = true
	p.heard(answers[1].Text(), n.Addr)
	return nil
}

// claim is a line of CLUSTER NODES without what differs from master to master and does not matter here.
type claim struct {
	id   string
	what string // epoch, state of the link, slots
}

func claimIn(line string) claim {
	id, rest, _ := strings.Cut(line, " ")
	for range 5 { // address, flags, master, two times
		_, rest, _ = strings.Cut(rest, " ")
	}
	return claim{id, rest}
}

// heard notes what the master at via knows of the slots. With a thousand masters that is long, and nearly all of it
// was said by others before: each claim is read once.
func (p *promises) heard(nodes, via string) {
	if p.view == nil {
		p.view = diagnosis.ParseNodes(nodes, via)
	}
	for line := range strings.Lines(nodes) {
		if p.claims[claimIn(line)] {
			continue
		}
		line = strings.Clone(line) // and not keep all others
		p.claims[claimIn(line)] = true
		for _, n := range diagnosis.ParseNodes(line, via) {
			p.claimed(n)
		}
	}
}

// claimed notes the slots of a node.
func (p *promises) claimed(n diagnosis.ClusterNode) {
	if _, known := p.named[n.ID]; !known && len(n.Slots) > 0 {
		p.named[n.ID] = n
		p.order = append(p.order, n.ID)
	}
	for _, r := range n.Slots {
		for slot := r.First; slot <= r.Last; slot++ {
			if o := &p.owners[slot]; o.ID == "" || n.Epoch > o.Epoch {
				*o = n
			}
		}
	}
}

// parts is the map: each slot goes to the newest claim.
func (p *promises) parts() (parts []failover.Part) {
	slots := map[string][]string{}
	var order []diagnosis.ClusterNode
	for slot := 0; slot < diagnosis.SlotCount; {
		first, owner := slot, p.owners[slot]
		for slot < diagnosis.SlotCount && p.owners[slot].ID == owner.ID {
			slot++
		}
		if owner.ID == "" {
			continue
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

// free tells the nodes that votes decide again. Who is away is told later.
func (c *cluster) free(ctx context.Context) error {
	var (
		mu     sync.Mutex // guards what follows
		free   []failover.Addr
		failed error
	)
	_ = together(len(c.Nodes), func(i int) error {
		_, err := c.ask(ctx, c.Nodes[i], c.freeOrder(c.Nodes[i]))
		mu.Lock()
		defer mu.Unlock()
		if err != nil && !isFree(err) {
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

// freeOrder frees a node. If there was a map, it says what that gave the node.
func (c *cluster) freeOrder(addr failover.Addr) []any {
	order := []any{"CLUSTER", "FREE", c.Log, c.Change}
	if len(c.Parts) == 0 {
		return order
	}
	i := slices.IndexFunc(c.Parts, func(p failover.Part) bool { return p.Addr == addr })
	if i < 0 {
		return append(order, 0)
	}
	return append(order, c.Parts[i].Epoch, c.Parts[i].Slots)
}

// isFree reports whether a node refuses to be freed since it does not obey us: it is one of Redis, obeys
// others by now, or is another server.
func isFree(err error) bool {
	var refused *resp.Error
	return errors.As(err, &refused) && refused.Prefix() == "ERR" && !strings.Contains(refused.Error(), "error saving")
}

// nodes is the cluster as a node sees it.
func (c *cluster) nodes(ctx context.Context, at failover.Addr) ([]diagnosis.ClusterNode, error) {
	answers, err := c.ask(ctx, at, []any{"CLUSTER", "NODES"})
	if err != nil {
		return nil, err
	}
	return diagnosis.ParseNodes(answers[0].Text(), at.String()), nil
}

// ask sends commands to a node, one after the other, and ends with the first error.
func (c *cluster) ask(ctx context.Context, at failover.Addr, commands ...[]any) (answers []resp.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterAsk)
	defer cancel()
	defer func() {
		switch {
		case link.IsRefused(err):
			err = fmt.Errorf("%s does not run", at)
		case errors.Is(err, os.ErrDeadlineExceeded) || err != nil && ctx.Err() == context.DeadlineExceeded:
			err = fmt.Errorf("%s does not answer", at)
		}
	}()
	who := c.s.loginOf(failover.Node{Master: c.Name, Addr: at}, c.Greeting)
	conn, err := client.Dial(ctx, "tcp", at.String(), client.Options{Dial: c.s.dialNode, Username: who.user, Password: who.pass,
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
		answers = append(answers, v)
	}
	return answers, nil
}

// isMaster asks a server for its role, on a connection of its own.
func (s *Sentinel) isMaster(ctx context.Context, m *failover.Master, addr failover.Addr) bool {
	c := cluster{failover.TendCluster{Name: m.Name, Greeting: failover.Greeting{User: m.Settings.AuthUser, Pass: m.Settings.AuthPass}}, s}
	replies, err := c.ask(ctx, addr, []any{m.Settings.Command("INFO"), "replication"})
	return err == nil && info.ParseServer(replies[0].Text(), time.Time{}).Role == info.RoleMaster
}

// propose puts an entry into the log.
func (c *cluster) propose(ctx context.Context, body failover.Body) error {
	r, err := c.s.quorum.Propose(ctx, failover.Command{From: c.s.id, At: time.Now(), Body: body})
	if err == nil && !r.OK() {
		err = fmt.Errorf("%s: %s", r.Reason, r.Text)
	}
	return err
}

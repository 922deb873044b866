package shards

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/slot"
)

// Plan describes a cluster to create.
type Plan struct {
	Nodes    []string // host:port; the first ones become masters, which share the slots
	Replicas int      // replicas per master
	Options  client.Options
	Progress func(line string) // receives the reasons for long waits; may be nil
}

// Masters returns the number of nodes that become masters.
func (p *Plan) Masters() int { return len(p.Nodes) / (1 + p.Replicas) }

// Slots returns the inclusive slot range of the master with the given index.
func (p *Plan) Slots(master int) (first, last int) {
	return master * slot.Count / p.Masters(), (master+1)*slot.Count/p.Masters() - 1
}

// Create bootstraps a cluster from servers that are running or starting. It returns once all slots are
// served and all replicas have synced. It is idempotent and resumes an interrupted attempt. Nodes that
// have data or belong to another cluster are rejected before anything changes.
func Create(ctx context.Context, p Plan) error {
	if p.Masters() == 0 || p.Replicas < 0 || len(p.Nodes)%(1+p.Replicas) != 0 {
		return fmt.Errorf("%d nodes cannot be divided into masters with %d replicas each", len(p.Nodes), p.Replicas)
	}
	c := &creation{Plan: p, ids: make([]string, len(p.Nodes)), ips: make([]string, len(p.Nodes)), bus: make([]string, len(p.Nodes))}
	for i := range p.Nodes {
		if err := c.retryOn(ctx, i, func(conn *client.Conn) error { return c.readInitialState(ctx, i, conn) }); err != nil {
			return err
		}
	}
	for i := range p.Nodes {
		if c.clusterExists() && len(p.Nodes) > 1 {
			break
		}
		if err := c.checkJoinable(i); err != nil {
			return fmt.Errorf("%s: %w", p.Nodes[i], err)
		}
	}
	for i := range p.Nodes {
		if err := c.retryOn(ctx, i, func(conn *client.Conn) error { return c.prepare(ctx, i, conn) }); err != nil {
			return err
		}
	}
	for _, m := range planMeetings(c.ips) {
		if err := c.retryOn(ctx, m.from, func(conn *client.Conn) error { return c.meet(ctx, m.to, conn) }); err != nil {
			return err
		}
	}
	for i := range p.Nodes {
		if err := c.retryOn(ctx, i, func(conn *client.Conn) error { return c.converge(ctx, i, conn) }); err != nil {
			return err
		}
	}
	return nil
}

// creation holds the state of one Create call.
type creation struct {
	Plan
	ids, ips, bus []string // node IDs, IP addresses and bus ports, indexed like Nodes
	initial       []initialState
}

// retryOn retries a step on node i, which may still be starting, until it succeeds or ctx is done.
func (c *creation) retryOn(ctx context.Context, i int, do func(*client.Conn) error) error {
	return retry(ctx, 0, c.Progress, func() error {
		conn, err := dial(ctx, c.Nodes[i], c.Options)
		if err != nil {
			return err
		}
		defer conn.Close()
		if err = do(conn); err != nil && !strings.HasPrefix(err.Error(), c.Nodes[i]) {
			err = nodeError{c.Nodes[i], err}
		}
		return err
	})
}

// prepare assigns node i a unique config epoch and, if it is a master, its slots. It must run before
// CLUSTER MEET.
func (c *creation) prepare(ctx context.Context, i int, conn *client.Conn) error {
	me, all, err := readView(ctx, conn, c.Nodes[i])
	if err != nil {
		return err
	}
	c.ids[i], c.ips[i], c.bus[i] = me.ID, remoteIP(conn), me.Bus
	if len(all) > 1 {
		return nil // already joined in an earlier attempt
	}
	if i < c.Masters() && len(me.Slots) == 0 {
		first, last := c.Slots(i)
		if v, err := conn.Do(ctx, "CLUSTER", "ADDSLOTSRANGE", first, last); err != nil {
			if v.Err() != nil {
				err = permanentError{err}
			}
			return err
		}
	}
	if v, err := conn.Do(ctx, "CLUSTER", "SET-CONFIG-EPOCH", i+1); err != nil && v.Err() == nil {
		return err // an error reply only means that the epoch is already set
	}
	return nil
}

// meeting is a CLUSTER MEET that is sent to the node from, with the address of the node to. Both are indexes.
type meeting struct{ from, to int }

// planMeetings returns the meetings that connect the nodes which this tool has reached at ips. A loopback address,
// to which a host may resolve its own name, is never given to a node on another host. The local node makes the
// contact instead, and the other one sees its network address.
func planMeetings(ips []string) (plan []meeting) {
	hub := max(slices.IndexFunc(ips, func(ip string) bool { return !isLoopback(ip) }), 0)
	for i, ip := range ips {
		switch {
		case i == hub:
		case isLoopback(ip) && !isLoopback(ips[hub]):
			plan = append(plan, meeting{from: i, to: hub})
		default:
			plan = append(plan, meeting{from: hub, to: i})
		}
	}
	return plan
}

func isLoopback(ip string) bool { return net.ParseIP(ip).IsLoopback() }

// meet sends a CLUSTER MEET for node i on conn. It uses the IP address, since MEET does not
// accept hostnames.
func (c *creation) meet(ctx context.Context, i int, conn *client.Conn) error {
	_, port, err := net.SplitHostPort(c.Nodes[i])
	if err != nil {
		return permanentError{err}
	}
	_, err = conn.Do(ctx, "CLUSTER", "MEET", c.ips[i], port, c.bus[i])
	return err
}

// converge gives node i its role. It returns an error until the node knows all peers, reports the
// cluster as up and, if it is a replica, has synced.
func (c *creation) converge(ctx context.Context, i int, conn *client.Conn) error {
	me, all, err := readView(ctx, conn, c.Nodes[i])
	if err != nil {
		return err
	}
	for k, id := range c.ids {
		if !slices.ContainsFunc(all, func(n diagnosis.ClusterNode) bool { return n.ID == id }) {
			return fmt.Errorf("handshake with %s is not complete", c.Nodes[k])
		}
	}
	if i >= c.Masters() && me.Master == "" && len(me.Slots) == 0 {
		if _, err := conn.Do(ctx, "CLUSTER", "REPLICATE", c.ids[c.placement()[i]]); err != nil {
			return err
		}
	}
	reply, err := conn.Do(ctx, "CLUSTER", "INFO")
	if err == nil && !strings.Contains(reply.Text(), "cluster_state:ok") {
		err = errors.New("cluster_state is not ok yet")
	}
	if err != nil || me.Master == "" && i < c.Masters() {
		return err
	}
	role, err := conn.Do(ctx, "INFO", "replication")
	if err == nil && strings.Contains(role.Text(), "role:slave") && !strings.Contains(role.Text(), "master_link_status:up") {
		err = errors.New("initial sync with the master is not complete")
	}
	return err
}

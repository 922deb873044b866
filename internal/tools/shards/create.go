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

// Plan is a cluster to create.
type Plan struct {
	Nodes    []string // host:port; the first ones become masters, which share the slots
	Replicas int      // of each master
	Options  client.Options
	Progress func(line string) // receives the reasons of long waits; may be nil
}

// Masters is how many of the nodes become masters.
func (p *Plan) Masters() int { return len(p.Nodes) / (1 + p.Replicas) }

// Slots are the first and last slot of a master.
func (p *Plan) Slots(master int) (first, last int) {
	return master * slot.Count / p.Masters(), (master+1)*slot.Count/p.Masters() - 1
}

// Create makes a cluster of servers that run, or will soon, and returns once it serves all slots and
// each replica has its data. What an earlier try has done is kept, so it may be called again; if the
// cluster is there, nothing changes. Nodes with data, or of another cluster, are refused before
// anything changes.
func Create(ctx context.Context, p Plan) error {
	if p.Masters() == 0 || p.Replicas < 0 || len(p.Nodes)%(1+p.Replicas) != 0 {
		return fmt.Errorf("%d nodes cannot be masters with %d replicas each", len(p.Nodes), p.Replicas)
	}
	c := &creation{Plan: p, ids: make([]string, len(p.Nodes)), ips: make([]string, len(p.Nodes)), bus: make([]string, len(p.Nodes))}
	for i := range p.Nodes {
		if err := c.until(ctx, i, func(conn *client.Conn) error { return c.look(ctx, i, conn) }); err != nil {
			return err
		}
	}
	for i := range p.Nodes {
		if c.isThere() && len(p.Nodes) > 1 {
			break
		}
		if err := c.mayJoin(i); err != nil {
			return fmt.Errorf("%s: %w", p.Nodes[i], err)
		}
	}
	for i := range p.Nodes {
		if err := c.until(ctx, i, func(conn *client.Conn) error { return c.prepare(ctx, i, conn) }); err != nil {
			return err
		}
	}
	for i := 1; i < len(p.Nodes); i++ {
		if err := c.until(ctx, 0, func(conn *client.Conn) error { return c.meet(ctx, i, conn) }); err != nil {
			return err
		}
	}
	for i := range p.Nodes {
		if err := c.until(ctx, i, func(conn *client.Conn) error { return c.place(ctx, i, conn) }); err != nil {
			return err
		}
	}
	return nil
}

// creation is one call of Create.
type creation struct {
	Plan
	ids, ips, bus []string // of the nodes
	found         []found
}

// until retries a step on a node, which may still be starting, until ctx ends.
func (c *creation) until(ctx context.Context, i int, do func(*client.Conn) error) error {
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

// prepare gives a master its slots, and every node an epoch of its own, before any of them meet.
func (c *creation) prepare(ctx context.Context, i int, conn *client.Conn) error {
	me, all, err := readView(ctx, conn, c.Nodes[i])
	if err != nil {
		return err
	}
	c.ids[i], c.ips[i], c.bus[i] = me.ID, remoteIP(conn), me.Bus
	if len(all) > 1 {
		return nil // an earlier try came further
	}
	if i < c.Masters() && len(me.Slots) == 0 {
		first, last := c.Slots(i)
		if v, err := conn.Do(ctx, "CLUSTER", "ADDSLOTSRANGE", first, last); err != nil {
			if v.Err() != nil {
				err = refusal{err}
			}
			return err
		}
	}
	if v, err := conn.Do(ctx, "CLUSTER", "SET-CONFIG-EPOCH", i+1); err != nil && v.Err() == nil {
		return err // else it has one
	}
	return nil
}

// meet introduces a node to the first one. CLUSTER MEET takes no names.
func (c *creation) meet(ctx context.Context, i int, conn *client.Conn) error {
	_, port, err := net.SplitHostPort(c.Nodes[i])
	if err != nil {
		return refusal{err}
	}
	_, err = conn.Do(ctx, "CLUSTER", "MEET", c.ips[i], port, c.bus[i])
	return err
}

// place is nil once a node knows all others and is what it should be.
func (c *creation) place(ctx context.Context, i int, conn *client.Conn) error {
	me, all, err := readView(ctx, conn, c.Nodes[i])
	if err != nil {
		return err
	}
	for k, id := range c.ids {
		if !slices.ContainsFunc(all, func(n diagnosis.ClusterNode) bool { return n.ID == id }) {
			return fmt.Errorf("it has not met %s yet", c.Nodes[k])
		}
	}
	if i >= c.Masters() && me.Master == "" && len(me.Slots) == 0 {
		if _, err := conn.Do(ctx, "CLUSTER", "REPLICATE", c.ids[c.placement()[i]]); err != nil {
			return err
		}
	}
	told, err := conn.Do(ctx, "CLUSTER", "INFO")
	if err == nil && !strings.Contains(told.Text(), "cluster_state:ok") {
		err = errors.New("it does not serve its slots yet")
	}
	if err != nil || me.Master == "" && i < c.Masters() {
		return err
	}
	role, err := conn.Do(ctx, "INFO", "replication")
	if err == nil && strings.Contains(role.Text(), "role:slave") && !strings.Contains(role.Text(), "master_link_status:up") {
		err = errors.New("it has yet to receive its master's data")
	}
	return err
}

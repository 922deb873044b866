package shards

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
)

// Add has empty nodes join the cluster of the node at addr, and returns when all its masters know them.
// As replicas they then follow the masters that have fewest, and have their data.
func Add(ctx context.Context, addr string, nodes []string, replicas bool, o client.Options) error {
	c := &creation{Plan: Plan{Nodes: append([]string{addr}, nodes...), Options: o}, ids: make([]string, 1+len(nodes)), bus: make([]string, 1+len(nodes))}
	for i := range c.Nodes {
		if err := c.until(ctx, i, func(conn *client.Conn) error { return c.look(ctx, i, conn) }); err != nil {
			return err
		}
	}
	for i := 1; i < len(c.Nodes); i++ {
		if err := c.mayEnter(i); err != nil {
			return fmt.Errorf("%s: %w", c.Nodes[i], err)
		}
	}
	for i := 1; i < len(c.Nodes); i++ {
		if err := c.until(ctx, i, func(conn *client.Conn) error {
			me, _, err := c.myself(ctx, i, conn)
			if err == nil {
				c.bus[i] = me.Bus
			}
			return err
		}); err != nil {
			return err
		}
		if err := c.until(ctx, 0, func(conn *client.Conn) error { return c.meet(ctx, i, conn) }); err != nil {
			return err
		}
	}
	return c.until(ctx, 0, func(conn *client.Conn) error { return c.known(ctx, conn, replicas) })
}

// mayEnter is why a node cannot join the cluster of the first one.
func (c *creation) mayEnter(i int) error {
	switch f := &c.found[i]; {
	case f.sameNode != "":
		return fmt.Errorf("it is the same node as %s", f.sameNode)
	case slices.ContainsFunc(f.knows, func(n diagnosis.ClusterNode) bool { return n.ID == c.ids[0] }):
		return nil // an earlier try came further
	case len(f.knows) > 0:
		return fmt.Errorf("it belongs to a cluster, with %s", f.knows[0].Addr)
	case len(f.slots) > 0 || f.hasKeys:
		return errors.New("it has keys or slots. A new node has to be empty")
	}
	return nil
}

// known is nil when all masters know the new nodes, and these are what they should be.
func (c *creation) known(ctx context.Context, conn *client.Conn, replicas bool) error {
	_, all, err := c.myself(ctx, 0, conn)
	if err != nil {
		return err
	}
	for _, n := range all {
		if !n.Is("master") || n.Is("fail") || n.Is("noaddr") {
			continue
		}
		view, err := c.viewOf(ctx, n.Addr)
		if err != nil {
			return err
		}
		for i, id := range c.ids[1:] {
			if !slices.ContainsFunc(view, func(n diagnosis.ClusterNode) bool { return n.ID == id && !n.Is("handshake") }) {
				return fmt.Errorf("%s does not know %s yet", n.Addr, c.Nodes[i+1])
			}
		}
	}
	if !replicas {
		return nil
	}
	for i := 1; i < len(c.Nodes); i++ {
		if err := c.replicate(ctx, i, all); err != nil {
			return err
		}
	}
	return nil
}

func (c *creation) viewOf(ctx context.Context, addr string) ([]diagnosis.ClusterNode, error) {
	conn, err := client.Dial(ctx, "tcp", addr, c.Options)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "CLUSTER", "NODES")
	return diagnosis.ReadNodes(v.Text(), addr), err
}

// replicate makes a new node a replica, and is nil when it has the data.
func (c *creation) replicate(ctx context.Context, i int, all []diagnosis.ClusterNode) error {
	conn, err := client.Dial(ctx, "tcp", c.Nodes[i], c.Options)
	if err != nil {
		return err
	}
	defer conn.Close()
	me, _, err := c.myself(ctx, i, conn)
	if err != nil {
		return err
	}
	if me.Master == "" {
		if _, err := conn.Do(ctx, "CLUSTER", "REPLICATE", neediest(all, c.ids[1:])); err != nil {
			return err
		}
		return errors.New("it has just been told whom to follow") // all is looked at again before the next one
	}
	role, err := conn.Do(ctx, "INFO", "replication")
	if err == nil && !strings.Contains(role.Text(), "master_link_status:up") {
		err = fmt.Errorf("%s does not have its master's data yet", c.Nodes[i])
	}
	return err
}

// neediest is the id of the master with slots that has the fewest replicas.
func neediest(all []diagnosis.ClusterNode, but []string) (id string) {
	replicas, fewest := map[string]int{}, 0
	for _, n := range all {
		replicas[n.Master]++
	}
	for _, n := range all {
		if n.Is("master") && len(n.Slots) > 0 && !slices.Contains(but, n.ID) && (id == "" || replicas[n.ID] < fewest) {
			id, fewest = n.ID, replicas[n.ID]
		}
	}
	return id
}

// Remove takes a node without slots out of its cluster: the others forget it, and it forgets them. Its
// replicas follow others from then on.
func Remove(ctx context.Context, addr string, o client.Options) error {
	c := &creation{Plan: Plan{Nodes: []string{addr}, Options: o}, ids: []string{""}}
	conn, err := client.Dial(ctx, "tcp", addr, o)
	if err != nil {
		return err
	}
	defer conn.Close()
	me, all, err := c.myself(ctx, 0, conn)
	if err != nil {
		return err
	}
	if len(me.Slots) > 0 {
		return fmt.Errorf("%s has slots", addr)
	}
	if me.Master != "" {
		err = c.spare(ctx, me, all)
	} else if err = empty(ctx, conn); err == nil { // while it has replicas: no-loss operation needs them for that
		err = c.rehome(ctx, me, all)
	}
	if err != nil {
		return err
	}
	if _, all, err = c.myself(ctx, 0, conn); err != nil {
		return err
	}
	for _, n := range all {
		if n.ID == me.ID || n.Is("fail") || n.Is("noaddr") || n.Is("handshake") {
			continue
		}
		if err := c.tell(ctx, n.Addr, "FORGET", me.ID); err != nil && !strings.Contains(err.Error(), "Unknown node") {
			return err
		}
	}
	_, err = conn.Do(ctx, "CLUSTER", "RESET", "HARD")
	return err
}

// empty deletes what a master without slots still has: old keys of slots that have moved.
func empty(ctx context.Context, conn *client.Conn) error {
	v, err := conn.Do(ctx, "INFO", "keyspace")
	if err == nil && strings.Contains(v.Text(), "db0:") {
		_, err = conn.Do(ctx, "FLUSHALL")
	}
	return err
}

// spare is why the master of a replica cannot do without it.
func (c *creation) spare(ctx context.Context, me *diagnosis.ClusterNode, all []diagnosis.ClusterNode) error {
	i := slices.IndexFunc(all, func(n diagnosis.ClusterNode) bool { return n.ID == me.Master })
	if i < 0 || len(all[i].Slots) == 0 || all[i].Is("fail") {
		return nil
	}
	master := all[i].Addr
	conn, err := client.Dial(ctx, "tcp", master, c.Options)
	if err != nil {
		return fmt.Errorf("%s: %w", master, err)
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "INFO", "replication")
	if err != nil {
		return fmt.Errorf("%s: %w", master, err)
	}
	var copies []string
	least := 0
	for _, f := range info.Parse(v.Text()) {
		switch f.Name {
		case "noloss_set":
			copies = strings.Split(f.Value, ",")
		case "noloss_min_copies":
			least, _ = strconv.Atoi(f.Value)
		}
	}
	if len(copies) <= least && slices.ContainsFunc(copies, func(one string) bool { return strings.HasPrefix(one, me.Addr+"=") }) {
		return fmt.Errorf("%s would refuse all writes without %s: no-loss operation takes %d copies of its data. "+
			"Give it another replica first, with CLUSTER MEET and CLUSTER REPLICATE %s", master, me.Addr, least, me.Master)
	}
	return nil
}

// rehome has the replicas of a master that leaves follow others. Where sentinels lead, a node cannot
// change its shard: it leaves the cluster, and joins again.
func (c *creation) rehome(ctx context.Context, me *diagnosis.ClusterNode, all []diagnosis.ClusterNode) error {
	to := neediest(all, []string{me.ID})
	for _, n := range all {
		if n.Master != me.ID || n.Is("fail") || to == "" {
			continue
		}
		err := c.tell(ctx, n.Addr, "REPLICATE", to)
		if err != nil && strings.Contains(err.Error(), "Sentinels lead") {
			via := all[slices.IndexFunc(all, func(n diagnosis.ClusterNode) bool { return n.ID == to })].Addr
			if err = Remove(ctx, n.Addr, c.Options); err == nil {
				err = Add(ctx, via, []string{n.Addr}, true, c.Options)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *creation) tell(ctx context.Context, addr string, words ...any) error {
	conn, err := client.Dial(ctx, "tcp", addr, c.Options)
	if err != nil {
		return fmt.Errorf("%s: %w", addr, err)
	}
	defer conn.Close()
	if _, err = conn.Do(ctx, append([]any{"CLUSTER"}, words...)...); err != nil {
		return fmt.Errorf("%s: %w", addr, err)
	}
	return nil
}

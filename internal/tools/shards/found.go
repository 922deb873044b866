package shards

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// found is a node as it was before anything changed.
type found struct {
	id       string
	knows    []diagnosis.ClusterNode // others, if they have met
	slots    []diagnosis.SlotRange
	follows  bool // another node
	hasKeys  bool
	sameNode string // address under which it was found already
}

// look asks a node, which stays as it is.
func (c *creation) look(ctx context.Context, i int, conn *client.Conn) error {
	me, all, err := readView(ctx, conn, c.Nodes[i])
	if err != nil {
		return err
	}
	keys, err := conn.Do(ctx, "DBSIZE")
	if err != nil {
		return err
	}
	f := found{id: me.ID, slots: me.Slots, follows: me.Master != "", hasKeys: keys.Int > 0}
	for _, n := range all {
		if n.ID != me.ID {
			f.knows = append(f.knows, n)
		}
	}
	if k := slices.Index(c.ids, me.ID); k >= 0 {
		f.sameNode = c.Nodes[k]
	}
	c.found, c.ids[i] = append(c.found, f), me.ID
	return nil
}

// mayJoin returns why a node cannot be part of the new cluster. Where two nodes have the same slots, one
// loses its keys when they meet.
func (c *creation) mayJoin(i int) error {
	f := &c.found[i]
	if f.sameNode != "" {
		return fmt.Errorf("it is the same node as %s", f.sameNode)
	}
	for _, n := range f.knows {
		if !slices.Contains(c.ids, n.ID) {
			return fmt.Errorf("it belongs to a cluster, with %s. To add nodes to that: vedette cluster add", n.Addr)
		}
	}
	first, last := c.Slots(i % c.Masters())
	switch {
	case len(f.slots) > 0 && i >= c.Masters():
		return errors.New("it has slots, and cannot become a replica")
	case len(f.slots) > 0 && !slices.Equal(f.slots, []diagnosis.SlotRange{{First: first, Last: last}}):
		return fmt.Errorf("it has the slots %v, and would get %d-%d: the keys of the others would be lost", f.slots, first, last)
	case len(f.slots) == 0 && f.hasKeys && !f.follows:
		return errors.New("it has keys. A new cluster begins with empty nodes")
	}
	return nil
}

// isThere reports whether all nodes know each other. Then they are a cluster, whatever has become of its
// slots since.
func (c *creation) isThere() bool {
	for i := range c.found {
		for k, id := range c.ids {
			if k != i && !slices.ContainsFunc(c.found[i].knows, func(n diagnosis.ClusterNode) bool { return n.ID == id }) {
				return false
			}
		}
	}
	return true
}

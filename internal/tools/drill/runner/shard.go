package runner

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/probe"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

// learnSlots finds out which slots the probe writes to, if the master leads a shard of a cluster: as
// many as there are writers, evenly from all that the shard has. They can be moved to a neighbour.
func (s *Session) learnSlots(ctx context.Context, m *admin.Master) error {
	v, err := s.d.Data(ctx, m.Addr, "CLUSTER", "NODES")
	if err != nil {
		return nil // it is in no cluster, or the trial write will say what is wrong
	}
	var own []int
	for _, n := range diagnosis.ParseNodes(v.Text(), m.Addr) {
		if !n.Is("myself") {
			if s.neighbour == "" && n.Is("master") && n.Linked && len(n.Slots) > 0 {
				s.neighbour = n.Addr
			}
			continue
		}
		for _, r := range n.Slots {
			for number := r.First; number <= r.Last; number++ {
				own = append(own, number)
			}
		}
	}
	if len(own) == 0 {
		return fmt.Errorf("%s has no slots of its cluster: there is nothing to write to", m.Addr)
	}
	for i := range min(s.o.Writers, len(own)) {
		s.slots = append(s.slots, own[i*len(own)/min(s.o.Writers, len(own))])
	}
	return nil
}

// trialKey is one that the master takes.
func (s *Session) trialKey() string {
	if len(s.slots) > 0 {
		return probe.PrefixIn(s.prefix, s.slots[0]) + "trial"
	}
	return s.prefix + "trial"
}

// movePause is the time between two attempts to move slots back.
const movePause = time.Second

// moveBack is repeated: either master may be replaced meanwhile.
func (h *hands) moveBack(ctx context.Context, o drill.Order) error {
	limited, cancel := context.WithTimeout(ctx, o.For)
	defer cancel()
	for {
		home, err := h.d.MasterAddr(ctx, h.name)
		if err == nil {
			err = h.move(ctx, o, home)
		}
		if err == nil {
			return nil
		}
		select {
		case <-limited.Done():
			return err
		case <-time.After(movePause):
		}
	}
}

// move gives the slots to the master at an address. Those that it has stay there.
func (h *hands) move(ctx context.Context, o drill.Order, to string) error {
	ctx, cancel := context.WithTimeout(ctx, o.For)
	defer cancel()
	id, err := h.d.Data(ctx, to, "CLUSTER", "MYID") // sentinels may have another name for it than the cluster
	if err != nil {
		return err
	}
	masters, err := shards.Masters(ctx, to, h.d.Access().Node)
	if err != nil {
		return err
	}
	defer shards.CloseMasters(masters)
	place := slices.IndexFunc(masters, func(m shards.Master) bool { return m.ID == id.Text() })
	if place < 0 {
		return fmt.Errorf("%s is no master of its cluster", to)
	}
	transfers, err := shards.PlanMove(masters, h.slots, place)
	if err != nil {
		return err
	}
	for _, t := range transfers {
		if err := shards.MigrateAtomically(ctx, t.Slots, masters[t.From].Node, masters[place].Node); err != nil {
			return err
		}
	}
	return nil
}

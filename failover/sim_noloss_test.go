package failover

import (
	"slices"
	"strconv"
)

// This file is a simplified model of the no-loss mode of package replication.

// noLossCommand executes NOLOSS LEAD, SET, FOLLOW or OFF.
func (w *simulation) noLossCommand(n *simNode, subcommand string, args []string) string {
	term, _ := strconv.ParseUint(args[0], 10, 64)
	if term < n.noLoss.Term {
		return "ERR stale term"
	}
	s := &n.noLoss
	s.On, s.Term, s.Leads = subcommand != "OFF", term, subcommand == "LEAD" || subcommand == "SET"
	switch subcommand {
	case "FOLLOW":
		return w.execute(n, []string{"SLAVEOF", args[1], args[2]})
	case "OFF":
		return ""
	case "LEAD":
		w.execute(n, []string{"SLAVEOF", "NO", "ONE"})
		args = args[1:]
	}
	s.Version, _ = strconv.ParseUint(args[1], 10, 64)
	s.MinCopies, _ = strconv.Atoi(args[2])
	s.MinCopies, s.Set = s.MinCopies+1, nil
	for _, member := range args[5:] {
		c, _ := ParseCopy(member)
		s.Set = append(s.Set, c)
	}
	return ""
}

// noLossInfo returns the no-loss fields of INFO. A master requests that the in-sync set be the servers
// that keep up with it, if they are enough.
func (w *simulation) noLossInfo(n *simNode) Standing {
	s := n.noLoss
	if !s.Leads {
		return s
	}
	var current []Copy
	for _, r := range w.nodes {
		if r == n || r.alive && !r.frozen && r.master == n.addr && r.link && r.lag == 0 && r.noLoss.Term == s.Term {
			current = append(current, Copy{Addr: r.addr, ID: r.noLoss.Copy})
		}
	}
	if s.Stuck = len(current) < s.MinCopies; !s.Stuck && !slices.Equal(current, s.Set) {
		s.Wish = current
	}
	return s
}

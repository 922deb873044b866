package failover

import "slices"

// A server may be known by two addresses, for example by host name and by IP address, or because it has
// two interfaces. Such duplicates are detected by run ID. The server is counted once, at the first
// known address that responds.

// isAlias reports whether n is a duplicate address of another node. Aliases are hidden and never
// reconfigured; otherwise the master could be told to replicate from itself.
func (w *watch) isAlias(n *node) bool {
	if n == w.master || n.runID == "" {
		return false
	}
	return n.runID == w.master.runID || w.mayHaveAliases && w.canonicalNode(n.runID) != n
}

// canonicalNode returns the first responsive node with the run ID, or else the first node with it.
func (w *watch) canonicalNode(runID string) (first *node) { // nil if there is none
	for _, n := range w.nodes {
		switch {
		case n.probe || n.runID != runID:
		case n.up && !n.sdown.down:
			return n
		case first == nil:
			first = n
		}
	}
	return first
}

// setRunID records the run ID of n and checks for aliases.
func (w *watch) setRunID(n *node, runID string) {
	n.runID = runID
	w.mayHaveAliases = w.mayHaveAliases || runID != "" && slices.ContainsFunc(w.nodes, func(o *node) bool { return o != n && o.runID == runID })
}

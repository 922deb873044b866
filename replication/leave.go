package replication

import "slices"

// A replica that is about to stop appends "LEAVING 1" to its ACKs. It keeps acknowledging while the master
// has it removed from the in-sync set, so no reply waits for that Raft commit. The master then closes the
// connection, which tells the replica to proceed. Older masters ignore the option.

// appendLeaving appends the LEAVING option to the arguments of an ACK, if it applies.
func (o *Options) appendLeaving(args []string) []string {
	if o.Leaving == nil || !o.Leaving() {
		return args
	}
	return append(args, "LEAVING", "1")
}

// isLeaving reports whether r, which may be nil, has asked to leave the in-sync set.
func (r *Replica) isLeaving() bool { return r != nil && r.leaving }

// mayRelease reports whether a leaving replica gains nothing by waiting: it is outside the in-sync set, or
// the set has its minimum size and no other replica is joining.
func (l *masterState) mayRelease(r *Replica) bool {
	joining := slices.ContainsFunc(l.members, func(m *member) bool { return !m.committed })
	return l.member(r.copyID) == nil || !joining && l.committedSize() <= l.minReplicas+1
}

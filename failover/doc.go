// Package failover makes the decisions of a sentinel. It does not act on them.
//
// [Agreed] is the state that a sentinel cluster replicates through Raft: the monitored masters with
// their settings, addresses, config epochs and replicas, the failovers in progress, and the failover
// history. A [Command] changes it.
//
// [Machine] is the state machine of one sentinel. [Machine.Step] consumes one [Event] (a clock tick, a
// reply, a committed entry) and returns the Actions to execute. The caller performs the I/O and feeds the
// results back as Events. Methods such as [Machine.Master] and [Machine.Facts] return the data for the
// SENTINEL commands.
//
// The package uses no goroutines, clocks, randomness, sockets or locks. The same Events always produce
// the same Actions, so a list of Events reproduces any bug.
//
// # Structure
//
// DESIGN.md explains the invariants and walks through a failover. The Machine wires these internal
// packages together (watch.go), and runs them in phases (reconcile.go):
//
//   - state: the replicated state and the Raft commands;
//   - monitor: links, SDOWN, ODOWN and identity, which make up the topology;
//   - promotion: the rule for which server may be master (rule.go);
//   - sequence: the steps of a failover (table.go);
//   - noloss, shards: the reconcilers for no-loss mode and for Redis Cluster shards.
//
// Types such as [Master] and [Settings] are aliases. Their fields and methods are documented with the
// type that they refer to:
//
//	go doc github.com/vedette-ha/vedette/failover/internal/state.Master
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/
package failover

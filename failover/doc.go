// Package failover is the decision logic of a sentinel. It performs no I/O.
//
// [Agreed] is the state that a sentinel cluster replicates through Raft: the monitored masters with
// their settings, addresses, config epochs and replicas, the failovers in progress, and the failover
// history. [Machine] is the state machine of one sentinel: it tracks which instances respond, which
// peers report a master down, and the progress of its own failovers. [Machine.Step] consumes one
// [Event] (a clock tick, a reply, a committed entry) and returns the Actions to execute. The caller
// performs the I/O and feeds the results back as Events.
//
// The package uses no goroutines, clocks, randomness, sockets or locks. The same Events always produce
// the same Actions, so a list of Events reproduces any bug.
//
// # Invariants
//
//   - A master has at most one failover claim at a time, and each claim gets a new epoch.
//   - A failover advances only through Raft entries that name its expected state ([Stand]), so stale
//     proposals are rejected.
//   - Only the failover leader promotes a replica, only the committed target, and only while it holds a
//     lease from the Raft leader.
//   - Only the Raft leader repairs roles, and never between a claim and its switch.
//   - In no-loss mode, only a member of the in-sync set becomes master, unless the operator accepts
//     data loss or prefers availability.
//
// # Terms
//
//   - replica set: a master and its replicas.
//   - watch: a sentinel's monitoring state for one replica set.
//   - node: a data server in a replica set, in any role.
//   - probe: a node whose membership is unconfirmed. It is polled, but hidden from clients.
//   - SDOWN, ODOWN: subjectively down (for one sentinel) and objectively down (for a quorum), as in
//     Redis.
//   - failover claim: the Raft entry that grants one sentinel the right to fail over a master.
//   - failover leader (Claimant): the sentinel that holds the claim. It need not be the Raft leader.
//   - switch: the committed change of a master's address.
//   - lineage: the replication history of a dataset, as a chain of replication IDs.
//   - no-loss mode: synchronous replication. The in-sync set lists, by copy ID, the servers that have
//     every acknowledged write.
//   - passive mode: a sentinel without a Raft quorum follows the decisions of Redis Sentinels.
//
// # Files, in reading order
//
//   - replicated state: addr.go, settings.go, command.go, agreed.go, agreed_masters.go,
//     agreed_failover.go;
//   - input and output: event.go, action.go;
//   - state machine: machine.go (event dispatch), instance.go (per-instance state);
//   - failover phases: discovery.go, detection.go, odown.go, claim.go, run.go, select.go, promote.go,
//     coordinate.go, reconfigure.go, repair.go, record.go;
//   - dataset selection: agreed_lineage.go, positions.go, newest.go, confirm.go, guard.go,
//     lost_writes.go;
//   - whom to trust: identity.go, apparent_addr.go, other_deployment.go;
//   - no-loss mode: noloss_state.go, noloss_control.go, noloss_recovery.go;
//   - replies to SENTINEL commands: view.go, facts.go.
//
// Most other files handle one special case, described in their first comment.
//
// To add a Raft command, implement [Body] in the file for its subject and register it in command.go.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/
package failover

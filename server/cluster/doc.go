// Package cluster implements the Redis Cluster protocol for one node, as a state machine without I/O.
//
// A [State] holds this node's view of the cluster: the nodes, the slot map and the epochs. It is owned
// by the server's event loop and uses no locks, clocks, sockets or files. The caller feeds events to
// its methods and executes the [Action]s that [State.Take] returns.
//
// A server uses it as follows:
//   - At startup, call [New], or [Load] with the contents of nodes.conf.
//   - For each command, call [State.Route] with its slot. If [Serve] is set, execute the command
//     locally. Otherwise use [State.Owner], [State.Migrating], [State.Importing] and [State.Up] to
//     choose a redirect or an error.
//   - Each CLUSTER subcommand has a method in commands.go. Error texts match Redis's replies without
//     the "-ERR " prefix.
//   - Call [State.Tick] about ten times per second and [State.Turn] once per event-loop iteration, then
//     execute the actions. Report the result of a [Save] with [State.Saved].
//   - Report events on a cluster bus [Link] with [State.Accept], Connected, Received and Lost.
//
// Votes and slot claims are sent only after they are persisted in nodes.conf; see persist.go.
//
// A shard is a master and its replicas. A claim is the set of slots that a master advertises, versioned
// by its config epoch; the higher epoch wins a conflict. The current epoch is the highest epoch that
// any node has used. A cluster is supervised if sentinels, rather than elections, choose its masters;
// see authority.go.
//
// The package has no access to keys. Methods that depend on a key count take it as an argument.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/
package cluster

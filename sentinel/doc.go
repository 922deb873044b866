// Package sentinel runs a sentinel: it performs the I/O for the state machine in package failover and
// serves clients.
//
// There are three kinds of goroutines. The event loop (loop.go) owns a [failover.Machine], feeds it one
// event at a time and executes the actions it returns. Each link (package link) maintains a connection
// to a data node or peer sentinel. Each session (session.go) serves one client. Links and sessions
// never access the state machine directly: they queue events or closures for the event loop. Package
// quorum appends commands to the Raft log, and committed commands reach the event loop as events.
//
// The event loop makes no blocking calls. File I/O, DNS lookups, scripts and Raft proposals run in
// separate goroutines, all owned and awaited by [Sentinel.Run].
//
// Reading order: sentinel.go (types), run.go (startup and shutdown), loop.go, act.go (actions to
// network I/O), reports.go (network input to events), node_links.go, session.go, dispatch.go,
// outbox.go, and then commands_*.go. Package config reads and writes sentinel.conf.
//
// The package does not import the data server or the Raft library.
//
// # Idle CPU usage
//
// Wake-ups dominate the cost of an idle sentinel, so periodic work is infrequent and batched:
//   - A master is pinged once a second, or ten times per down-after-milliseconds if that is under ten
//     seconds. Replicas are pinged along with their master. Peers are pinged once a second, along with
//     the next master due.
//   - Hello messages published on a master propagate to its replicas. A synced replica is sent one
//     directly only every fifth period, provided the sentinel cluster is formed, the master is healthy
//     and no Redis Sentinel is present.
//   - Replicas can only be discovered from a live master. The Raft leader polls each master every 900
//     ms (INFO replication); followers learn of replicas from the Raft log.
//   - The leader sends heartbeats every 100 to 200 ms and has a 400 ms leader lease. Followers start an
//     election 500 to 750 ms after the last heartbeat.
//
// At startup, at most 64 links connect concurrently. A link releases its slot on the node's first reply
// or after 200 ms, so unreachable nodes do not delay the rest. A node's Pub/Sub link is opened once its
// command link is up.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/
package sentinel

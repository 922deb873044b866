// Package sentinel carries out what package failover decides, and serves the clients of a sentinel.
//
// It has three kinds of goroutines. The loop (loop.go) owns a [failover.Machine]: it gives the machine
// one event after the other, and carries out the actions that come back. Each link (package link) talks to a
// data node or another sentinel. Each session (session.go) serves a client of the sentinel port. Links
// and sessions never touch the machine: they send events to the loop's queue, or functions for the loop
// to run. Package quorum puts commands into the log that all sentinels share. A committed command comes
// back to the loop as an event.
//
// The loop calls nothing that blocks: files, host names, scripts and proposals have goroutines of their
// own. [Sentinel.Run] owns them all and returns when they have ended.
//
// Reading order: sentinel.go (the types), run.go (start and end), loop.go, act.go (from an action to the
// network) and reports.go (from the network to an event); node_links.go; session.go, dispatch.go and
// outbox.go, then a file of commands for each family. Package config reads and writes sentinel.conf.
//
// The package does not depend on the data server, nor on the Raft library.
//
// # What an idle sentinel costs
//
// The cost is the number of its wake-ups. So routine work is rare and done together:
//
//   - A master is pinged once a second, and ten times within down-after-milliseconds if that is
//     shorter than ten seconds. Replicas are pinged with their master, and other sentinels once a
//     second with the next master that is due.
//   - A hello that is published on a master also arrives at its replicas. A replica in sync gets one
//     of its own only in every fifth period, as long as the cluster is formed, the master is well and
//     there is no sentinel of Redis.
//   - Only a master can name its replicas, and not any more when it is dead. The Raft leader asks
//     each master every 900 ms (INFO replication). The others learn the replicas from the log.
//   - The leader sends heartbeats every 100 to 200 ms, and leads for 400 ms without an answer. The
//     others become candidates 500 to 750 ms after the last one.
//
// A sentinel that starts opens 64 links at a time. A link makes room for the next one at the node's first
// reply, or after 200 ms, so that nodes that cannot be reached do not delay the others. The Pub/Sub link
// of a node is opened when its command link is up.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/
package sentinel

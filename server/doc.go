// Package server is the data server: one goroutine, the loop, that owns every
// session, every key and every counter.
//
// A turn of the loop (loop.go) waits for ready connections, reads and executes
// what they sent, runs what other goroutines posted to the inbox, runs due timers
// and writes each socket once. Command code therefore takes no lock, and a
// transaction is atomic because nothing else runs. Slow work (files, fsync, DNS,
// handshakes, big frees) happens on another goroutine, whose results come back
// through [loop.Loop.Post].
//
// Reading order: server.go (what there is), session.go (a client), loop.go (a
// turn), dispatch.go (what is checked before a command runs), host.go (what commands
// ask of the server), effects.go (how a write leaves it), tracking.go (how clients with
// a cache hear of it). Commands about the server and its clients are here, in the file of their subject;
// those on keys are in package command, and Server.families lists the packages that have others.
//
// The packages below this one know no sessions. Those that need the server have an interface Host, which
// a small type here implements: aof.go, cluster_host.go, scripting_host.go, search.go, migrate.go.
//
// # Loading
//
// Package loader reads files on two goroutines: one decodes them, one builds the large collections. The
// loop puts keys in their place, runs the commands of an append-only file (loading_player.go), and
// answers clients in between. Clients wait for the first 100 ms, so that nobody hears of a short load.
// A run of commands that only fills one collection is built in advance, too: if the key is there when
// its turn comes, the commands run instead. Unless clients are served meanwhile, memory comes in the
// kernel's huge pages: with small ones, page faults take a quarter of the processor time.
//
// # Commands that wait
//
// A command that waits for keys, such as BLPOP, stands in the queue of each of them. A change marks
// the key as ready. After the command or transaction that made the change, the waiting commands run
// again from the start, the one that has waited longest first.
//
// # Memory
//
// Used memory is counted as it changes: cells, tables, values on the heap, buffers of sessions, and
// the replication history up to repl-backlog-size. It does not include the output that replicas have
// yet to read, garbage, and reserves of the allocators; INFO memory shows those.
package server

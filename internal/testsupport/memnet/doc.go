// Package memnet is an in-memory network for tests, with connections that behave like TCP.
//
// A [Network] has hosts, identified by IP address. [Host.Listen] and [Host.Dial] return a net.Listener
// and a net.Conn with working deadlines. Buffers are bounded, so a writer blocks if its peer does not
// read. Methods inject faults: process kills, power loss, one-way or two-way partitions, latency, and
// SIGSTOP-like freezes. As with TCP retransmission, data blocked by a partition is delivered once it
// heals, unless the connection was reset.
//
// All blocking uses channels and timers, so a network runs deterministically in a testing/synctest
// bubble. Not for production use.
package memnet

// Package netpoll opens listeners and turns accepted connections into ones an
// event loop can drive without ever blocking.
//
// [Serve] accepts (through redcon's server, whose readers stay out of the way:
// see docs/decisions) and hands each connection on. A [Poller] tells the loop
// which connections are ready: sockets, with TLS or not, through epoll on Linux,
// everything else (in-memory transports, other platforms) through one reading and
// one writing goroutine per connection. The loop sees one [Conn] either way.
//
// [Poller.Spread] gives the sockets to threads that read and write them for the loop, which
// is told of bytes then, and of nothing else: see crew. A connection moves between the loop
// and threads while it is used.
//
// It knows nothing of RESP, sessions or commands.
package netpoll

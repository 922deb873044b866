// Package frontend is where clients reach a process, whether it is a data server or a sentinel.
//
// [Listeners] open port, tls-port and the Unix socket, do the handshakes, and pass on the
// connections that may be served.
//
// A [Table] has the commands of a process. What a command is (arity, flags, key positions, ACL
// categories, arguments) is data: commands.jsonl, one line a command, for both roles. What it
// does is a [Row]: a name and a function of the role's own type. A row without a line, or a
// second row of one name, is a bug that stops the start.
//
// [Clients] and [Said] are for the CLIENT commands, [Subscribers] knows who listens to which channel,
// [Pause] which commands wait, and [Strangers] which clients have not logged in. Each role has its
// own type of session: a data server's belong to one loop, a sentinel's have goroutines.
//
// The package knows nothing of keys, and nothing of failovers.
package frontend

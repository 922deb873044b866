// Package child runs programs that listen on a port of 127.0.0.1 and end with us: a [Process] is one
// of them, and [Ports] has a free port for each. It knows no protocol but PING.
package child

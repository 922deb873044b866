// Package heartbeat subscribes to a data server's heartbeats. It reports what it hears; the caller
// decides what that means.
//
// A subscriber authenticates on the normal port and sends PING with the message [Request]. A server that
// supports heartbeats then sends one [info.Beat] as a simple string every [Interval], and accepts no
// further commands. Redis and older versions echo the message. The subscriber acknowledges each heartbeat
// with a newline. The server pauses without those, so a connection that fails in either direction falls
// silent.
//
// The server's side is in server/internal/beats, and server/DESIGN.md specifies the protocol.
package heartbeat

import "time"

const (
	// Request is the PING message that subscribes to heartbeats.
	Request = "__vedette__:heartbeats"
	// RestartOrder begins the line with which a subscriber makes the server restart. The ID of the request that must
	// still be running follows. The subscriber needs the permission for REPLICAOF or SLAVEOF.
	RestartOrder = "restart "
	// Interval is the time between heartbeats.
	Interval = 100 * time.Millisecond
	// SilentAfter is how long a [Listener] waits for a heartbeat before it reports [Silent] and opens
	// another connection. It tolerates one lost packet.
	SilentAfter = 250 * time.Millisecond
	// Window is the number of heartbeats that a server sends after the latest acknowledgement. FirstWindow
	// applies before the first one, which takes a round trip.
	Window, FirstWindow = 3, 10
	// AbandonedAfter is how long a server keeps a subscription on which it receives nothing.
	AbandonedAfter = 10 * time.Second
)

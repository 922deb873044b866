package session

import (
	"bytes"

	"github.com/vedette-ha/vedette/internal/resp"
)

// A session that is passed through cannot match replies with requests, and so cannot hold one. In no-loss mode over
// Redis, only MONITOR and the replication commands are passed through, and the session ends at the first request that
// would need a marker.

const errUntracked = "ERR In no-loss mode, the proxy cannot confirm requests on a connection that uses MONITOR, SYNC, CLIENT REPLY, " +
	"SCRIPT DEBUG, or SUBSCRIBE inside MULTI. The command was not executed"

// guard checks the requests of a session that is passed through, and removes markers from its output.
type guard struct {
	in     Buffer // an incomplete request
	parser resp.Parser

	out    Buffer // an incomplete frame
	framer framer
	// scanned is the number of bytes of out that framer has consumed.
	scanned int
	// raw is set once the output is a replication stream, whose offsets must not change.
	raw bool
}

// passThroughGuarded handles a request after which replies cannot be tracked. No other request is in flight.
func (s *Session) passThroughGuarded(r *request, encoded []byte) {
	switch {
	case r.size == 0:
		s.fail("ERR "+s.parseErr.Error(), ServerClosed)
	case s.state.multi != nil || s.streamed > 0 || !mayPassThrough(s.shared.parse(encoded)[0]):
		s.fail(errUntracked, ServerClosed)
	default:
		input := bytes.Clone(s.in.Bytes()[r.gap:])
		s.requests = requests{} // so that the input is forwarded only through the guard
		s.link.guard = new(guard)
		s.passThrough()
		if s.phase == Passthrough {
			s.guardInput(input)
		}
	}
}

func mayPassThrough(command []byte) bool {
	return resp.Is(command, "MONITOR") || resp.Is(command, "REPLCONF") || startsReplication(command)
}

func startsReplication(command []byte) bool {
	return resp.Is(command, "SYNC") || resp.Is(command, "PSYNC")
}

// guardInput forwards the complete requests in p, up to the first that would need a marker.
func (s *Session) guardInput(p []byte) {
	g := s.link.guard
	for g.in.Append(p); ; {
		args, n, err := g.parser.Next(g.in.Bytes(), &s.shared.limits)
		switch {
		case err != nil, n == 0 && g.in.Len() > window:
			s.Close(ServerClosed)
			return
		case n == 0:
			return
		case len(args) == 0:
		case s.dependsOnData(s.shared.classes.classify(args)): // even if the mode has ended, because it may begin again
			if !g.raw {
				s.ToClient.Append([]byte("-" + errUntracked + "\r\n"))
			}
			s.Close(ServerClosed)
			return
		case startsReplication(args[0]):
			g.raw = true
		}
		s.ToServer.Append(g.in.Bytes()[:n])
		g.in.Discard(n)
	}
}

// copyOutput appends the complete frames in p to dst, except for markers.
func (g *guard) copyOutput(dst *Buffer, p []byte) {
	for g.out.Append(p); g.out.Len() > 0; {
		n, done, err := g.framer.scan(g.out.Bytes()[g.scanned:])
		if g.raw = g.raw || err != nil; g.raw {
			dst.Append(g.out.Bytes())
			g.out.Discard(g.out.Len())
			g.scanned = 0
			return
		}
		g.scanned += n
		if !done {
			return
		}
		if frame := g.out.Bytes()[:g.scanned]; !isMarkerMessage(frame) && !monitorsMarker(frame) {
			dst.Append(frame)
		}
		g.out.Discard(g.scanned)
		g.scanned = 0
	}
}

// monitorsMarker reports whether a frame is the line that MONITOR shows for a marker.
func monitorsMarker(frame []byte) bool {
	_, command, _ := bytes.Cut(frame, []byte(`"`))
	return frame[0] == '+' && hasPrefix(command, `PUBLISH" "`+channelPrefix)
}

func (g *guard) memory() int {
	if g == nil {
		return 0
	}
	return g.in.Cap() + g.out.Cap()
}

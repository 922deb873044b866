package cluster

import (
	"bytes"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// Any nodes.conf that loads must survive a save and load round trip unchanged.
func FuzzLoad(f *testing.F) {
	me := id(1) + " 10.0.0.1:7000@17000,one.example,tls-port=7100,shard-id=" + id(9) + " myself,master - 0 0 3 connected 0-2 5 [5->-" + id(2) + "] [7-<-" + id(2) + "]\n"
	other := id(2) + " 10.0.0.2:7000@17000 master,fail? - 5 7 4 disconnected 7-16383\n"
	f.Add([]byte(me + other + "vars currentEpoch 8 lastVoteEpoch 4 outdated-slots 3-4,6\n"))
	f.Add([]byte(me + other + id(3) + " :0@0 slave,noaddr " + id(2) + " 0 0 4 disconnected\nvars currentEpoch 1 lastVoteEpoch 0\n"))
	f.Add([]byte(id(1) + " ::1:7000 myself,slave " + id(2) + " 0 0 0 connected\n" + other))
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := Load(text, config(), options(), start)
		if err != nil {
			return
		}
		written := s.File()
		again, err := Load(written, config(), options(), start)
		if err != nil {
			t.Fatalf("%q was saved as\n%s\nwhich fails to load: %v", text, written, err)
		}
		if twice := again.File(); !bytes.Equal(written, twice) {
			t.Errorf("written as\n%s\nand then as\n%s", written, twice)
		}
	})
}

// No packet sequence may crash the node or make its nodes.conf unloadable. Each byte of order selects
// the link for the next packet; values above 127 also advance the clock.
func FuzzReceived(f *testing.F) {
	for _, t := range []wire.Type{wire.Ping, wire.Pong, wire.Meet, wire.Fail, wire.Update, wire.AuthRequest, wire.AuthAck, wire.ManualStart} {
		p := &wire.Packet{Type: t, Failed: id(3), Claim: &wire.Claim{Owner: id(2), ConfigEpoch: 9}, Header: wire.Header{Sender: id(2),
			CurrentEpoch: 9, ConfigEpoch: 9, IP: "10.0.0.2", Port: 7000, BusPort: 17000, Flags: uint16(Master)}}
		if t <= wire.Meet {
			p.Gossip = []wire.Gossip{{ID: id(7), IP: "10.0.0.7", Port: 7000, BusPort: 17000, Flags: uint16(Master)}, {ID: id(3), Flags: uint16(Suspect)}}
			p.Extensions = []wire.Extension{wire.NewName(wire.Hostname, "two.example"), wire.NewShardID(id(8)), wire.NewForgotten(id(4), 60)}
		}
		f.Add(p.Append(nil), p.Append(nil), []byte{0, 1, 2, 3, 200})
	}
	f.Fuzz(func(t *testing.T, one, two []byte, order []byte) {
		m := newTestNode(t)
		unidentified := m.Accept(nil, "10.0.0.9", "10.0.0.1", m.now)
		for i, sender := range order[:min(len(order), 30)] {
			b := [][]byte{one, two}[i%2]
			if n, err := parseWhole(b); err == nil {
				l := m.links[id(int(sender%4)+1)]
				if l == nil {
					l = unidentified
				}
				m.Received(l, n, m.now)
			}
			m.drainActions()
			if sender > 127 {
				m.Tick(m.now.Add(time.Duration(sender) * 100 * time.Millisecond))
			}
		}
		if _, err := Load(m.File(), m.conf, options(), m.now); err != nil {
			t.Errorf("cannot reload nodes.conf: %v\n%s", err, m.File())
		}
	})
}

func parseWhole(b []byte) (*wire.Packet, error) {
	if len(b) < wire.HeadBytes {
		return nil, wire.ErrUnknown
	}
	if n, err := wire.Length(b, 100); err != nil || n != len(b) {
		return nil, wire.ErrUnknown
	}
	return wire.Parse(b)
}

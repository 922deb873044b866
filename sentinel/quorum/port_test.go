package quorum

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
)

// A client that knows the IDs but not the cluster key can neither open a Raft stream nor propose.
func TestAcceptorChecksProof(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		meta, leader := b.nodes[0].q.local.Meta(), b.leader()
		conn, err := leader.host.Dial(t.Context(), "tcp", leader.addr())
		check(t, err)
		defer conn.Close()
		_, err = conn.Write(resp.AppendCommandString(nil, "SENTINEL", "RAFT", "CONNECT",
			meta.Cluster, meta.ServerID(), leader.q.local.Meta().ServerID(), "nonce"))
		check(t, err)
		r := resp.NewReader(conn, resp.DefaultReaderLimits())
		if v, err := r.Read(); err != nil || len(v.Array) != 2 {
			t.Fatalf("%+v, %v", v, err)
		}
		_, err = io.WriteString(conn, strings.Repeat("0", 64)+"\r\n")
		check(t, err)
		if v, err := r.Read(); err != nil || !strings.Contains(v.Text(), peerconn.ErrWrongProof.Error()) {
			t.Errorf("a wrong proof: %+v, %v", v, err)
		}
		var w resp.Writer
		leader.q.HandleCommand(t.Context(), nil, byteArgs("PROPOSE", meta.Cluster, leader.q.local.Meta().ServerID(), "", "{}", "0"), &w)
		if !strings.Contains(string(w.Buf), peerconn.ErrWrongProof.Error()) {
			t.Errorf("PROPOSE without the key: %q", w.Buf)
		}
	})
}

func byteArgs(ss ...string) [][]byte {
	var bs [][]byte
	for _, s := range ss {
		bs = append(bs, []byte(s))
	}
	return bs
}

// No SENTINEL RAFT input may cause a panic, and an accepted handshake must survive an encoding round
// trip.
func FuzzPeerCommands(f *testing.F) {
	g, err := json.Marshal(peers.Handshake{Version: 1, ID: idA, Server: idA + "-x", Addr: "h:1", Reach: []string{idB}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add("HELLO", g)
	f.Add("JOIN", []byte(`{"cluster":"c","key":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=","need":1,"founder":"`+idA+`","server":"x"}`))
	f.Add("CONNECT", []byte("x"))
	q, err := New(Config{
		MyID: idB, Store: NewMemoryDisk().Open(), Initial: fileState("m", 2, 0),
		Announce: func() string { return "h:2" }, Options: func() client.Options { return client.Options{} },
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, sub string, body []byte) {
		var w resp.Writer
		q.HandleCommand(t.Context(), nil, [][]byte{[]byte(sub), body}, &w)
		if len(w.Buf) == 0 {
			t.Error("no reply")
		}
		g, err := peers.DecodeHandshake(body)
		if err != nil {
			return
		}
		again, err := json.Marshal(g)
		if err != nil {
			t.Fatal(err)
		}
		if len(again) > peers.MaxHandshakeBytes {
			return // JSON escaping can push the re-encoded handshake over the limit
		}
		back, err := peers.DecodeHandshake(again)
		if err != nil {
			t.Fatal(err)
		}
		if twice, err := json.Marshal(back); err != nil || string(twice) != string(again) {
			t.Errorf("%s\nread back as %s, %v", again, twice, err)
		}
	})
}

package quorum

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
)

const theSecret, newSecret = "correct horse battery staple", "four other words altogether"

// secretRequired reports whether all nodes enforce the cluster-secret.
func secretRequired(nodes ...*testNode) bool {
	return !slices.ContainsFunc(nodes, func(n *testNode) bool { return n.q.Status().Secret != SecretRequired })
}

func (b *testCluster) setSecret(secret string, nodes ...*testNode) {
	for _, n := range nodes {
		n.secret = secret
	}
}

// Sentinels that share the secret form a cluster. One with a different secret or none is rejected and
// reported until it gets the right secret.
func TestSecretAdmits(t *testing.T) {
	for what, wrong := range map[string]string{"none": "", "another": newSecret} {
		t.Run(what, func(t *testing.T) {
			simulate(t, 4, 2, func(t *testing.T, b *testCluster) {
				b.setSecret(theSecret, b.nodes[:3]...)
				rogue := b.nodes[3]
				rogue.secret = wrong
				b.startAll()
				b.announceAll()
				b.await(20*time.Second, "formed by those with the secret", func() bool { return formed(b.nodes[:3]...) })
				b.announceAll()
				time.Sleep(10 * time.Second)
				if !formed(b.nodes[:3]...) || !secretRequired(b.nodes[:3]...) || rogue.q.Status().Formed {
					t.Fatalf("%+v", b.nodes[0].q.Status())
				}
				for _, n := range b.nodes[:3] {
					if s := n.q.Status(); !slices.Equal(s.Strangers, []string{rogue.addr()}) || s.Foreign > 0 {
						t.Errorf("sentinel %d reports rejected peers %v and %d Redis Sentinels", n.n, s.Strangers, s.Foreign)
					}
				}
				if err := rogue.q.SetSecret(theSecret); err != nil {
					t.Fatal(err)
				}
				b.await(10*time.Second, "formed by all", func() bool { return formed(b.nodes...) && secretRequired(b.nodes...) })
				if s := b.nodes[0].q.Status(); len(s.Strangers) > 0 {
					t.Errorf("still reported as rejected: %v", s.Strangers)
				}
			})
		})
	}
}

// A secret is added, rotated and removed one sentinel at a time, by restart or at runtime. No sentinel
// loses its membership.
func TestRollingSecretRotation(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.startAll()
		b.announceAll()
		b.await(20*time.Second, "formed", func() bool { return formed(b.nodes...) })
		wantHealthy := func(when string) {
			b.await(10*time.Second, "healthy "+when, func() bool { return formed(b.nodes...) })
			if _, err := b.nodes[0].monitor(strings.ReplaceAll(when, " ", "-")); err != nil {
				t.Fatalf("%s: %v", when, err)
			}
		}
		for _, n := range b.nodes {
			n.secret = theSecret
			n.kill()
			n.start()
			n.discover(b.nodes...)
			wantHealthy("with a file " + n.addr())
		}
		b.await(10*time.Second, "closed", func() bool { return secretRequired(b.nodes...) })
		for _, next := range []string{newSecret, ""} {
			for _, n := range b.nodes {
				if err := n.q.SetSecret(next); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
				wantHealthy("after " + n.addr() + next)
			}
			b.await(2*time.Minute, "settled", func() bool {
				return !slices.ContainsFunc(b.nodes, func(n *testNode) bool { return n.q.Status().Secret == SecretChanging })
			})
		}
		if s := b.nodes[0].q.Status().Secret; s != SecretNone {
			t.Error(s)
		}
	})
}

// Retiring a secret closes every Raft connection. The leader keeps its role, however many it had pooled.
func TestSecretRotationCausesNoElection(t *testing.T) {
	for i := range 12 {
		simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
			b.setSecret(theSecret, b.nodes...)
			if prompt := i%2 == 0; prompt {
				b.formPrompt()
			} else {
				b.formAll()
			}
			b.eachPair(func(from, to string) { b.net.Delay(from, to, time.Duration(1+i/4)*time.Millisecond, time.Millisecond) })
			for _, n := range b.nodes {
				n.disk.SetDelay(5 * time.Millisecond)
			}
			leader := b.leader()
			term := leader.q.Status().Term
			for j := range 30 { // commits fill the pools
				if _, err := b.follower().monitor(fmt.Sprint("m", j)); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Duration(i) * 23 * time.Millisecond)
			for _, n := range b.nodes {
				if err := n.q.SetSecret(newSecret); err != nil {
					t.Fatal(err)
				}
			}
			b.await(2*time.Minute, "rotated", func() bool { return secretRequired(b.nodes...) })
			time.Sleep(5 * time.Second)
			if st := leader.q.Status(); !st.Leading || st.Term != term {
				t.Errorf("case %d: the term rose from %d to %d", i, term, st.Term)
			}
		})
	}
}

// A member whose cluster-secret line is missing or wrong keeps working, because it may be needed for a
// majority. The other members report it.
func TestMemberWithMissingSecret(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.setSecret(theSecret, b.nodes...)
		b.startAll()
		b.announceAll()
		b.await(20*time.Second, "formed", func() bool { return formed(b.nodes...) && secretRequired(b.nodes...) })
		misconfigured := b.nodes[1]
		misconfigured.kill()
		misconfigured.secret = ""
		misconfigured.start()
		misconfigured.discover(b.nodes...)
		b.await(10*time.Second, "all members back", func() bool { return formed(b.nodes...) })
		b.await(10*time.Second, "named", func() bool { return slices.Equal(b.nodes[0].q.Status().Lacking, []string{misconfigured.id}) })
		b.nodes[2].kill()
		b.await(10*time.Second, "a commit with the misconfigured member", func() bool {
			_, err := b.nodes[0].monitor("other")
			return err == nil
		})
	})
}

// An attacker without the secret who can publish hello messages and reach the port learns nothing and
// changes nothing.
func TestRogueWithoutSecret(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.setSecret(theSecret, b.nodes...)
		b.startAll()
		b.announceAll()
		b.await(20*time.Second, "formed", func() bool { return formed(b.nodes...) && secretRequired(b.nodes...) })
		victim, rogue := b.nodes[0], b.net.Host("10.0.0.66")
		meta := victim.q.local.Meta()
		conn, err := rogue.Dial(t.Context(), "tcp", victim.addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		g, _ := json.Marshal(peers.Handshake{Version: peers.HandshakeVersion, ID: idA, Server: idA + "-1", Addr: "10.0.0.66:26379",
			Cluster: "x", Ready: true, Voters: 9, Decided: true, Supersedes: []string{meta.Cluster}})
		member := b.nodes[1].q.prober.LocalHandshake()
		member.Addr = "10.0.0.66:26379"
		m, _ := json.Marshal(member)
		for _, args := range [][]string{
			{peerconn.SubHello, string(g)},
			{peerconn.SubHello, string(m)},
			{peerconn.SubJoin, "{}"},
			{peerconn.SubPropose, meta.Cluster, meta.ServerID(), "", "{}", "0"},
			{peerconn.SubAsk, meta.Cluster, meta.ServerID(), removeKind, idA, "0"},
		} {
			var w, reply resp.Writer
			w.Array(2 + len(args))
			for _, a := range append([]string{"SENTINEL", "RAFT"}, args...) {
				w.BulkString(a)
			}
			if _, err := conn.Write(w.Buf); err != nil {
				t.Fatal(err)
			}
			reply.Error(ReplyUnproven)
			got := make([]byte, len(reply.Buf))
			if _, err := io.ReadFull(conn, got); err != nil || string(got) != string(reply.Buf) {
				t.Errorf("%s: %q, %v", args[0], got, err)
			}
		}
		if at, all := victim.q.Heard(idA, "10.0.0.66:26379", "text", "0"); at != "" || all {
			t.Errorf("a hello message without a valid MAC yielded address %q", at)
		}
		time.Sleep(5 * time.Second)
		if !formed(b.nodes...) {
			t.Error("the cluster membership changed")
		}
	})
}

// A replayed hello message cannot add a peer or supply anything but an address, and does not lastingly
// revert a peer to an old address.
func TestReplayedHello(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.setSecret(theSecret, b.nodes...)
		b.startAll()
		b.announceAll()
		b.await(20*time.Second, "formed", func() bool { return formed(b.nodes...) && secretRequired(b.nodes...) })
		a, moved := b.nodes[0], b.nodes[1]
		text := "a hello of its former address"
		code := moved.q.SignHello(text)
		if code == "" {
			t.Fatal("hellos are not signed")
		}
		at, all := a.q.Heard(moved.id, "10.0.0.99:26379", text, code)
		if at != moved.addr() || all {
			t.Errorf("Heard returned address %s, trusted=%v", at, all)
		}
		if at, _ := a.q.Heard(idB, "10.0.0.98:26379", text, code); at != "" {
			t.Errorf("an unauthenticated peer was accepted at %s", at)
		}
		time.Sleep(5 * time.Second)
		if got := a.q.peers.AddrOf(moved.q.local.Meta().ServerID()); got != moved.addr() || !formed(b.nodes...) {
			t.Errorf("the peer's address is %s", got)
		}
	})
}

// A man in the middle whose address appeared in a hello message can relay traffic between two
// sentinels, but cannot read or modify it.
func TestRelayLearnsNothing(t *testing.T) {
	simulate(t, 2, 2, func(t *testing.T, b *testCluster) {
		b.setSecret(theSecret, b.nodes...)
		b.startAll()
		// Learning a peer's key closes all idle connections, so it must precede the one through the relay.
		for _, n := range b.nodes {
			n.discover(b.nodes...)
		}
		b.await(20*time.Second, "formed", func() bool { return formed(b.nodes...) })
		relay := b.net.Host("10.0.0.66")
		ln, err := relay.Listen(":26379")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		captured := make(chan []byte, 1)
		go func() {
			conn, err := ln.Accept()
			if ln.Close(); err != nil { // a second connection is refused, instead of waiting forever
				return
			}
			defer conn.Close()
			upstream, err := relay.Dial(context.Background(), "tcp", b.nodes[1].addr())
			if err != nil {
				return
			}
			defer upstream.Close()
			go func() { _, _ = io.Copy(conn, upstream) }()
			traffic, _ := io.ReadAll(io.TeeReader(conn, upstream))
			captured <- traffic
		}()
		q := b.nodes[0].q
		g, err := q.prober.Exchange(t.Context(), "10.0.0.66:26379")
		if err != nil || g.ID != b.nodes[1].id || g.Addr != b.nodes[1].addr() {
			t.Errorf("handshake through the relay: %+v, %v", g, err)
		}
		time.Sleep(time.Second) // the connection stays in the pool
		if reply, _ := q.conns.Do(t.Context(), "10.0.0.66:26379", "SENTINEL", "RAFT", peerconn.SubHello); reply.Key == "" {
			t.Error("the connection is not authenticated")
		}
		q.conns.CloseIdle()
		if traffic := string(<-captured); !strings.Contains(traffic, peerconn.SubProve) || strings.Contains(traffic, peerconn.SubHello) {
			t.Errorf("the relay captured %q", traffic)
		}
	})
}

// Redis Sentinels are replaced one at a time by Vedette sentinels with a cluster-secret. The Redis
// Sentinels count toward the total number of sentinels until the Vedette sentinels are a majority, and
// are ignored afterward.
func TestSecretDuringMigrationFromRedis(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.setSecret(theSecret, b.nodes...)
		for _, n := range b.nodes {
			n.acquainted = true
		}
		for _, n := range b.nodes[1:] {
			ln, err := n.host.Listen(":26379")
			if err != nil {
				t.Fatal(err)
			}
			go serveForeign(ln)
			defer n.host.Kill()
		}
		first := b.nodes[0]
		first.start()
		first.discover(b.nodes...)
		time.Sleep(10 * time.Second)
		if s := first.q.Status(); s.Foreign != 2 || !s.Minority || s.Secret != SecretChanging {
			t.Errorf("with two Redis Sentinels: %+v", s)
		}
		for i, n := range b.nodes[1:] {
			n.host.Kill()
			n.start()
			ours := b.nodes[:i+2]
			for _, o := range ours {
				o.discover(b.nodes...)
			}
			b.await(20*time.Second, "formed by the Vedette sentinels", func() bool { return formed(ours...) && secretRequired(ours...) })
			if s := first.q.Status(); s.Foreign != 0 || s.Minority {
				t.Errorf("with %d Vedette sentinels: %+v", len(ours), s)
			}
		}
	})
}

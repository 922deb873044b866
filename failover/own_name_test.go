package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// namedHosts is a sentinel on one of three hosts. db1, at 10.0.0.1, runs the master.
type namedHosts struct {
	*fixture
	own     string // the name of the sentinel's host
	ownIP   string // its network address
	ownHere string // what the sentinel resolves own to
}

func hostIP(name string) string { return strings.Replace(name, "db", "10.0.0.", 1) }

func serverAt(host string) Addr { return Addr{Host: host, Port: 6379} }

// start monitors db1, and connects to it and to two peers.
func (h namedHosts) start(announce bool) {
	h.step(SetHostnames{At: h.now, Shown: announce})
	h.commit(formCommand("m", serverAt("db1")))
	for _, name := range []string{"db1", "db2", "db3"} {
		if name == h.own {
			h.step(Resolved{At: h.now, Host: name, IP: h.ownHere})
			continue
		}
		h.step(Resolved{At: h.now, Host: name, IP: hostIP(name)})
		h.step(Peer{At: h.now, ID: "at-" + name, Addr: Addr{Host: name, Port: 26379}})
		h.step(LinkUp{At: h.now, Node: Node{Sentinel: "at-" + name}, LocalIP: h.ownIP})
	}
	h.connect("db1")
}

func (h namedHosts) connect(host string) {
	local := h.ownIP
	if host == h.own && h.ownHere != h.ownIP {
		local = "127.0.0.1"
	}
	h.step(LinkUp{At: h.now, Node: Node{Master: "m", Addr: serverAt(host)}, LocalIP: local})
}

// list delivers an INFO reply of the master.
func (b *fixture) list(master Addr, replicas ...Addr) {
	b.step(tickLater(b))
	b.step(InfoReply{At: b.now, Node: Node{Master: "m", Addr: master}, Info: Info{RunID: "master", Role: RoleMaster, Replicas: replicas}})
}

// view describes the servers as the sentinel presents them to others.
func (b *fixture) view() string {
	f := b.m.Facts(b.now, "m")
	parts := []string{"master " + f.Master.Addr}
	for _, r := range f.Replicas {
		parts = append(parts, "replica "+r.Addr)
	}
	for _, a := range f.WrongAddresses {
		parts = append(parts, "rejected "+a.Addr)
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}

// A sentinel has the same view on every host, whatever that host resolves its own name to.
func TestViewIsIndependentOfOwnName(t *testing.T) {
	views := map[bool]string{
		true:  "master db1:6379, rejected 127.0.0.6:6379, replica db2:6379, replica db3:6379",
		false: "master 10.0.0.1:6379, rejected 127.0.0.6:6379, replica 10.0.0.2:6379, replica 10.0.0.3:6379",
	}
	for _, own := range []string{"db1", "db2", "db3"} {
		for _, here := range []string{hostIP(own), "127.0.1.1", "127.0.0.1", "::1"} {
			for announce, want := range views {
				t.Run(fmt.Sprintf("%s is %s, announce-hostnames %t", own, here, announce), func(t *testing.T) {
					h := namedHosts{newFixture(t, nil), own, hostIP(own), here}
					h.start(announce)
					master, meshed := serverAt("db1"), serverAt("127.0.0.6")
					h.list(master, serverAt("db2"), serverAt("db3"), meshed)
					h.connect("db2")
					h.connect("db3")
					// The replicas stop announcing their names, and follow the master's IP address.
					h.list(master, serverAt("10.0.0.2"), serverAt("10.0.0.3"), meshed)
					for _, name := range []string{"db2", "db3"} {
						h.step(InfoReply{At: h.now, Node: Node{Master: "m", Addr: serverAt(name)},
							Info: Info{RunID: name, Role: RoleSlave, MasterAddr: serverAt("10.0.0.1"), MasterLinkUp: true}})
					}
					if got := h.view(); got != want {
						t.Errorf("the view is %q, want %q", got, want)
					}
					if !h.m.names.SameAddr(serverAt(own), serverAt(h.ownIP)) {
						t.Errorf("%s and %s are different servers", own, h.ownIP)
					}
					if here != h.ownIP && h.m.names.SameAddr(serverAt(own), serverAt(here)) {
						t.Errorf("a replica on another host may follow %s in place of %s", here, own)
					}
					if got := h.m.ForOtherHosts(serverAt(own), here); got != h.ownIP {
						t.Errorf("other hosts are given %q, want %s", got, h.ownIP)
					}
				})
			}
		}
	}
}

func TestLocalhostReplicaOfRemoteMasterIsRejected(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "127.0.1.1", "localhost", "LocalHost.", "localhost.localdomain", "ip6-localhost", "db.localhost"} {
		h := namedHosts{newFixture(t, nil), "db2", "10.0.0.2", "127.0.1.1"}
		h.start(true)
		if !strings.HasPrefix(host, "127.") {
			h.step(Resolved{At: h.now, Host: host, IP: "127.0.0.1"})
		}
		h.list(serverAt("db1"), serverAt(host))
		if got, want := h.view(), "master db1:6379, rejected "+host+":6379"; got != want {
			t.Errorf("the view is %q, want %q", got, want)
		}
	}
}

// Until a link has shown the host's network address, its name is all that other hosts can use.
func TestOwnNameIsShownUntilNetworkAddressIsKnown(t *testing.T) {
	b := newFixture(t, nil)
	b.commit(formCommand("m", serverAt("db1"), addr2))
	b.step(Resolved{At: b.now, Host: "db1", IP: "127.0.1.1"})
	if got := b.m.Shown(serverAt("db1")).Host; got != "db1" {
		t.Errorf("clients are given %s", got)
	}
	b.step(LinkUp{At: b.now, Node: Node{Master: "m", Addr: addr2}, LocalIP: "10.0.0.1"})
	b.step(LinkUp{At: b.now, Node: Node{Sentinel: "s2"}, LocalIP: "192.168.0.1"})
	if got := b.m.Shown(serverAt("db1")).Host; got != "10.0.0.1" {
		t.Errorf("clients are given %s, want the address on the servers' network", got)
	}
}

// On a single host, the servers may listen only on loopback, however the sentinels know each other.
func TestSingleHostWithOwnName(t *testing.T) {
	for _, tc := range []struct{ peer, localIP string }{
		{"127.0.0.1", "127.0.0.1"},
		{"localhost", "127.0.0.1"},
		{"db1", "127.0.0.1"},
		{"10.0.0.1", "10.0.0.1"},
	} {
		b := newFixture(t, nil)
		master := serverAt("db1")
		b.commit(formCommand("m", master))
		b.step(Resolved{At: b.now, Host: "db1", IP: "127.0.1.1"})
		b.step(Peer{At: b.now, ID: "s2", Addr: Addr{Host: tc.peer, Port: 26380}})
		b.step(LinkUp{At: b.now, Node: Node{Sentinel: "s2"}, LocalIP: tc.localIP})
		b.step(LinkUp{At: b.now, Node: Node{Master: "m", Addr: master}, LocalIP: "127.0.0.1"})
		b.list(master, Addr{Host: "127.0.0.1", Port: 6380}, Addr{Host: "db1", Port: 6381})
		if got, want := b.view(), "master 127.0.1.1:6379, replica 127.0.0.1:6380, replica 127.0.1.1:6381"; got != want {
			t.Errorf("with a peer at %s, the view is %q, want %q", tc.peer, got, want)
		}
		if !b.m.names.SameAddr(master, serverAt("127.0.1.1")) {
			t.Errorf("with a peer at %s, a replica of 127.0.1.1 does not follow db1", tc.peer)
		}
	}
}

// A replica set on this host keeps its loopback addresses, although the sentinel also monitors a remote one.
func TestOwnNameIsJudgedForEachSet(t *testing.T) {
	b := newFixture(t, nil)
	local, shared := serverAt("db1"), Addr{Host: "db1", Port: 6380}
	form := formCommand("m", local)
	form.Masters = append(form.Masters, formCommand("other", shared, addr2).Masters...)
	b.commit(form)
	b.step(Resolved{At: b.now, Host: "db1", IP: "127.0.1.1"})
	b.step(LinkUp{At: b.now, Node: Node{Master: "other", Addr: addr2}, LocalIP: "10.0.0.1"})
	if got := b.m.Shown(local).Host; got != "127.0.1.1" {
		t.Errorf("the master of the local set is shown as %s", got)
	}
	if !b.m.names.SameAddr(local, serverAt("127.0.1.1")) {
		t.Error("a replica of 127.0.1.1 does not follow the master of the local set")
	}
	if got := b.m.Shown(shared).Host; got != "10.0.0.1" {
		t.Errorf("the master of the set with a remote replica is shown as %s", got)
	}
}

package sentinel

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// fakeSet is a replica set of fake data nodes with instantaneous replication.
type fakeSet struct {
	net    *memnet.Network
	shards *fakeCluster // the Redis Cluster this shard belongs to, if any
	slots  string       // the shard's slot range

	mu    sync.Mutex // guards what follows and the nodes
	nodes []*fakeNode
}

// fakeNode implements the Redis commands that a sentinel uses.
type fakeNode struct {
	set  *fakeSet
	host *memnet.Host
	ip   string

	pass           string // requirepass; empty disables authentication
	alive          bool
	runs           int    // number of starts; part of the run ID
	master         string // IP of this node's master; empty on a master
	offset         int64
	ackBelow       int64 // how far a replica's last ACK is behind its master, down to the 0 of a new link
	clients        map[*fakeClient]bool
	unblocks       atomic.Int64 // CLIENT UNBLOCK calls
	replicaOfCalls []string     // arguments of each SLAVEOF received
	supervision    fakeSupervision
	// Until readyAt, the node replies LOADING to CLUSTER OBEY.
	readyAt time.Time
}

// fakeClient is one connection to a fakeNode.
type fakeClient struct {
	node          *fakeNode
	conn          net.Conn
	out           chan []byte // never closed; output is dropped when it is full
	sub           bool
	authenticated bool

	multi  bool
	queued [][]string
}

// newFakeSet makes nodes at PREFIX.1, PREFIX.2 and so on.
func newFakeSet(n *memnet.Network, prefix string, count int) *fakeSet {
	s := &fakeSet{net: n}
	for i := range count {
		ip := fmt.Sprintf("%s.%d", prefix, i+1)
		node := &fakeNode{set: s, host: n.Host(ip), ip: ip, offset: 1000, clients: map[*fakeClient]bool{}}
		if i > 0 {
			node.master = s.nodes[0].ip
		}
		s.nodes = append(s.nodes, node)
	}
	return s
}

// start starts the node. A killed node restarts in its previous role.
func (n *fakeNode) start(t *testing.T) {
	t.Helper()
	ln, err := n.host.Listen(":6379")
	if err != nil {
		t.Fatal(err)
	}
	n.set.mu.Lock()
	defer n.set.mu.Unlock()
	n.alive = true
	n.runs++
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			c := &fakeClient{node: n, conn: conn, out: make(chan []byte, 1000)}
			n.set.mu.Lock()
			n.clients[c] = true
			n.set.mu.Unlock()
			go c.serve()
		}
	}()
}

// kill simulates kill -9.
func (n *fakeNode) kill() {
	n.host.Kill()
	n.set.mu.Lock()
	defer n.set.mu.Unlock()
	n.alive = false
	clear(n.clients)
}

// setPassword changes the password like CONFIG SET requirepass, then drops all connections.
func (n *fakeNode) setPassword(pass string) {
	n.set.mu.Lock()
	defer n.set.mu.Unlock()
	n.pass = pass
	for c := range n.clients {
		c.conn.Close()
	}
}

func (c *fakeClient) serve() {
	done := make(chan struct{})
	go c.writeAll(done)
	defer func() {
		close(done)
		c.conn.Close()
		c.node.set.mu.Lock()
		delete(c.node.clients, c)
		c.node.set.mu.Unlock()
	}()
	var p resp.Parser
	var buf []byte
	limits := resp.DefaultLimits()
	for {
		args, n, err := p.Next(buf, &limits)
		if err != nil {
			return
		}
		if len(args) > 0 {
			words := make([]string, len(args))
			for i, a := range args {
				words[i] = string(a)
			}
			buf = buf[n:]
			c.write(c.execute(words))
			continue
		}
		if n > 0 {
			buf = buf[n:]
			continue
		}
		chunk := make([]byte, 4096)
		m, err := c.conn.Read(chunk)
		if err != nil {
			return
		}
		buf = append(buf, chunk[:m]...)
	}
}

func (c *fakeClient) write(b []byte) {
	select {
	case c.out <- b:
	default:
	}
}

func (c *fakeClient) writeAll(done chan struct{}) {
	for {
		select {
		case b := <-c.out:
			if _, err := c.conn.Write(b); err != nil {
				return
			}
		case <-done:
			return
		}
	}
}

// execute runs one command, handling MULTI and EXEC, and returns the reply.
func (c *fakeClient) execute(args []string) []byte {
	var w resp.Writer
	args[0] = strings.ToUpper(args[0])
	switch {
	case args[0] == "MULTI":
		c.multi = true
		w.Status("OK")
	case args[0] == "EXEC":
		w.Array(len(c.queued))
		for _, q := range c.queued {
			w.Raw(c.run(q))
		}
		c.multi, c.queued = false, nil
	case c.multi:
		c.queued = append(c.queued, args)
		w.Status("QUEUED")
	default:
		return c.run(args)
	}
	return w.Buf
}

func (c *fakeClient) run(args []string) []byte {
	n, w := c.node, resp.Writer{}
	n.set.mu.Lock()
	defer n.set.mu.Unlock()
	if args[0] == "AUTH" && n.pass != "" {
		if args[len(args)-1] != n.pass {
			w.Error("WRONGPASS invalid username-password pair or user is disabled.")
			return w.Buf
		}
		c.authenticated = true
		w.Status("OK")
		return w.Buf
	}
	if n.pass != "" && !c.authenticated {
		w.Error("NOAUTH Authentication required.")
		return w.Buf
	}
	switch args[0] {
	case "PING":
		w.Status("PONG")
	case "INFO":
		w.BulkString(n.info())
	case "PUBLISH":
		w.Int(n.publish(args[2]))
	case "SUBSCRIBE":
		c.sub = true
		w.Array(3)
		w.BulkString("subscribe")
		w.BulkString(args[1])
		w.Int(1)
	case "SLAVEOF", "REPLICAOF":
		n.replicaOfCalls = append(n.replicaOfCalls, strings.Join(args[1:], " "))
		if n.master = args[1]; strings.EqualFold(args[1], "no") {
			n.master = ""
		}
		w.Status("OK")
	case "CLIENT":
		if args[1] == "UNBLOCK" {
			n.unblocks.Add(1)
		}
		w.Status("OK")
	case "CONFIG":
		w.Error("ERR The server is running without a config file")
	case "CLUSTER":
		n.clusterCommand(&w, args[1:])
	default:
		w.Error("ERR unknown command '" + args[0] + "'")
	}
	return w.Buf
}

// publish hands a hello to the subscribers of this node and its replicas. The
// caller holds the set's lock.
func (n *fakeNode) publish(payload string) (count int64) {
	var w resp.Writer
	w.Array(3)
	w.BulkString("message")
	w.BulkString(frontend.HelloChannel)
	w.BulkString(payload)
	for _, other := range n.set.nodes {
		if other != n && other.master != n.ip {
			continue
		}
		for c := range other.clients {
			if c.sub {
				count++
				c.write(w.Buf)
			}
		}
	}
	return count
}

func (n *fakeNode) info() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Server\r\nredis_version:7.0.15\r\nrun_id:%s\r\n\r\n# Replication\r\n%s", n.id(n.runs), n.clusterInfo())
	if n.master == "" {
		b.WriteString("role:master\r\n")
		i := 0
		for _, r := range n.set.nodes {
			if r.alive && r.master == n.ip {
				r.offset = n.offset
				fmt.Fprintf(&b, "slave%d:ip=%s,port=6379,state=online,offset=%d,lag=0\r\n", i, r.ip, max(0, r.offset-r.ackBelow))
				i++
			}
		}
		fmt.Fprintf(&b, "master_repl_offset:%d\r\n", n.offset)
		return b.String()
	}
	status, down := "down", "master_link_down_since_seconds:1\r\n"
	if n.linked() {
		status, down = "up", ""
	}
	fmt.Fprintf(&b, "role:slave\r\nmaster_host:%s\r\nmaster_port:6379\r\nmaster_link_status:%s\r\n%sslave_priority:100\r\n"+
		"slave_repl_offset:%d\r\nreplica_announced:1\r\n", n.master, status, down, n.offset)
	return b.String()
}

// id derives a 40-character ID from the node's IP address and number.
func (n *fakeNode) id(number int) string {
	ip := netip.MustParseAddr(n.ip).As4()
	return fmt.Sprintf("%08x%032x", ip, number)
}

// linked reports whether the node's master is running and has the master role.
func (n *fakeNode) linked() bool {
	return slices.ContainsFunc(n.set.nodes, func(m *fakeNode) bool {
		return m.ip == n.master && m.alive && m.master == ""
	})
}

// masters returns the IPs of the running nodes that have the master role.
func (s *fakeSet) masters() (ips []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.nodes {
		if n.alive && n.master == "" {
			ips = append(ips, n.ip)
		}
	}
	return ips
}

// masterOf returns the IP that node i replicates from, or "" if it is a master.
func (s *fakeSet) masterOf(i int) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[i].master
}

func addrOf(ip string) failover.Addr { return failover.Addr{Host: ip, Port: 6379} }

func atoi(s string) int { n, _ := strconv.Atoi(s); return n }

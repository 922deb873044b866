package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/vedette-ha/vedette/internal/resp"
)

// fakes is a group of in-process fake replica sets. They implement only the commands that a sentinel
// sends, and cost one goroutine per connection.
//
// Each master has its own listener, so that it can refuse connections once killed. The replicas share
// one listener and differ by loopback address. This keeps 1000 replica sets and the connections of
// three sentinels within 20,000 file descriptors.
type fakes struct {
	sets     []*fakeSet
	shared   net.Listener
	replicas map[string]*fakeNode // by host; read-only once connections are accepted
}

// fakeSet is a fake master and its replicas.
type fakeSet struct {
	mu    sync.Mutex // guards nodes and their subscribers
	nodes []*fakeNode
}

type fakeNode struct {
	set    *fakeSet
	host   string
	port   int
	ln     net.Listener // nil for a replica
	master *fakeNode    // replication source; nil for a master
	dead   bool
	conns  map[*fakeConn]struct{}
}

// fakeConn is a connection from a sentinel to a fake node.
type fakeConn struct {
	node   *fakeNode
	conn   net.Conn
	mu     sync.Mutex // guards out; lock order: fakeSet.mu first
	out    *bufio.Writer
	sub    bool
	multi  bool
	queued [][]string
}

// raiseFileLimit raises RLIMIT_NOFILE for this process and its children.
func raiseFileLimit() {
	limit := syscall.Rlimit{Cur: 1 << 16, Max: 1 << 16}
	_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) // best effort: a lower limit allows fewer replica sets
}

// startFakes starts fake replica sets, each a master and two replicas, on free ports.
func startFakes(sets int) (_ *fakes, err error) {
	f := &fakes{replicas: map[string]*fakeNode{}}
	if f.shared, err = net.Listen("tcp4", "0.0.0.0:0"); err != nil {
		return nil, err
	}
	for i := range sets {
		if err := f.addSet(i); err != nil {
			f.stop()
			return nil, err
		}
	}
	go f.acceptReplicas()
	return f, nil
}

func (f *fakes) addSet(i int) error {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	set := &fakeSet{}
	f.sets = append(f.sets, set)
	master := set.add("127.0.0.1", ln, nil)
	for r := range 2 {
		replica := set.add(fmt.Sprintf("127.%d.%d.%d", 1+r, i/250, 1+i%250), f.shared, master)
		replica.ln = nil
		f.replicas[replica.host] = replica
	}
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			master.accept(conn)
		}
	}()
	return nil
}

func (s *fakeSet) add(host string, ln net.Listener, master *fakeNode) *fakeNode {
	n := &fakeNode{set: s, host: host, port: ln.Addr().(*net.TCPAddr).Port, ln: ln, master: master,
		conns: map[*fakeConn]struct{}{}}
	s.nodes = append(s.nodes, n)
	return n
}

func (f *fakes) acceptReplicas() {
	for {
		conn, err := f.shared.Accept()
		if err != nil {
			return
		}
		if n := f.replicas[conn.LocalAddr().(*net.TCPAddr).IP.String()]; n != nil {
			n.accept(conn)
			continue
		}
		conn.Close()
	}
}

func (f *fakes) stop() {
	f.shared.Close()
	for _, s := range f.sets {
		for _, n := range s.nodes {
			n.kill()
		}
	}
}

// kill simulates kill -9. A killed replica shares its listener, so it closes new connections instead of
// refusing them.
func (n *fakeNode) kill() {
	if n.ln != nil {
		n.ln.Close()
	}
	n.set.mu.Lock()
	defer n.set.mu.Unlock()
	n.dead = true
	for c := range n.conns {
		c.conn.Close()
	}
}

func (n *fakeNode) accept(conn net.Conn) {
	c := &fakeConn{node: n, conn: conn, out: bufio.NewWriterSize(conn, 512)}
	n.set.mu.Lock()
	if n.dead {
		conn.Close()
	}
	n.conns[c] = struct{}{}
	n.set.mu.Unlock()
	go c.serve()
}

func (c *fakeConn) serve() {
	defer func() {
		c.conn.Close()
		c.node.set.mu.Lock()
		delete(c.node.conns, c)
		c.node.set.mu.Unlock()
	}()
	var p resp.Parser
	limits := resp.DefaultLimits()
	buf := make([]byte, 0, 512)
	for {
		if len(buf) == cap(buf) {
			buf = slices.Grow(buf, 512)
		}
		n, err := c.conn.Read(buf[len(buf):cap(buf)])
		if err != nil {
			return
		}
		buf = buf[:len(buf)+n]
		used := c.execute(&p, &limits, buf)
		if used < 0 {
			return
		}
		buf = append(buf[:0], buf[used:]...)
	}
}

// execute replies to the complete commands in buf. It returns the number of bytes consumed, or -1 on
// error.
func (c *fakeConn) execute(p *resp.Parser, limits *resp.Limits, buf []byte) (used int) {
	for {
		args, n, err := p.Next(buf[used:], limits)
		if err != nil {
			return -1
		}
		if n == 0 {
			break
		}
		used += n
		if len(args) > 0 {
			words := make([]string, len(args))
			for i, a := range args {
				words[i] = string(a)
			}
			c.reply(words)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out.Flush() != nil {
		return -1
	}
	return used
}

func (c *fakeConn) reply(args []string) {
	var w resp.Writer
	args[0] = strings.ToUpper(args[0])
	c.node.set.mu.Lock()
	switch {
	case args[0] == "MULTI":
		c.multi = true
		w.Status("OK")
	case args[0] == "EXEC":
		w.Array(len(c.queued))
		for _, q := range c.queued {
			c.node.run(c, q, &w)
		}
		c.multi, c.queued = false, nil
	case c.multi:
		c.queued = append(c.queued, args)
		w.Status("QUEUED")
	default:
		c.node.run(c, args, &w)
	}
	c.node.set.mu.Unlock()
	c.mu.Lock()
	_, _ = c.out.Write(w.Buf)
	c.mu.Unlock()
}

// run executes one command. The caller holds n.set.mu.
func (n *fakeNode) run(c *fakeConn, args []string, w *resp.Writer) {
	switch args[0] {
	case "PING":
		w.Status("PONG")
	case "INFO":
		w.BulkString(n.info())
	case "PUBLISH":
		w.Int(n.publish(args[1], args[2]))
	case "SUBSCRIBE":
		c.sub = true
		w.Array(3)
		w.BulkString("subscribe")
		w.BulkString(args[1])
		w.Int(1)
	case "SLAVEOF", "REPLICAOF":
		n.master = n.set.nodeAt(args[1], args[2])
		w.Status("OK")
	case "CLIENT", "CONFIG":
		w.Status("OK")
	default:
		w.Error("ERR unknown command '" + args[0] + "'")
	}
}

// nodeAt returns the node with the given address, or nil for an unknown address or "NO ONE".
func (s *fakeSet) nodeAt(host, port string) *fakeNode {
	for _, n := range s.nodes {
		if n.host == host && strconv.Itoa(n.port) == port {
			return n
		}
	}
	return nil
}

// publish delivers a hello message to the subscribers of n and of its replicas.
func (n *fakeNode) publish(channel, payload string) (count int64) {
	var w resp.Writer
	w.Array(3)
	w.BulkString("message")
	w.BulkString(channel)
	w.BulkString(payload)
	for _, other := range n.set.nodes {
		if other != n && other.master != n || other.dead {
			continue
		}
		for c := range other.conns {
			if c.sub {
				count++
				c.mu.Lock()
				_, _ = c.out.Write(w.Buf)
				_ = c.out.Flush()
				c.mu.Unlock()
			}
		}
	}
	return count
}

// id encodes the node's address as an integer, for use as its run ID.
func (n *fakeNode) id() uint64 {
	return uint64(binary.BigEndian.Uint32(net.ParseIP(n.host).To4()))<<16 | uint64(n.port)
}

// info returns the INFO fields that a sentinel reads. All nodes report the same replication offset.
func (n *fakeNode) info() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Server\r\nredis_version:7.0.15\r\nrun_id:%040x\r\n\r\n# Replication\r\n", n.id())
	if n.master == nil {
		b.WriteString("role:master\r\n")
		i := 0
		for _, r := range n.set.nodes {
			if r.master == n && !r.dead {
				fmt.Fprintf(&b, "slave%d:ip=%s,port=%d,state=online,offset=1000,lag=0\r\n", i, r.host, r.port)
				i++
			}
		}
		b.WriteString("master_repl_offset:1000\r\n")
		return b.String()
	}
	status := "down"
	if m := n.master; !m.dead && m.master == nil {
		status = "up"
	}
	fmt.Fprintf(&b, "role:slave\r\nmaster_host:%s\r\nmaster_port:%d\r\nmaster_link_status:%s\r\n",
		n.master.host, n.master.port, status)
	if status == "down" {
		b.WriteString("master_link_down_since_seconds:1\r\n")
	}
	b.WriteString("slave_priority:100\r\nslave_repl_offset:1000\r\nreplica_announced:1\r\n")
	return b.String()
}

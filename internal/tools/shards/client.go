package shards

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
)

const (
	// tryPatience is how long one node may take: a dead one may not even refuse.
	tryPatience = time.Second
	// againPause is the rest before something is tried again that the cluster cannot do yet.
	againPause = 20 * time.Millisecond
	// mapAge is how old the map must be before it is asked for because one slot has moved.
	mapAge = 100 * time.Millisecond
)

// Client sends each command to the node that has the slot of its key, and goes where nodes send it.
// Its methods are for one goroutine at a time.
type Client struct {
	Saw     Seen
	options client.Options
	nodes   []string // host:port of all that are known; the first one is asked for the map next
	owner   [slot.Count]string
	conns   map[string]*client.Conn
	stale   bool      // a node said so
	learned time.Time // when the map came
}

// Seen counts what a client met, and its library hides from an application.
type Seen struct {
	Moved int `json:"moved"` // "this slot is elsewhere now"
	Asked int `json:"asked"` // "this key has already left for elsewhere"
	Tried int `json:"tried"` // answers that a node could not give yet, and connections that broke
}

// NewClient connects to nobody yet. One node that answers is enough.
func NewClient(nodes []string, o client.Options) *Client {
	return &Client{nodes: slices.Clone(nodes), options: o, conns: map[string]*client.Conn{}}
}

// Close closes all connections.
func (c *Client) Close() {
	for addr := range c.conns {
		c.hangUp(addr)
	}
}

func (c *Client) hangUp(addr string) {
	if conn := c.conns[addr]; conn != nil {
		conn.Close()
		delete(c.conns, addr)
	}
}

// Do sends a command about a key, again and again until it is answered or ctx ends. An error reply
// that is the application's own is returned at once. node is who answered.
func (c *Client) Do(ctx context.Context, key string, args ...any) (v resp.Value, node string, err error) {
	if c.stale && time.Since(c.learned) > mapAge {
		_ = c.refresh(ctx) // the old one serves, too
	}
	number, asking := slot.Of([]byte(key)), false
	node = c.owner[number]
	for {
		v = resp.Value{}
		if node == "" {
			if err = c.refresh(ctx); err == nil && c.owner[number] == "" {
				err = fmt.Errorf("slot %d has no owner", number)
			}
			node = c.owner[number]
		}
		if node != "" {
			v, err = c.try(ctx, node, asking, args)
		}
		to, redirect := Redirection(node, v)
		switch {
		case err == nil, ctx.Err() != nil:
			return v, node, err
		case redirect == "MOVED":
			c.Saw.Moved++
			c.owner[number], c.stale = to, true
			node, asking = to, false
			continue
		case redirect == "ASK":
			c.Saw.Asked++
			node, asking = to, true
			continue
		case v.Err() != nil && !passes(v):
			return v, node, err
		}
		c.Saw.Tried++
		node, asking = "", false
		if failed := pause(ctx, againPause); failed != nil {
			return v, node, errors.Join(failed, err)
		}
	}
}

// try asks one node once.
func (c *Client) try(ctx context.Context, addr string, asking bool, args []any) (v resp.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, tryPatience)
	defer cancel()
	conn := c.conns[addr]
	if conn == nil {
		if conn, err = client.Dial(ctx, "tcp", addr, c.options); err != nil {
			return v, err
		}
		c.conns[addr] = conn
	}
	if asking {
		_, err = conn.Do(ctx, "ASKING")
	}
	if err == nil {
		v, err = conn.Do(ctx, args...)
	}
	if err != nil && v.Err() == nil {
		c.hangUp(addr)
	}
	return v, err
}

// refresh asks the nodes in turn who has which slot.
func (c *Client) refresh(ctx context.Context) (err error) {
	for range c.nodes {
		addr := c.nodes[0]
		c.nodes = append(c.nodes[1:], addr)
		var v resp.Value
		if v, err = c.try(ctx, addr, false, []any{"CLUSTER", "SLOTS"}); err == nil {
			c.learn(addr, v)
			return nil
		}
	}
	return err
}

// learn takes in the answer to CLUSTER SLOTS of the node at addr.
func (c *Client) learn(addr string, v resp.Value) {
	c.owner, c.stale, c.learned = [slot.Count]string{}, false, time.Now()
	for _, run := range v.Array {
		if len(run.Array) < 3 {
			continue
		}
		for i, n := range run.Array[2:] {
			if len(n.Array) < 2 {
				continue
			}
			at := place(addr, n.Array[0].Text(), strconv.FormatInt(n.Array[1].Int, 10))
			if !slices.Contains(c.nodes, at) {
				c.nodes = append(c.nodes, at)
			}
			for s := max(0, run.Array[0].Int); i == 0 && s <= min(run.Array[1].Int, slot.Count-1); s++ {
				c.owner[s] = at
			}
		}
	}
}

// place is the address of a node that another one at addr names. An empty host is that one's.
func place(addr, host, port string) string {
	if host == "" || host == "?" {
		host, _, _ = net.SplitHostPort(addr)
	}
	return net.JoinHostPort(host, port)
}

// Redirection reads "MOVED 3999 127.0.0.1:6381" and "ASK 3999 127.0.0.1:6381" of the node at addr.
func Redirection(addr string, v resp.Value) (to, word string) {
	if v.Err() == nil {
		return "", ""
	}
	f := strings.Fields(v.Text())
	if len(f) != 3 || f[0] != "MOVED" && f[0] != "ASK" {
		return "", ""
	}
	i := strings.LastIndexByte(f[2], ':')
	if i < 0 {
		return "", ""
	}
	return place(addr, strings.Trim(f[2][:i], "[]"), f[2][i+1:]), f[0]
}

// passes reports whether an error reply is about the state of the cluster, which changes.
func passes(v resp.Value) bool {
	word, _, _ := strings.Cut(v.Text(), " ")
	return slices.Contains([]string{"TRYAGAIN", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "READONLY"}, word)
}

// pause returns early if ctx ends.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

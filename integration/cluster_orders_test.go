package integration

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/loopback"
)

// hand gives the orders of sentinels to a cluster, whose log is a variable here.
type hand struct {
	t      *testing.T
	c      *loopback.Cluster
	change int
	given  int
	epochs []int // by node: in which it leads
}

// order sends one, on a connection that is named as a sentinel's.
func (h *hand) order(node int, args ...string) error {
	conn, err := net.DialTimeout("tcp", h.c.Nodes[node].Addr(), 2*time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := conn.Write(append(encode([]string{"CLIENT", "SETNAME", "sentinel-test-cmd"}), encode(args)...)); err != nil {
		return err
	}
	r := bufio.NewReader(conn)
	for range 2 {
		if answer, err := readReply(r); err != nil || answer.text != "OK" {
			return fmt.Errorf("node %d: %s: %q %v", node, strings.Join(args, " "), answer.text, err)
		}
	}
	return nil
}

// until repeats an order while it is refused: the bus may not have told the node of others yet.
func (h *hand) until(node int, args func() []string) {
	h.t.Helper()
	eventually(h.t, func() error { return h.order(node, args()...) })
}

func (h *hand) obey(node int) {
	h.t.Helper()
	h.until(node, func() []string { return []string{"CLUSTER", "OBEY", "c0ffee", strconv.Itoa(h.change)} })
}

// lead makes a node the master of the slots that master had at first.
func (h *hand) lead(node, master int) {
	h.t.Helper()
	h.given++
	h.epochs[node] = h.change<<40 + h.given<<16
	first, last := h.c.Slots(master)
	h.until(node, func() []string {
		return []string{"CLUSTER", "LEAD", "c0ffee", strconv.Itoa(h.change), strconv.Itoa(h.epochs[node]), h.question(node),
			fmt.Sprintf("%d-%d", first, last)}
	})
}

func (h *hand) question(node int) string {
	info, err := askAt(h.c.Nodes[node].Addr(), "INFO", "replication")
	_, question, there := strings.Cut(info.text, "cluster_question:")
	if err != nil || !there {
		return "0"
	}
	return strings.Fields(question)[0]
}

func (h *hand) follow(node, leader int) {
	h.t.Helper()
	id, err := h.c.ID(h.t.Context(), leader)
	if err != nil {
		h.t.Fatal(err)
	}
	h.until(node, func() []string {
		return []string{"CLUSTER", "FOLLOW", "c0ffee", strconv.Itoa(h.change), strconv.Itoa(h.epochs[leader]), id}
	})
}

// write sets a key in each shard, through any node that redirects to its master.
func (h *hand) write(value string) {
	h.t.Helper()
	for _, key := range []string{"b", "c", "a"} { // slots 3300, 7365, 15495
		eventually(h.t, func() error {
			at := h.c.Nodes[2].Addr()
			r, err := askAt(at, "SET", key, value)
			if moved := strings.Fields(r.text); len(moved) == 3 && moved[0] == "MOVED" {
				_, err = askAt(moved[2], "SET", key, value)
			}
			return err
		})
	}
}

// A cluster of real processes follows the orders of sentinels: two of three masters are replaced, which
// no votes could do, and come back as replicas. Then votes decide again.
func TestClusterFollowsOrders(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "", "--cluster-node-timeout", "60000") // votes have no part in it
	h := &hand{t: t, c: c, change: 1, epochs: make([]int, 6)}
	for master := range 3 {
		h.obey(master)
		h.write("while they promise")
	}
	for master := range 3 {
		h.lead(master, master)
		h.follow(master+3, master)
		awaitReplica(t, c.Nodes[master].Addr())
	}
	h.write("before")
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	h.lead(3, 0)
	h.lead(4, 1)
	h.write("without them")
	for master := range 2 {
		if err := c.Nodes[master].Start(); err != nil {
			t.Fatal(err)
		}
		h.follow(master, master+3)
		awaitReplica(t, c.Nodes[master+3].Addr())
	}
	h.write("with all")
	h.change++
	for node := range c.Nodes {
		h.until(node, func() []string { return []string{"CLUSTER", "FREE", "c0ffee", strconv.Itoa(h.change), "0"} })
		if _, err := askAt(c.Nodes[node].Addr(), "CONFIG", "SET", "cluster-node-timeout", "2000"); err != nil {
			t.Fatal(err)
		}
	}
	c.Nodes[3].Kill()
	h.write("by votes")
}

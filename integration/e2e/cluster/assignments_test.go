package cluster

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// fakeSupervisor sends supervision commands to a cluster in place of sentinels. Its fields stand in for
// their replicated state.
type fakeSupervisor struct {
	t            *testing.T
	c            *loopback.Cluster
	change       int
	epochsIssued int
	epochs       []int // per node, the config epoch in which it is master
}

// send sends one command on a connection that has a sentinel's client name.
func (h *fakeSupervisor) send(node int, args ...string) error {
	conn, err := net.DialTimeout("tcp", h.c.Nodes[node].Addr(), hang.Timeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(hang.Timeout))
	if _, err := conn.Write(append(harness.Encode([]string{"CLIENT", "SETNAME", "sentinel-test-cmd"}), harness.Encode(args)...)); err != nil {
		return err
	}
	r := bufio.NewReader(conn)
	for range 2 {
		if got, err := harness.ReadReply(r); err != nil || got.Text != "OK" {
			return fmt.Errorf("node %d: %s: %q %v", node, strings.Join(args, " "), got.Text, err)
		}
	}
	return nil
}

// retry sends a command until it is accepted. The node may not have learned of its peers through gossip
// yet.
func (h *fakeSupervisor) retry(node int, args func() []string) {
	h.t.Helper()
	harness.Eventually(h.t, func() error { return h.send(node, args()...) })
}

func (h *fakeSupervisor) obey(node int) {
	h.t.Helper()
	h.retry(node, func() []string { return []string{"CLUSTER", "OBEY", "c0ffee", strconv.Itoa(h.change)} })
}

// lead makes node the master of the slots initially assigned to master.
func (h *fakeSupervisor) lead(node, master int) {
	h.t.Helper()
	h.epochsIssued++
	h.epochs[node] = h.change<<40 + h.epochsIssued<<16
	first, last := h.c.Slots(master)
	h.retry(node, func() []string {
		return []string{"CLUSTER", "LEAD", "c0ffee", strconv.Itoa(h.change), strconv.Itoa(h.epochs[node]), h.challenge(node),
			fmt.Sprintf("%d-%d", first, last)}
	})
}

func (h *fakeSupervisor) challenge(node int) string {
	info, err := harness.QueryAddr(h.c.Nodes[node].Addr(), "INFO", "replication")
	_, challenge, there := strings.Cut(info.Text, "cluster_question:")
	if err != nil || !there {
		return "0"
	}
	return strings.Fields(challenge)[0]
}

func (h *fakeSupervisor) follow(node, leader int) {
	h.t.Helper()
	id, err := h.c.ID(h.t.Context(), leader)
	if err != nil {
		h.t.Fatal(err)
	}
	h.retry(node, func() []string {
		return []string{"CLUSTER", "FOLLOW", "c0ffee", strconv.Itoa(h.change), strconv.Itoa(h.epochs[leader]), id}
	})
}

// write sets a key in each shard, following MOVED redirects.
func (h *fakeSupervisor) write(value string) {
	h.t.Helper()
	for _, key := range []string{"b", "c", "a"} { // slots 3300, 7365, 15495
		harness.Eventually(h.t, func() error {
			at := h.c.Nodes[2].Addr()
			r, err := harness.QueryAddr(at, "SET", key, value)
			if moved := strings.Fields(r.Text); len(moved) == 3 && moved[0] == "MOVED" {
				_, err = harness.QueryAddr(moved[2], "SET", key, value)
			}
			return err
		})
	}
}

// Real cluster nodes apply supervision commands. Two of three masters are replaced, which Redis Cluster
// elections cannot do, and rejoin as replicas. After CLUSTER FREE, elections work again.
func TestClusterAppliesSupervisorCommands(t *testing.T) {
	harness.Parallel(t)
	// The long node timeout keeps the cluster from holding its own elections.
	c := harness.StartCluster(t, 3, "", "--cluster-node-timeout", "60000")
	h := &fakeSupervisor{t: t, c: c, change: 1, epochs: make([]int, 6)}
	for master := range 3 {
		h.obey(master)
		h.write("while supervision starts")
	}
	for master := range 3 {
		h.lead(master, master)
		h.follow(master+3, master)
		harness.AwaitReplica(t, c.Nodes[master].Addr())
	}
	h.write("before")
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	h.lead(3, 0)
	h.lead(4, 1)
	h.write("with two masters down")
	for master := range 2 {
		if err := c.Nodes[master].Start(); err != nil {
			t.Fatal(err)
		}
		h.follow(master, master+3)
		harness.AwaitReplica(t, c.Nodes[master+3].Addr())
	}
	h.write("with all nodes up")
	h.change++
	for node := range c.Nodes {
		h.retry(node, func() []string { return []string{"CLUSTER", "FREE", "c0ffee", strconv.Itoa(h.change), "0"} })
		if _, err := harness.QueryAddr(c.Nodes[node].Addr(), "CONFIG", "SET", "cluster-node-timeout", "2000"); err != nil {
			t.Fatal(err)
		}
	}
	c.Nodes[3].Kill()
	h.write("after an election")
}

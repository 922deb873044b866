package integration

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// redis-cli creates a cluster of alternating Vedette and Redis nodes. When a master of either
// implementation is killed, its replica of the other implementation is promoted. Each old master
// rejoins as a replica and is promoted again with CLUSTER FAILOVER.
func TestClusterWithRedis(t *testing.T) {
	t.Parallel()
	redisCLI := need(t, "redis-cli")
	var nodes []*process
	create := []string{"--cluster", "create"}
	for i := range 6 {
		start := startVedette
		if i%2 == 1 {
			start = startRedis
		}
		p := start(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(freePort(t)), "--cluster-node-timeout", "5000")
		nodes, create = append(nodes, p), append(create, p.Addr())
	}
	create = append(create, "--cluster-replicas", "1", "--cluster-yes")
	if out, err := output(t, exec.Command(redisCLI, create...), time.Minute); err != nil || !strings.Contains(out, "All 16384 slots covered") {
		t.Fatalf("redis-cli --cluster create failed: %v\n%s", err, out)
	}
	put := func(at *process, value string) {
		t.Helper()
		for i := range 20 { // enough keys to cover all three shards
			eventually(t, func() error {
				set := exec.Command(redisCLI, "-p", strconv.Itoa(at.Port), "-c", "SET", fmt.Sprint("key", i), value)
				out, err := output(t, set, 10*time.Second)
				if strings.TrimSpace(out) != "OK" {
					return fmt.Errorf("SET key%d: %s %v", i, out, err)
				}
				return nil
			})
		}
	}
	put(nodes[2], "before")
	for _, p := range nodes {
		eventually(t, func() error { return checkLinkUp(p) })
	}
	for _, master := range nodes[:2] {
		master.Kill()
		put(nodes[2], "without "+master.name)
		master.restart()
		eventually(t, func() error { return checkIsReplica(master) })
		eventually(t, func() error { // retry, because Redis abandons a manual failover after 5 s
			cli(t, master, "", "CLUSTER", "FAILOVER")
			var role string
			for end := time.Now().Add(6 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
				if role = dial(t, master).do("ROLE").raw; strings.Contains(role, "master") {
					return nil
				}
			}
			return fmt.Errorf("%s was not promoted: %q", master.name, role)
		})
	}
	for i := range 20 {
		want := "without " + nodes[1].name
		if got := strings.TrimSpace(cli(t, nodes[0], "", "-c", "GET", fmt.Sprint("key", i))); got != want {
			t.Errorf("key%d is %q, want %q", i, got, want)
		}
	}
}

// checkIsReplica returns nil if p is a replica with its master link up.
func checkIsReplica(p *process) error {
	r, err := query(p, "INFO", "replication")
	if err == nil && !strings.Contains(r.text, "master_link_status:up") {
		err = fmt.Errorf("%s has no master link: %s", p.name, r.text)
	}
	return err
}

// When another master claims a slot with a higher config epoch, the slot's keys become invisible
// immediately on the old owner and its replica. They are deleted incrementally, and a replica that is
// promoted midway finishes the deletion.
func TestClusterLosesSlots(t *testing.T) {
	t.Parallel()
	start := func() *process {
		return startVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(freePort(t)), "--cluster-node-timeout", "2000")
	}
	keys := func(p *process, want string) {
		t.Helper()
		eventually(t, func() error {
			if r, err := query(p, "DBSIZE"); err != nil || r.raw != want {
				return fmt.Errorf("%s has %q keys, want %q: %v", p.name, r.raw, want, err)
			}
			return nil
		})
	}
	old, newOwner, replica := start(), start(), start()
	cli(t, old, "", "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	for i, p := range []*process{old, replica, newOwner} {
		cli(t, p, "", "CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i+1))
	}
	for _, p := range []*process{newOwner, replica} {
		cli(t, old, "", "CLUSTER", "MEET", "127.0.0.1", strconv.Itoa(p.Port), busPortOf(t, p))
	}
	id := strings.TrimSpace(cli(t, old, "", "CLUSTER", "MYID"))
	eventually(t, func() error {
		if out := cli(t, replica, "", "CLUSTER", "REPLICATE", id); strings.TrimSpace(out) != "OK" {
			return errors.New(out)
		}
		return nil
	})
	cli(t, old, "", "EVAL", "for i = 1, 200000 do redis.call('SET', '{a}' .. i, i) end redis.call('SET', KEYS[1], 1)", "1", "{a}")
	cli(t, old, "", "SET", "{b}", "1")
	keys(replica, ":200002\r\n")
	slot := strings.TrimSpace(cli(t, old, "", "CLUSTER", "KEYSLOT", "{a}"))
	eventually(t, func() error {
		c := dial(t, newOwner) // use MULTI, or the owner's next bus packet would reclaim the slot
		c.do("MULTI")
		c.do("CLUSTER", "DELSLOTS", slot)
		c.do("CLUSTER", "ADDSLOTS", slot)
		if r := c.do("EXEC"); len(r.elems) != 2 || r.elems[1].text != "OK" {
			return fmt.Errorf("%q", r.raw)
		}
		return nil
	})
	keys(replica, ":1\r\n")
	// Pause writes while most of the lost slots' keys are not deleted yet.
	cli(t, old, "", "CLIENT", "PAUSE", "1000000", "WRITE")
	keys(old, ":1\r\n")
	awaitKeysDeleted := func(p *process) { // IMPORTING is rejected until the stale keys are deleted
		t.Helper()
		eventually(t, func() error {
			if out := cli(t, p, "", "CLUSTER", "SETSLOT", slot, "IMPORTING", strings.TrimSpace(cli(t, newOwner, "", "CLUSTER", "MYID"))); strings.TrimSpace(out) != "OK" {
				return errors.New(out)
			}
			return nil
		})
		if out := cli(t, p, "", "CLUSTER", "COUNTKEYSINSLOT", slot); strings.TrimSpace(out) != "0" {
			t.Errorf("%s has %s keys of the slot", p.name, out)
		}
		keys(p, ":1\r\n")
	}
	old.Kill()
	eventually(t, func() error {
		cli(t, replica, "", "CLUSTER", "FAILOVER", "TAKEOVER")
		if r, err := query(replica, "ROLE"); err != nil || !strings.Contains(r.raw, "master") {
			return fmt.Errorf("the replica was not promoted: %q %v", r.raw, err)
		}
		return nil
	})
	awaitKeysDeleted(replica)
}

// busPortOf returns p's cluster bus port.
func busPortOf(t *testing.T, p *process) string {
	t.Helper()
	return strings.Fields(cli(t, p, "", "CONFIG", "GET", "cluster-port"))[1]
}

// checkLinkUp returns an error if p is a replica with its master link down.
func checkLinkUp(p *process) error {
	r, err := query(p, "INFO", "replication")
	if err == nil && strings.Contains(r.text, "role:slave") && !strings.Contains(r.text, "master_link_status:up") {
		err = fmt.Errorf("%s: master link is down", p.name)
	}
	return err
}

// Bus messages queued for a frozen node count toward the sender's mem_cluster_links, until they exceed
// cluster-link-sendbuf-limit and the link is closed.
func TestClusterLinkSendBufferLimit(t *testing.T) {
	t.Parallel()
	start := func() *process {
		return startVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(freePort(t)), "--cluster-node-timeout", "600000")
	}
	sender, stopped := start(), start()
	c := dial(t, sender)
	c.do("CLUSTER", "MEET", "127.0.0.1", strconv.Itoa(stopped.Port), busPortOf(t, stopped))
	id := dial(t, stopped).do("CLUSTER", "MYID").text
	eventually(t, func() error {
		if links := c.do("CLUSTER", "LINKS").raw; strings.Count(links, id) != 2 {
			return fmt.Errorf("want one link in each direction, got %q", links)
		}
		return nil
	})
	stopped.signal(syscall.SIGSTOP)
	const mb = 1 << 20
	message := strings.Repeat("x", mb)
	bufferedBytes := func() int {
		n, err := strconv.Atoi(c.info("memory", "mem_cluster_links"))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for sent := 0; bufferedBytes() < 8*mb; sent++ { // socket buffers absorb the first messages
		if sent == 200 {
			t.Fatalf("after %d MB, mem_cluster_links is %d", sent, bufferedBytes())
		}
		c.do("PUBLISH", "news", message)
	}
	c.do("CONFIG", "SET", "cluster-link-sendbuf-limit", "2mb")
	c.do("PUBLISH", "news", message)
	if info := c.do("CLUSTER", "INFO").text; !strings.Contains(info, "total_cluster_links_buffer_limit_exceeded:1\r") {
		t.Errorf("the link was not closed:\n%s", info)
	}
	if n := bufferedBytes(); n < 0 || n >= mb {
		t.Errorf("mem_cluster_links is %d after the link was closed", n)
	}
}

package cluster

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// redis-cli creates a cluster of alternating Vedette and Redis nodes. When a master of either
// implementation is killed, its replica of the other implementation is promoted. Each old master
// rejoins as a replica and is promoted again with CLUSTER FAILOVER.
func TestClusterWithRedis(t *testing.T) {
	harness.Parallel(t)
	redisCLI := harness.Need(t, "redis-cli")
	var nodes []*harness.Process
	create := []string{"--cluster", "create"}
	for i := range 6 {
		start := harness.StartVedette
		if i%2 == 1 {
			start = harness.StartRedis
		}
		p := start(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(harness.FreePort(t)), "--cluster-node-timeout", "5000")
		nodes, create = append(nodes, p), append(create, p.Addr())
	}
	create = append(create, "--cluster-replicas", "1", "--cluster-yes")
	if out, err := harness.Output(t, exec.Command(redisCLI, create...), time.Minute); err != nil || !strings.Contains(out, "All 16384 slots covered") {
		t.Fatalf("redis-cli --cluster create failed: %v\n%s", err, out)
	}
	put := func(at *harness.Process, value string) {
		t.Helper()
		for i := range 20 { // enough keys to cover all three shards
			harness.Eventually(t, func() error {
				set := exec.Command(redisCLI, "-p", strconv.Itoa(at.Port), "-c", "SET", fmt.Sprint("key", i), value)
				out, err := harness.Output(t, set, 10*time.Second)
				if strings.TrimSpace(out) != "OK" {
					return fmt.Errorf("SET key%d: %s %v", i, out, err)
				}
				return nil
			})
		}
	}
	put(nodes[2], "before")
	for _, p := range nodes {
		harness.Eventually(t, func() error { return checkLinkUp(p) })
	}
	for _, master := range nodes[:2] {
		master.Kill()
		put(nodes[2], "without "+master.Name)
		master.Restart()
		harness.Eventually(t, func() error { return harness.CheckIsReplica(master) })
		harness.Eventually(t, func() error { // retry, because Redis abandons a manual failover after 5 s
			harness.RedisCLI(t, master, "", "CLUSTER", "FAILOVER")
			var role string
			// Not a limit: the failover is requested again.
			for end := time.Now().Add(6 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
				if role = harness.Dial(t, master).Do("ROLE").Raw; strings.Contains(role, "master") {
					return nil
				}
			}
			return fmt.Errorf("%s was not promoted: %q", master.Name, role)
		})
	}
	for i := range 20 {
		want := "without " + nodes[1].Name
		if got := strings.TrimSpace(harness.RedisCLI(t, nodes[0], "", "-c", "GET", fmt.Sprint("key", i))); got != want {
			t.Errorf("key%d is %q, want %q", i, got, want)
		}
	}
}

// When another master claims a slot with a higher config epoch, the slot's keys become invisible
// immediately on the old owner and its replica. They are deleted incrementally, and a replica that is
// promoted midway finishes the deletion.
func TestClusterLosesSlots(t *testing.T) {
	harness.Parallel(t)
	start := func() *harness.Process {
		return harness.StartVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(harness.FreePort(t)), "--cluster-node-timeout", "2000")
	}
	keys := func(p *harness.Process, want string) {
		t.Helper()
		harness.Eventually(t, func() error {
			if r, err := harness.Query(p, "DBSIZE"); err != nil || r.Raw != want {
				return fmt.Errorf("%s has %q keys, want %q: %v", p.Name, r.Raw, want, err)
			}
			return nil
		})
	}
	old, newOwner, replica := start(), start(), start()
	harness.RedisCLI(t, old, "", "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	for i, p := range []*harness.Process{old, replica, newOwner} {
		harness.RedisCLI(t, p, "", "CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i+1))
	}
	for _, p := range []*harness.Process{newOwner, replica} {
		harness.RedisCLI(t, old, "", "CLUSTER", "MEET", "127.0.0.1", strconv.Itoa(p.Port), busPortOf(t, p))
	}
	id := strings.TrimSpace(harness.RedisCLI(t, old, "", "CLUSTER", "MYID"))
	harness.Eventually(t, func() error {
		if out := harness.RedisCLI(t, replica, "", "CLUSTER", "REPLICATE", id); strings.TrimSpace(out) != "OK" {
			return errors.New(out)
		}
		return nil
	})
	harness.RedisCLI(t, old, "", "EVAL", "for i = 1, 200000 do redis.call('SET', '{a}' .. i, i) end redis.call('SET', KEYS[1], 1)", "1", "{a}")
	harness.RedisCLI(t, old, "", "SET", "{b}", "1")
	keys(replica, ":200002\r\n")
	slot := strings.TrimSpace(harness.RedisCLI(t, old, "", "CLUSTER", "KEYSLOT", "{a}"))
	harness.Eventually(t, func() error {
		c := harness.Dial(t, newOwner) // use MULTI, or the owner's next bus packet would reclaim the slot
		c.Do("MULTI")
		c.Do("CLUSTER", "DELSLOTS", slot)
		c.Do("CLUSTER", "ADDSLOTS", slot)
		if r := c.Do("EXEC"); len(r.Elems) != 2 || r.Elems[1].Text != "OK" {
			return fmt.Errorf("%q", r.Raw)
		}
		return nil
	})
	keys(replica, ":1\r\n")
	// Pause writes while most of the lost slots' keys are not deleted yet.
	harness.RedisCLI(t, old, "", "CLIENT", "PAUSE", "1000000", "WRITE")
	keys(old, ":1\r\n")
	awaitKeysDeleted := func(p *harness.Process) { // IMPORTING is rejected until the stale keys are deleted
		t.Helper()
		harness.Eventually(t, func() error {
			if out := harness.RedisCLI(t, p, "", "CLUSTER", "SETSLOT", slot, "IMPORTING", strings.TrimSpace(harness.RedisCLI(t, newOwner, "", "CLUSTER", "MYID"))); strings.TrimSpace(out) != "OK" {
				return errors.New(out)
			}
			return nil
		})
		if out := harness.RedisCLI(t, p, "", "CLUSTER", "COUNTKEYSINSLOT", slot); strings.TrimSpace(out) != "0" {
			t.Errorf("%s has %s keys of the slot", p.Name, out)
		}
		keys(p, ":1\r\n")
	}
	old.Kill()
	harness.Eventually(t, func() error {
		harness.RedisCLI(t, replica, "", "CLUSTER", "FAILOVER", "TAKEOVER")
		if r, err := harness.Query(replica, "ROLE"); err != nil || !strings.Contains(r.Raw, "master") {
			return fmt.Errorf("the replica was not promoted: %q %v", r.Raw, err)
		}
		return nil
	})
	awaitKeysDeleted(replica)
}

// busPortOf returns p's cluster bus port.
func busPortOf(t *testing.T, p *harness.Process) string {
	t.Helper()
	return strings.Fields(harness.RedisCLI(t, p, "", "CONFIG", "GET", "cluster-port"))[1]
}

// checkLinkUp returns an error if p is a replica with its master link down.
func checkLinkUp(p *harness.Process) error {
	r, err := harness.Query(p, "INFO", "replication")
	if err == nil && strings.Contains(r.Text, "role:slave") && !strings.Contains(r.Text, "master_link_status:up") {
		err = fmt.Errorf("%s: master link is down", p.Name)
	}
	return err
}

// Bus messages queued for a frozen node count toward the sender's mem_cluster_links, until they exceed
// cluster-link-sendbuf-limit and the link is closed.
func TestClusterLinkSendBufferLimit(t *testing.T) {
	harness.Parallel(t)
	start := func() *harness.Process {
		return harness.StartVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(harness.FreePort(t)), "--cluster-node-timeout", "600000")
	}
	sender, stopped := start(), start()
	c := harness.Dial(t, sender)
	c.Do("CLUSTER", "MEET", "127.0.0.1", strconv.Itoa(stopped.Port), busPortOf(t, stopped))
	id := harness.Dial(t, stopped).Do("CLUSTER", "MYID").Text
	harness.Eventually(t, func() error {
		if links := c.Do("CLUSTER", "LINKS").Raw; strings.Count(links, id) != 2 {
			return fmt.Errorf("want one link in each direction, got %q", links)
		}
		return nil
	})
	stopped.Signal(syscall.SIGSTOP)
	const mb = 1 << 20
	message := strings.Repeat("x", mb)
	bufferedBytes := func() int {
		n, err := strconv.Atoi(c.Info("memory", "mem_cluster_links"))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for sent := 0; bufferedBytes() < 8*mb; sent++ { // socket buffers absorb the first messages
		if sent == 200 {
			t.Fatalf("after %d MB, mem_cluster_links is %d", sent, bufferedBytes())
		}
		c.Do("PUBLISH", "news", message)
	}
	c.Do("CONFIG", "SET", "cluster-link-sendbuf-limit", "2mb")
	c.Do("PUBLISH", "news", message)
	if info := c.Do("CLUSTER", "INFO").Text; !strings.Contains(info, "total_cluster_links_buffer_limit_exceeded:1\r") {
		t.Errorf("the link was not closed:\n%s", info)
	}
	if n := bufferedBytes(); n < 0 || n >= mb {
		t.Errorf("mem_cluster_links is %d after the link was closed", n)
	}
}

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

// A cluster in which every second node is redis-server: redis-cli creates it, and when a master of
// either kind dies, its replica of the other kind takes over. Both come back as replicas, and
// may be asked to lead again.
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
		t.Fatalf("redis-cli creates no cluster: %v\n%s", err, out)
	}
	put := func(at *process, value string) {
		t.Helper()
		for i := range 20 { // in all three shards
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
		eventually(t, func() error { return inSync(p) })
	}
	for _, master := range nodes[:2] {
		master.Kill()
		put(nodes[2], "without "+master.name)
		master.restart()
		eventually(t, func() error { return isReplica(master) })
		eventually(t, func() error { // Redis gives a try five seconds
			cli(t, master, "", "CLUSTER", "FAILOVER")
			var role string
			for end := time.Now().Add(6 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
				if role = dial(t, master).do("ROLE").raw; strings.Contains(role, "master") {
					return nil
				}
			}
			return fmt.Errorf("%s does not take over: %q", master.name, role)
		})
	}
	for i := range 20 {
		want := "without " + nodes[1].name
		if got := strings.TrimSpace(cli(t, nodes[0], "", "-c", "GET", fmt.Sprint("key", i))); got != want {
			t.Errorf("key%d is %q, want %q", i, got, want)
		}
	}
}

// isReplica is nil if a node follows another one.
func isReplica(p *process) error {
	r, err := ask(p, "INFO", "replication")
	if err == nil && !strings.Contains(r.text, "master_link_status:up") {
		err = fmt.Errorf("%s follows nobody: %s", p.name, r.text)
	}
	return err
}

// Keys of slots that another master takes with a newer claim are gone at once for everybody. They are
// deleted little by little, also by a replica that is promoted in the middle of it.
func TestClusterLosesSlots(t *testing.T) {
	t.Parallel()
	start := func() *process {
		return startVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(freePort(t)), "--cluster-node-timeout", "2000")
	}
	keys := func(p *process, want string) {
		t.Helper()
		eventually(t, func() error {
			if r, err := ask(p, "DBSIZE"); err != nil || r.raw != want {
				return fmt.Errorf("%s has %q keys, want %q: %v", p.name, r.raw, want, err)
			}
			return nil
		})
	}
	old, taker, replica := start(), start(), start()
	cli(t, old, "", "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	for i, p := range []*process{old, replica, taker} {
		cli(t, p, "", "CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i+1))
	}
	for _, p := range []*process{taker, replica} {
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
		c := dial(t, taker) // in one step: the owner's next packet would claim the slot again
		c.do("MULTI")
		c.do("CLUSTER", "DELSLOTS", slot)
		c.do("CLUSTER", "ADDSLOTS", slot)
		if r := c.do("EXEC"); len(r.elems) != 2 || r.elems[1].text != "OK" {
			return fmt.Errorf("%q", r.raw)
		}
		return nil
	})
	keys(replica, ":1\r\n")
	cli(t, old, "", "CLIENT", "PAUSE", "1000000", "WRITE") // most of them are still there
	keys(old, ":1\r\n")
	gone := func(p *process) { // nothing is imported before the old keys are gone
		t.Helper()
		eventually(t, func() error {
			if out := cli(t, p, "", "CLUSTER", "SETSLOT", slot, "IMPORTING", strings.TrimSpace(cli(t, taker, "", "CLUSTER", "MYID"))); strings.TrimSpace(out) != "OK" {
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
		if r, err := ask(replica, "ROLE"); err != nil || !strings.Contains(r.raw, "master") {
			return fmt.Errorf("the replica does not take over: %q %v", r.raw, err)
		}
		return nil
	})
	gone(replica)
}

// busPortOf is where other nodes reach p.
func busPortOf(t *testing.T, p *process) string {
	t.Helper()
	return strings.Fields(cli(t, p, "", "CONFIG", "GET", "cluster-port"))[1]
}

// inSync is nil if a replica follows its master; masters always do.
func inSync(p *process) error {
	r, err := ask(p, "INFO", "replication")
	if err == nil && strings.Contains(r.text, "role:slave") && !strings.Contains(r.text, "master_link_status:up") {
		err = fmt.Errorf("%s does not follow its master", p.name)
	}
	return err
}

// What a stopped node does not read shows as memory of the sender, until cluster-link-sendbuf-limit
// closes the link.
func TestClusterLinkThatIsNotRead(t *testing.T) {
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
			return fmt.Errorf("no link in each direction: %q", links)
		}
		return nil
	})
	stopped.signal(syscall.SIGSTOP)
	const mb = 1 << 20
	message := strings.Repeat("x", mb)
	waiting := func() int {
		n, err := strconv.Atoi(c.info("memory", "mem_cluster_links"))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for sent := 0; waiting() < 8*mb; sent++ { // the kernel takes the first ones
		if sent == 200 {
			t.Fatalf("after %d MB, mem_cluster_links is %d", sent, waiting())
		}
		c.do("PUBLISH", "news", message)
	}
	c.do("CONFIG", "SET", "cluster-link-sendbuf-limit", "2mb")
	c.do("PUBLISH", "news", message)
	if info := c.do("CLUSTER", "INFO").text; !strings.Contains(info, "total_cluster_links_buffer_limit_exceeded:1\r") {
		t.Errorf("the link was not closed:\n%s", info)
	}
	if n := waiting(); n < 0 || n >= mb {
		t.Errorf("mem_cluster_links is %d after the link was closed", n)
	}
}

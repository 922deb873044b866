package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// Pods restart as they do in Kubernetes: servers and sentinels roll out concurrently, a node drain
// evicts two pods, or all servers crash together. Volumes and addresses may or may not persist. In the
// end all sentinels and servers must agree on one master, and a further failover must succeed.
func TestPods(t *testing.T) {
	eachSeed(t, *podSeeds, func(t *testing.T, n uint64) {
		withUncheckedCluster(t, n, func(c *cluster) { c.runPodFaults(rand.New(rand.NewPCG(n, 3))) })
	})
}

// podsSettleTime bounds convergence after the last pod restarts. Permanently lost sentinels remain
// voters for up to a minute.
const podsSettleTime = 90 * time.Second

func (c *cluster) runPodFaults(r *rand.Rand) {
	c.t.Helper()
	k := &kubelet{c: c, r: r, serverVolumes: r.IntN(2) == 0, sentinelVolumes: r.IntN(2) == 0, newAddresses: r.IntN(2) == 0}
	for range 1 + r.IntN(3) {
		switch r.IntN(4) {
		case 0, 1:
			k.rollout()
		case 2:
			k.drain()
		case 3:
			k.crash()
		}
		time.Sleep(time.Duration(r.Int64N(int64(oneOf(r, time.Second, 10*time.Second)))))
	}
	c.await(podsSettleTime, "agreement", c.checkPodsAgree)
	old := c.node(c.currentMaster())
	c.note("kill " + old.name)
	old.kill()
	c.await(5*time.Second, "switch", c.switchedFrom(old.addr(), c.sentinels...))
}

func (c *cluster) note(line string) {
	c.faultLog = append(c.faultLog, fault{time.Since(c.start), line}.String())
}

// kubelet simulates Kubernetes stopping and restarting pods.
type kubelet struct {
	c *cluster
	r *rand.Rand
	// Whether disks survive a pod restart, and whether the pod gets a new address.
	serverVolumes, sentinelVolumes, newAddresses bool
}

// pod is a server or sentinel that is being restarted.
type pod struct {
	name     string
	killedAt time.Time // when the pod was killed
	start    time.Time // when its container starts
	running  bool
	ready    time.Time // when the pod became ready
}

// rollout replaces the server pods and the sentinel pods one by one, highest ordinal first. Each step
// waits until the previous pod is available.
func (k *kubelet) rollout() {
	k.c.note("# rollout")
	queues := [][]string{{"n3", "n2", "n1"}, {"s3", "s2", "s1"}}
	var restarting [2]*pod
	for limit := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		busy := false
		for i := range queues {
			if restarting[i] != nil && k.tryStart(restarting[i]) && (k.available(restarting[i]) || time.Now().After(limit)) {
				restarting[i] = nil
			}
			if restarting[i] == nil && len(queues[i]) > 0 {
				restarting[i] = k.killPod(queues[i][0])
				queues[i] = queues[i][1:]
			}
			busy = busy || restarting[i] != nil
		}
		if !busy {
			return
		}
	}
}

// drain restarts the two pods of one Kubernetes node.
func (k *kubelet) drain() {
	pairs := [][]string{{"n1", "s1"}, {"n2", "s2"}, {"n3", "s1"}, {"n1", "n2"}, {"n2", "n3"}}
	if k.sentinelVolumes { // without volumes this loses the majority, which needs an operator
		pairs = append(pairs, []string{"s1", "s2"})
	}
	k.c.note("# drain")
	k.restartAll(pairs[k.r.IntN(len(pairs))]...)
}

// crash restarts all servers simultaneously. They keep their addresses, because the sentinels could not
// find them if all moved.
func (k *kubelet) crash() {
	moves := k.newAddresses
	k.newAddresses = false
	defer func() { k.newAddresses = moves }()
	k.c.note("# crash")
	k.restartAll("n1", "n2", "n3")
}

func (k *kubelet) restartAll(names ...string) {
	var restarting []*pod
	for _, name := range names {
		restarting = append(restarting, k.killPod(name))
	}
	for len(restarting) > 0 {
		time.Sleep(100 * time.Millisecond)
		restarting = slices.DeleteFunc(restarting, k.tryStart)
	}
}

// killPod kills a pod. Half of the time, a master first hands over as its preStop hook would.
func (k *kubelet) killPod(name string) *pod {
	c := k.c
	if name == c.expandAlias("m") && k.r.IntN(2) == 0 {
		// Use a new client, because cached connections may be stale.
		a := &testClient{host: c.net.Host(observerIP)}
		_, err := a.doWithin(context.Background(), 3*time.Second, c.leader().addr(), "SENTINEL", "FAILOVER", "m")
		c.note(fmt.Sprintf("# preStop of %s: %v", name, err))
		time.Sleep(500 * time.Millisecond)
	}
	if strings.HasPrefix(name, "s") && !k.sentinelVolumes {
		c.await(podsSettleTime, "ready sentinels before killing "+name, func() string {
			for _, s := range c.sentinels {
				if !k.ready(s.name) {
					return s.name + " is not ready"
				}
			}
			return ""
		})
		time.Sleep(minReady)
	}
	c.note("kill " + name)
	c.kill(name)
	now := time.Now()
	return &pod{name: name, killedAt: now, start: now.Add(time.Duration(k.r.Int64N(int64(3 * time.Second))))}
}

// minReady is minReadySeconds. Until it passes, the sentinels may not know a new replica, and a wiped
// sentinel's old identity may still be a voter.
const minReady = 5 * time.Second

// initTimeout is how long a starting pod waits for the sentinels to report a live master.
const initTimeout = 10 * time.Second

// tryStart starts a pod once its start time has come, and reports whether it is running.
func (k *kubelet) tryStart(p *pod) bool {
	switch {
	case p.running || time.Now().Before(p.start):
	case strings.HasPrefix(p.name, "s"):
		p.running = k.startSentinel(k.c.sentinel(p.name), p)
	default:
		p.running = k.startServer(p)
	}
	return p.running
}

// startServer mimics deploy/kubernetes: a server without a persisted role replicates from the master
// that the sentinels report. A server at a new address discards its role, because no sentinel knows
// that address.
func (k *kubelet) startServer(p *pod) bool {
	c := k.c
	n := c.nodes[slices.Index(hostNames(), p.name)]
	masterAddr := c.currentMaster()
	if masterAddr == "" && time.Since(p.killedAt) > time.Minute {
		c.t.Fatalf("%s: no sentinel replies", p.name)
	}
	if masterAddr == "" {
		return false
	}
	master := c.node(masterAddr)
	if masterAddr != n.addr() && (master == nil || master.proc == nil) && time.Since(p.killedAt) < initTimeout {
		return false
	}
	if k.newAddresses && masterAddr != n.addr() {
		c.moved++
		n.host.PowerOff()
		n.host = c.net.Host(fmt.Sprintf("10.0.5.%d", c.moved))
	}
	how := "with its data"
	if !k.serverVolumes {
		how = "without data"
		c.must(os.RemoveAll(n.dir))
		c.must(os.Mkdir(n.dir, 0o755))
	}
	if !k.serverVolumes || k.newAddresses {
		host, port, _ := strings.Cut(masterAddr, ":")
		role := "replicaof " + host + " " + port + "\n"
		// Half of the time, the reported master starts as a master. Otherwise it starts as a replica of
		// itself.
		if masterAddr == n.addr() && k.r.IntN(2) == 0 {
			role = ""
		}
		c.must(os.WriteFile(n.confPath(), []byte(nodeConf+"dir "+n.dir+"\n"+role), 0o644))
		how += " " + strings.TrimSpace(role)
	}
	c.note(fmt.Sprintf("start %s at %s %s", n.name, n.addr(), how))
	n.start("")
	return true
}

// startSentinel starts a sentinel pod. Without a volume, it monitors the master that its peers report.
func (k *kubelet) startSentinel(s *sentinelNode, p *pod) bool {
	c := k.c
	if master := c.node(c.currentMaster()); !k.sentinelVolumes && (master == nil || master.proc == nil) && time.Since(p.killedAt) < initTimeout {
		return false
	}
	how := "with its disk"
	if !k.sentinelVolumes {
		how = "without its disk"
		masterAddr := c.currentMaster()
		s.disk.Erase()
		s.configure()
		if host, _, ok := strings.Cut(masterAddr, ":"); ok {
			c.must(os.WriteFile(s.path, fmt.Appendf(nil, sentinelConf, host), 0o644))
		}
	}
	if k.newAddresses {
		c.moved++
		s.host().PowerOff()
		s.currentHost.Store(c.net.Host(fmt.Sprintf("10.0.4.%d", c.moved)))
	}
	c.note(fmt.Sprintf("start %s at %s %s", s.name, s.addr(), how))
	s.start()
	return true
}

// available reports whether a pod has been ready for minReady.
func (k *kubelet) available(p *pod) bool {
	switch {
	case !k.ready(p.name):
		p.ready = time.Time{}
	case p.ready.IsZero():
		p.ready = time.Now()
	}
	return !p.ready.IsZero() && time.Since(p.ready) >= minReady
}

// ready simulates the readiness probe.
func (k *kubelet) ready(name string) bool {
	c := k.c
	if strings.HasPrefix(name, "s") {
		v, err := c.client.do(context.Background(), c.sentinel(name).addr(), "INFO", "raft")
		return err == nil && strings.Contains(v.Text(), "raft_state:ok")
	}
	role := c.role(c.nodes[slices.Index(hostNames(), name)])
	return role == "master" || strings.HasSuffix(role, " connected")
}

// checkPodsAgree returns "" if the current pods form one replica set, or else the problem. The
// sentinels may still list replicas that no longer exist.
func (c *cluster) checkPodsAgree() string {
	first := ""
	for _, s := range c.sentinels {
		m, err := c.master(s)
		if err != nil {
			return fmt.Sprintf("%s: %v", s.name, err)
		}
		reported := m["ip"] + ":" + m["port"]
		if first == "" {
			first = reported
		}
		if reported != first || m["flags"] != "master" {
			return fmt.Sprintf("%s reports %s, %s; %s reports %s", s.name, reported, m["flags"], c.sentinels[0].name, first)
		}
		if _, err := c.client.do(context.Background(), s.addr(), "SENTINEL", "CKQUORUM", "m"); err != nil {
			return fmt.Sprintf("%s: CKQUORUM: %v", s.name, err)
		}
	}
	for _, n := range c.nodes {
		want := "master"
		if n.addr() != first {
			want = "slave of " + first + " connected"
		}
		if got := c.role(n); got != want {
			return fmt.Sprintf("%s at %s has role %q, want %q", n.name, n.addr(), got, want)
		}
	}
	return ""
}

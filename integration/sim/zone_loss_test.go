package sim

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/placement"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

var zoneShards = flag.Int("zone-shards", 0, "number of shards in TestZoneLoss (default: by tier)")

// defaultNodeTimeout is the default of cluster-node-timeout, which vedette apply keeps.
const defaultNodeTimeout = 15 * time.Second

// A zone loses power, with ten of the 30 hosts, a third of the masters, a copy of every shard and one of the three
// sentinels. Every shard accepts writes again in time, and has every write that it acknowledged.
func TestZoneLoss(t *testing.T) {
	const maxPause = 2 * time.Second
	shards, aftermath := 12, 2*time.Second
	if *zoneShards > 0 || tier.Includes(t, tier.Full) {
		shards, aftermath = cmp.Or(*zoneShards, 30), 2*defaultNodeTimeout // until the cluster bus has noticed, too
	}
	for _, victim := range []string{"leader", "follower"} {
		runParallel(t, victim, func(t *testing.T) {
			const meshBytes = 3 << 19 // per pair of shards: the cluster bus connects every two nodes
			defer debug.SetMemoryLimit(debug.SetMemoryLimit(max(1<<30, int64(shards*shards)*meshBytes)))
			withPlacedCluster(t, max(*seed, 1), shards, func(p *placedCluster) {
				i := slices.Index(p.sentinels, p.leader())
				if victim == "follower" {
					i = (i + 1) % len(p.sentinels)
				}
				zone := p.hosts[i].Zone
				p.await(settleTime, "healthy shards", func() string {
					lines := p.why()
					return strings.Join(lines[:len(lines)-1], "\n")
				})
				pauses := p.loseZone(zone, aftermath)
				if lines := p.why(); len(lines) != 2 || !strings.HasPrefix(lines[0], "The zone "+zone+" is unreachable") {
					p.t.Errorf("after the loss, the sentinels report %q", lines)
				}
				last := pauses[len(pauses)-1]
				p.t.Logf("%d shards accept writes again: the first after %v, half after %v, the last after %v", shards, pauses[0], pauses[shards/2], last)
				if last > maxPause {
					p.t.Errorf("writes paused for %v, want at most %v", last, maxPause)
				}
			})
		})
	}
}

// placedCluster is a supervised Redis Cluster in no-loss mode, laid out as by vedette apply: three copies of each
// shard on 30 hosts in three zones. The first three hosts, one in each zone, also run the sentinels.
type placedCluster struct {
	*cluster
	hosts  []placement.Host // named by IP address
	shards []*placedShard
}

// placedShard is a shard with its only client, which appends to one list.
type placedShard struct {
	nodes  []*node // the initial master first
	key    string
	client *testClient
	acked  []string
	// resumed is when the first write that was sent after the power loss was acknowledged.
	resumed atomic.Pointer[time.Time]
}

func withPlacedCluster(t *testing.T, seed uint64, shards int, f func(*placedCluster)) {
	simulate(t, seed, func(t *testing.T, c *cluster) {
		p, dir := &placedCluster{cluster: c}, t.TempDir()
		c.checkShape = p.checkSupervised
		c.nodeTimeout = defaultNodeTimeout
		defer func() {
			if t.Failed() {
				for _, s := range p.sentinels {
					t.Logf("Log of %s:\n%s", s.name, &s.log)
				}
			}
			p.powerOff(func(placement.Host) bool { return true })
			p.stop()
		}()
		p.place(dir, shards)
		p.startNodes()
		for _, h := range p.hosts[:3] {
			p.addSentinel(dir, p.net.Host(h.Name))
		}
		p.settle()
		for _, s := range new(reference.Deployment).MasterSettings() {
			p.command(p.sentinels[0].addr(), "SENTINEL", "SET", "m", s.Name, s.Value)
		}
		p.slowFsyncs(time.Millisecond)
		p.settle()
		f(p)
	})
}

// place creates the hosts and the nodes. The servers of a shard have the same port.
func (p *placedCluster) place(dir string, shards int) {
	const latency = 200 * time.Microsecond
	zones := map[string]string{}
	for i := range 30 {
		h := placement.Host{Name: fmt.Sprint("10.0.1.", i+1), Zone: fmt.Sprint("zone", i%3+1)}
		for _, other := range p.hosts {
			p.net.Delay(h.Name, other.Name, latency, latency/2)
			p.net.Delay(other.Name, h.Name, latency, latency/2)
		}
		p.hosts, zones[h.Name] = append(p.hosts, h), h.Zone
	}
	var groups []placement.Group
	for i := range shards {
		groups = append(groups, placement.Group{Name: slot.ShardName("m", i+1), Set: "m", Copies: 3})
	}
	layout := placement.Place(p.hosts, groups)
	for i, g := range groups {
		hosts := layout[g.Name]
		slices.SortFunc(hosts, func(a, b string) int { return strings.Compare(zones[a], zones[b]) })
		shard := &placedShard{key: tagOf(i * slot.Count / shards), client: &testClient{host: p.net.Host(clientIP)}}
		for j := range hosts {
			host := hosts[(i+j)%len(hosts)] // the zones take turns at having the master
			n := &node{c: p.cluster, name: fmt.Sprint("n", len(p.nodes)+1), host: p.net.Host(host), port: 6379 + i, zone: zones[host]}
			n.dir = filepath.Join(dir, n.name)
			n.log.start = p.start
			p.nodes = append(p.nodes, n)
			shard.nodes = append(shard.nodes, n)
		}
		p.shards = append(p.shards, shard)
	}
}

func (p *placedCluster) startNodes() {
	var lines []string
	for i, shard := range p.shards {
		master, count := nodeID(len(lines)), len(p.shards)
		for j, n := range shard.nodes {
			role := fmt.Sprintf("master - 0 0 %d connected %d-%d", i+1, i*slot.Count/count, (i+1)*slot.Count/count-1)
			if j > 0 {
				role = fmt.Sprintf("slave %s 0 0 %d connected", master, i+1)
			}
			lines = append(lines, fmt.Sprintf("%s %s@%d %s\n", nodeID(len(lines)), n.addr(), n.busPort(), role))
		}
	}
	for i, n := range p.nodes {
		own, bus := slices.Clone(lines), fmt.Sprintf("@%d ", n.busPort())
		own[i] = strings.Replace(own[i], bus, bus+"myself,", 1)
		n.nodesConf = strings.Join(own, "") + fmt.Sprintf("vars currentEpoch %d lastVoteEpoch 0\n", len(p.shards))
		p.must(os.Mkdir(n.dir, 0o755))
		n.configure()
		n.start("")
	}
}

// checkSupervised returns "" if each running sentinel reports the same running master for every shard, and the other
// running nodes replicate from it. Otherwise it describes the first problem.
func (p *placedCluster) checkSupervised() string {
	for i, shard := range p.shards {
		name, master := slot.ShardName("m", i+1), ""
		for _, s := range p.sentinels {
			if s.proc == nil {
				continue
			}
			v, err := p.client.do(context.Background(), s.addr(), "SENTINEL", "MASTER", name)
			field := func(name string) string {
				value, _ := v.Lookup(name)
				return value.Text()
			}
			addr := field("ip") + ":" + field("port")
			if field("flags") != "master" || field("num-slaves") != "2" || field("num-other-sentinels") != "2" || (master != "" && addr != master) {
				return fmt.Sprintf("%s reports %s at %s with the flags %q and %s replicas: %v", s.name, name, addr, field("flags"), field("num-slaves"), err)
			}
			master = addr
		}
		for _, n := range shard.nodes {
			want := "slave of " + master + " connected"
			if n.addr() == master {
				want = "master"
			} else if n.proc == nil {
				continue
			}
			if role := p.role(n); role != want {
				return fmt.Sprintf("%s has role %q, want %q", n.name, role, want)
			}
		}
	}
	return ""
}

// why returns the lines of SENTINEL WHY for the cluster: its problems, and then the number of healthy shards.
func (p *placedCluster) why() []string {
	s := p.sentinels[slices.IndexFunc(p.sentinels, func(s *sentinelNode) bool { return s.proc != nil })]
	return strings.Split(strings.TrimSpace(p.command(s.addr(), "SENTINEL", "WHY", "m")), "\n")
}

// powerOff cuts the power of the matching hosts at the same instant.
func (p *placedCluster) powerOff(matches func(placement.Host) bool) {
	var ended []*process
	for _, h := range p.hosts {
		if !matches(h) {
			continue
		}
		host := p.net.Host(h.Name)
		for _, n := range p.nodes {
			if n.host == host && n.proc != nil {
				ended, n.proc = append(ended, n.proc), nil
			}
		}
		for _, s := range p.sentinels {
			if s.host() == host && s.proc != nil {
				ended, s.proc = append(ended, s.proc), nil
			}
		}
		for _, proc := range ended {
			proc.dead.Store(true)
		}
		host.PowerOff()
	}
	for _, proc := range ended { // process.kill would wake every connection of the network each time
		proc.cancel(killed{})
	}
	for _, proc := range ended {
		<-proc.done
	}
}

// loseZone cuts the power of a zone while every shard is written to, and checks that no write is lost until
// aftermath has passed. It returns how long each shard took to accept writes again, in ascending order.
func (p *placedCluster) loseZone(zone string, aftermath time.Duration) (pauses []time.Duration) {
	ctx, stop := context.WithCancel(context.Background())
	powered, cutPower := context.WithCancel(ctx)
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for i, shard := range p.shards {
		writers.Go(func() { p.writeTo(ctx, powered, zone, shard, rand.New(rand.NewPCG(uint64(i), 13))) })
	}
	time.Sleep(time.Second)
	lostAt := time.Now()
	cutPower()
	p.powerOff(func(h placement.Host) bool { return h.Zone == zone })
	for _, shard := range p.shards {
		p.await(settleTime, "writes", func() string {
			if shard.resumed.Load() == nil {
				return "the shard of " + shard.nodes[0].name + " accepts none"
			}
			return ""
		})
		pauses = append(pauses, shard.resumed.Load().Sub(lostAt))
	}
	p.settle()
	time.Sleep(aftermath - time.Since(lostAt))
	stop()
	writers.Wait()
	for _, shard := range p.shards {
		p.checkAcked(shard)
	}
	slices.Sort(pauses)
	return pauses
}

// writeTo appends to the list of a shard until ctx ends, trying its nodes in turn. It gives up on those in zone as
// soon as powered ends, so that no timeout of the client adds to the pause.
func (p *placedCluster) writeTo(ctx, powered context.Context, zone string, shard *placedShard, r *rand.Rand) {
	for seq, at := 0, 0; ctx.Err() == nil; seq++ {
		n, requestCtx := shard.nodes[at%len(shard.nodes)], ctx
		if n.zone == zone {
			requestCtx = powered
		}
		value, afterLoss := fmt.Sprint(seq), powered.Err() != nil
		sent := p.invariants.Send(time.Now(), n.addr(), shard.key)
		reply, err := shard.client.doWithin(requestCtx, settleTime, n.addr(), "RPUSH", shard.key, value)
		if err != nil {
			if shard.resumed.Load() != nil && ctx.Err() == nil {
				p.t.Errorf("%s fails after its shard has recovered: %v", n.name, err)
				return
			}
			at++
			time.Sleep(5 * time.Millisecond)
			continue
		}
		length, _ := reply.Int64()
		sent.Succeeded(true, length)
		shard.acked = append(shard.acked, value)
		switch {
		case afterLoss:
			shard.resumed.CompareAndSwap(nil, new(time.Now()))
			time.Sleep(upTo(r, 20*writeInterval))
		case powered.Err() == nil:
			time.Sleep(upTo(r, 2*writeInterval))
		}
	}
}

// checkAcked checks that the master of a shard has every acknowledged write.
func (p *placedCluster) checkAcked(shard *placedShard) {
	i := slices.IndexFunc(shard.nodes, func(n *node) bool { return n.proc != nil && p.role(n) == "master" })
	if i < 0 {
		p.t.Fatalf("the shard of %s has no master", shard.nodes[0].name)
	}
	have := map[string]bool{}
	for value := range strings.FieldsSeq(p.command(shard.nodes[i].addr(), "LRANGE", shard.key, 0, -1)) {
		have[value] = true
	}
	if lost := missing(shard.acked, have); len(lost) > 0 {
		p.t.Errorf("%s lacks %d of %d acknowledged writes: %v", shard.nodes[i].name, len(lost), len(shard.acked), lost)
	}
}

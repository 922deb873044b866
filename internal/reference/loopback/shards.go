package loopback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/slot"
)

// nodePorts holds the ports of a data server in a cluster.
type nodePorts struct {
	Server int `json:"server"`
	Bus    int `json:"bus"`
}

func (s *Set) numServers() int { return max(len(s.nodes), Members) }

func (s *Set) serverPort(i int) int {
	if len(s.nodes) > 0 {
		return s.nodes[i].Server
	}
	return s.hosts[i].Server
}

// Shards returns the number of shards, or 0 for a replica set.
func (s *Set) Shards() int { return len(s.nodes) / Members }

// MasterName returns the sentinels' name for a shard, counted from 0, or for the replica set.
func (s *Set) MasterName(shard int) string {
	if s.Shards() == 0 {
		return s.Name
	}
	return slot.ShardName(s.Name, shard+1)
}

// ProxyPortOf is like [Set.MasterName] for the port of the local proxy.
func (s *Set) ProxyPortOf(shard int) int {
	if s.Shards() == 0 {
		return s.Proxy.Port
	}
	return s.shardPort + shard
}

// freeRange returns the first of n consecutive free ports.
func freeRange(ports *child.Ports, n int) (first int, err error) {
	const maxPorts = 1000
	for i, last := 0, 0; i < maxPorts; i++ {
		port, err := ports.Free()
		if err != nil {
			return 0, err
		}
		if port != last+1 {
			first = port
		}
		if last = port; last-first+1 == n {
			return first, nil
		}
	}
	return 0, fmt.Errorf("found no %d consecutive free ports", n)
}

func (s *Set) writeNodeConf(i int) error {
	d := s.config.Deployment(s.Secrets)
	p := reference.Process{Addr: reference.Addr{Host: child.Host, Port: s.nodes[i].Server}, BusPort: s.nodes[i].Bus, Dir: ".", ConfigDir: ".."}
	return s.write(filepath.Join(ServerName(i), serverConf), d.ServerConf(p, p.Addr))
}

// bootstrap forms the cluster, unless the sentinels have run before.
func (s *Set) bootstrap(ctx context.Context) error {
	if files, _ := os.ReadDir(s.Sentinels[0].Dir); len(files) > 1 { // more than sentinel.conf
		return nil
	}
	p := shards.Plan{Replicas: Members - 1, Options: s.Admin.Node}
	for i := range s.nodes { // on one host, replicas are assigned round-robin
		p.Nodes = append(p.Nodes, s.Addr(i%s.Shards()*Members+i/s.Shards()))
	}
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return shards.Create(ctx, p)
}

// Reshard changes a running cluster to n shards, and waits as [Set.WaitReady] does. An emptied shard is kept for
// holdTimeout. No other method may run concurrently.
func (s *Set) Reshard(ctx context.Context, n int, holdTimeout time.Duration) (err error) {
	a := &shards.Admin{Options: s.Admin.Node}
	for s.Shards() < n && err == nil {
		err = s.addShard(ctx, a)
	}
	for left := 1; left > 0 && err == nil; {
		_, err = s.wait(ctx, NoServer, func(ctx context.Context, _ int) (_ int, err error) {
			var masters []string
			for shard := range s.Shards() {
				master, err := s.checkShard(ctx, shard, NoServer, false)
				if err != nil {
					return NoServer, err
				}
				masters = append(masters, s.Addr(master))
			}
			left, err = a.ResizeStep(ctx, masters, n, func(int) error { return nil })
			return NoServer, err
		})
	}
	for s.Shards() > n && err == nil {
		time.Sleep(holdTimeout)
		err = s.removeShard(ctx, a)
	}
	if err == nil {
		_, err = s.WaitReady(ctx)
	}
	return errors.Join(err, s.writePorts(), s.writeProfiles())
}

func (s *Set) addShard(ctx context.Context, a *shards.Admin) error {
	first := len(s.nodes)
	var addrs []string
	for i := first; i < first+Members; i++ {
		port, err := freeRange(s.config.Ports, 2)
		if err != nil {
			return err
		}
		s.nodes, addrs = append(s.nodes, nodePorts{port, port + 1}), append(addrs, addr(port))
		s.defineServer(i)
		if err := cmp.Or(s.writeNodeConf(i), s.startServer(ctx, i)); err != nil {
			return err
		}
	}
	if err := a.Add(ctx, s.Addr(0), addrs[:1], shards.Role{}); err != nil {
		return err
	}
	if err := a.AddReplicas(ctx, addrs[0], addrs[1:]...); err != nil {
		return err
	}
	_, err := s.admin.Sentinel(ctx, s.Sentinels[0].Addr(), "SENTINEL", "MONITOR", s.MasterName(first/Members), child.Host, s.serverPort(first), Quorum)
	return err
}

// removeShard removes the last shard, which must have no slots.
func (s *Set) removeShard(ctx context.Context, a *shards.Admin) error {
	first := len(s.nodes) - Members
	_, err := s.admin.Sentinel(ctx, s.Sentinels[0].Addr(), "SENTINEL", "REMOVE", s.MasterName(first/Members), "NOW")
	if err != nil {
		return err
	}
	time.Sleep(proxyNotice)
	for _, p := range s.Servers[first:] {
		p.Kill()
		err = errors.Join(err, os.RemoveAll(p.Dir))
	}
	s.nodes, s.Servers = s.nodes[:first], s.Servers[:first]
	return errors.Join(err, a.ForgetDead(ctx, s.Addr(0), func(_ string, port int) bool { return s.Index(addr(port)) == NoServer }))
}

// proxyNotice is the time in which the proxy moves the clients of a removed shard.
const proxyNotice = time.Second

package main

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/internal/tools/loopback"
)

const (
	masterName = "mymaster"
	sigStop    = syscall.SIGSTOP
	sigCont    = syscall.SIGCONT
	members    = 3 // number of data servers, and of sentinels
)

// deployment is a master, two replicas and three sentinels, either all Vedette or all Redis.
type deployment struct {
	side      string
	set       *loopback.Set // nil if the sentinels monitor fake data servers
	nodes     []*process    // nodes[0] is the initial master
	sentinels []*process
}

// slowDisk delays every fsync of the processes that are started through Do.
type slowDisk interface {
	Do(start func() error) error
	AddFsyncDelay(time.Duration)
}

// startDeployment starts a deployment and waits until the sentinels have discovered all instances and
// are able to fail over.
func startDeployment(ctx context.Context, b *bench, side string, s scenario, disk slowDisk) (*deployment, error) {
	c := loopback.Config{Dir: b.dir, Ports: b.ports, UseProxies: s.fault == isolate,
		Monitor: loopback.MonitorConfig{Name: masterName, Quorum: 2, DownAfter: time.Second}}
	for range members {
		c.Data, c.Sentinels = append(c.Data, b.binary(side)), append(c.Sentinels, b.binary(side))
	}
	if disk != nil {
		c.OnHost = disk.Do
	}
	if side == vedetteSide {
		c.Env = s.env
	}
	for _, l := range s.conf {
		c.Monitor.ExtraConf += fmt.Sprintf(l, masterName) + "\n"
	}
	set, err := loopback.Start(ctx, c)
	if err != nil {
		return nil, err
	}
	d := &deployment{side: side, set: set}
	for i := range members {
		d.nodes, d.sentinels = append(d.nodes, &process{set.Data[i]}), append(d.sentinels, &process{set.Sentinels[i]})
	}
	return d, nil
}

// killSentinel sends SIGKILL to the sentinel listening on port.
func (d *deployment) killSentinel(port int) {
	for _, p := range d.sentinels {
		if p.Port == port {
			p.Kill()
		}
	}
}

// raftLeader returns the port of the Raft leader. Redis Sentinel has no such leader, so the first
// sentinel stands in.
func (d *deployment) raftLeader(ctx context.Context) int {
	for _, p := range d.sentinels {
		c := p.client()
		info := c.Info(ctx, "raft").Val()
		c.Close()
		if strings.Contains(info, "raft_leading:1") {
			return p.Port
		}
	}
	return d.sentinels[0].Port
}

// stop kills all processes of the deployment.
func (d *deployment) stop() {
	if d.set != nil {
		d.set.Close()
		return
	}
	for _, p := range d.sentinels {
		p.Kill()
	}
}

// master returns a client for the master at addr.
func (d *deployment) master(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, DisableIdentity: true})
}

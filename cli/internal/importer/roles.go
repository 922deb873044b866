package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Fence.Master is only remembered: SENTINEL FAILOVER and REPLICAOF change roles behind the fence. This file finds
// the source's current master before it is used, and reopens it.

// monitored returns a sentinel's view of its master.
func (c *conn) monitored(name string) (resp.Value, error) { return c.do("SENTINEL", "MASTER", name) }

// upstream returns the address of a replica's master, or "".
func (f fields) upstream() string {
	if f["role"] != "slave" {
		return ""
	}
	return net.JoinHostPort(f["master_host"], f["master_port"])
}

func (f *Fence) has(server string) bool { _, ok := f.Servers[server]; return ok }

// currentMaster returns the master on which the responding sentinels agree. Without sentinels, it is the remembered
// one, or the server of the source from which that replicates.
func (d *Driver) currentMaster(ctx context.Context, s *State) (master string, err error) {
	var mu sync.Mutex
	var changing bool
	err = d.eachSentinel(ctx, s, func(c *conn) error {
		m, err := c.monitored(s.MasterName)
		if mu.Lock(); err == nil {
			changing = changing || master != "" && master != addrOf(m) || strings.Contains(field(m, "flags"), "failover_in_progress")
			master = addrOf(m)
		}
		mu.Unlock()
		return err
	})
	switch {
	case changing:
		return "", errors.New("the source's sentinels are failing over")
	case master != "" && !s.Fence.has(master):
		return "", fmt.Errorf("the source's sentinels have promoted %s, which is not fenced: fail back to %s", master, s.Fence.Master)
	case master != "":
		return master, nil
	case err != nil && s.Goal == Rollback: // otherwise the source must keep following, and its fence be watched
		return "", err
	}
	master = s.Fence.Master
	err = d.visit(ctx, s, master, d.Source, func(c *conn) error {
		now, err := c.info()
		if s.Fence.has(now.upstream()) {
			master = now.upstream()
		}
		return err
	})
	return master, err
}

// confirmMaster returns an error unless the remembered master is the current one.
func (d *Driver) confirmMaster(ctx context.Context, s *State) error {
	master, err := d.currentMaster(ctx, s)
	if err == nil && master != s.Fence.Master {
		err = fmt.Errorf("the source has failed over to %s", master)
	}
	return err
}

// withMaster returns the fence after a failover.
func (f Fence) withMaster(addr string) *Fence {
	f.Master, f.Former = addr, slices.DeleteFunc(slices.Concat(f.Former, []string{f.Master}), func(a string) bool { return a == addr })
	return &f
}

// adoptMaster records the current master of a source that follows the target.
func (d *Driver) adoptMaster(ctx context.Context, s *State) error {
	master, err := d.currentMaster(ctx, s)
	if err == nil && master != s.Fence.Master {
		err = d.advance(ctx, s, s.Phase, func(s *State) { s.Fence = s.Fence.withMaster(master) })
	}
	if err == nil && !s.Diverged {
		d.demoteFormer(ctx, s, d.claim)
	}
	return err
}

// demoteFormer makes the fenced former masters replicas of the current one. Redis Sentinel does not, while that is a
// replica itself. A rollback names those for which it fails.
func (d *Driver) demoteFormer(ctx context.Context, s *State, claim func(context.Context, *conn) error) {
	host, port, _ := net.SplitHostPort(s.Fence.Master)
	_ = concurrently(s.Fence.Former, func(addr string) error {
		return d.visit(ctx, s, addr, d.Source, func(c *conn) error {
			if err := claim(ctx, c); err != nil {
				return err
			} else if fenced, err := isFenced(c); err != nil || !fenced {
				return err
			}
			commands, err := leaveRelay(c, host, port)
			if err != nil {
				return err
			}
			return setFence(c, s.Fence, true, commands...)
		})
	})
}

// leaveRelay returns the commands that give a server another master, and remove the relay's password.
func leaveRelay(c *conn, host, port string) (commands [][]any, err error) {
	password, err := c.setting("masterauth")
	if strings.HasPrefix(password, namePrefix) {
		commands = append(commands, []any{"CONFIG", "SET", "masterauth", ""})
	}
	return append(commands, []any{"REPLICAOF", host, port}), err
}

// reopenServers detaches the source's master from the relay, and lifts the fence of all servers.
func (d *Driver) reopenServers(ctx context.Context, s *State, claim func(context.Context, *conn) error) (open bool, err error) {
	if !s.keepsFailingOver() {
		now := *s
		if master, err := d.currentMaster(ctx, s); err == nil { // otherwise [Driver.reopenSentinels] fails
			now.Fence = s.Fence.withMaster(master)
		}
		err = d.visit(ctx, s, now.Fence.Master, d.Source, func(c *conn) error {
			if err := claim(ctx, c); err != nil {
				return err
			} else if f, err := c.info(); err != nil || f.upstream() == "" || s.Fence.has(f.upstream()) {
				return err
			}
			commands, _ := leaveRelay(c, "NO", "ONE") // a password that remains has no effect on a master
			return c.all(commands...)
		})
		d.demoteFormer(ctx, &now, claim)
	}
	open, left := d.liftServers(ctx, s, claim)
	return open, cmp.Or(err, left)
}

// reopenSentinels restores the quorums, once each sentinel sees a working master. One that still takes the master for a
// replica considers it down, and would fail it over.
func (d *Driver) reopenSentinels(ctx context.Context, s *State, claim func(context.Context, *conn) error) error {
	return d.eachSentinel(ctx, s, func(c *conn) error {
		waiting, cancel := context.WithTimeoutCause(ctx, replyTimeout, fmt.Errorf("the source's sentinel %s sees no working master", c.addr))
		defer cancel()
		err := await(waiting, pollInterval, func() (bool, error) {
			m, err := c.monitored(s.MasterName)
			if slices.Contains(s.Ignore, addrOf(m)) { // only a failover helps
				return true, err
			} else if strings.Contains(field(m, "flags"), "disconnected") {
				err = fmt.Errorf("the source's sentinel %s is not connected to its master", c.addr)
			}
			return field(m, "role-reported") == "master" && field(m, "flags") == "master", err
		})
		if err == nil {
			err = claim(ctx, c)
		}
		if err != nil {
			return err
		}
		return d.liftQuorum(c, s)
	})
}

var errNoMaster = errors.New("the source has no writable master")

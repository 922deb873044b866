package loopback

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/waits"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/resp"
)

// NoServer stands for no index into [Set.Servers].
const NoServer = -1

const pollInterval = 10 * time.Millisecond

// WaitReady waits until the set could lose its master: the replicas are in sync, and all sentinels know
// them, each other and the proxy. It returns the master's index, and fails if a process has exited.
func (s *Set) WaitReady(ctx context.Context) (master int, err error) {
	return s.wait(ctx, NoServer, s.Check)
}

// WaitReplaced waits until the set works without the data server old, which is down: all sentinels and
// the proxy use another master, and the remaining replica is in sync. It returns the master's index.
func (s *Set) WaitReplaced(ctx context.Context, old int) (master int, err error) {
	return s.wait(ctx, old, s.Check)
}

// deadline returns the limit of one wait.
func (s *Set) deadline(ctx context.Context) *waits.Deadline {
	var addrs []string
	for _, p := range s.Servers {
		addrs = append(addrs, p.Addr())
	}
	return waits.NewDeadline(waitTimeout, s.admin.Sampler(ctx, addrs...))
}

// wait polls check. down is the index of a data server that may be down.
func (s *Set) wait(ctx context.Context, down int, check func(context.Context, int) (int, error)) (master int, err error) {
	for deadline := s.deadline(ctx); ; {
		if master, err = check(ctx, down); err == nil {
			return master, nil
		}
		for _, p := range s.Processes() {
			if exit := p.Exited(); exit != nil && (down == NoServer || p != s.Servers[down]) {
				return NoServer, exit
			}
		}
		if deadline.Expired() {
			return NoServer, fmt.Errorf("not ready after %v: %w", waitTimeout, err)
		}
		select {
		case <-ctx.Done():
			return NoServer, context.Cause(ctx)
		case <-time.After(pollInterval * time.Duration(1+2*s.Shards())): // a check queries every shard
		}
	}
}

// Master returns the index of the master, according to the first sentinel that responds.
func (s *Set) Master(ctx context.Context) (int, error) { return s.MasterOf(ctx, 0) }

// MasterOf is like [Set.Master] for a shard, counted from 0.
func (s *Set) MasterOf(ctx context.Context, shard int) (int, error) {
	at, err := s.admin.MasterAddr(ctx, s.MasterName(shard))
	if err == nil && s.Index(at) == NoServer {
		err = fmt.Errorf("the master %s is not part of this deployment", at)
	}
	return s.Index(at), err
}

// Check evaluates the condition of [Set.WaitReplaced] once, or that of [Set.WaitReady] if down is
// [NoServer]. Like [Set.Master], it is safe to call concurrently with any other method.
func (s *Set) Check(ctx context.Context, down int) (master int, err error) {
	return s.checkShards(ctx, down, s.Proxy != nil)
}

func (s *Set) checkReplicaSet(ctx context.Context, down int) (master int, err error) {
	return s.checkShards(ctx, down, false)
}

func (s *Set) checkShards(ctx context.Context, down int, withProxy bool) (master int, err error) {
	for shard := s.numServers()/Members - 1; shard >= 0 && err == nil; shard-- {
		if down/Members == shard {
			master, err = s.checkShard(ctx, shard, down, withProxy)
		} else {
			master, err = s.checkShard(ctx, shard, NoServer, withProxy)
		}
	}
	return master, err
}

func (s *Set) checkShard(ctx context.Context, shard, down int, withProxy bool) (master int, err error) {
	if master, err = s.MasterOf(ctx, shard); err != nil {
		return NoServer, err
	}
	if master == down {
		return NoServer, fmt.Errorf("%s is still the master", ServerName(down))
	}
	// The servers come first, because a sentinel may not have noticed a restart yet.
	for i := range s.Servers {
		if i == down || i/Members != shard {
			continue
		}
		if err := s.checkServer(ctx, i, master, down); err != nil {
			return NoServer, fmt.Errorf("%s: %w", ServerName(i), err)
		}
	}
	for i, p := range s.Sentinels {
		if err := s.checkSentinel(ctx, p.Addr(), master, down); err != nil {
			return NoServer, fmt.Errorf("%s: %w", SentinelName(i), err)
		}
		if !withProxy {
			continue
		}
		if err := s.checkProxy(ctx, p.Addr(), master); err != nil {
			return NoServer, fmt.Errorf("the proxy, according to %s: %w", SentinelName(i), err)
		}
	}
	return master, nil
}

// checkServer returns nil if server i has its role and, in no-loss mode, the in-sync set is complete.
func (s *Set) checkServer(ctx context.Context, i, master, down int) error {
	v, err := s.admin.Data(ctx, s.Servers[i].Addr(), "INFO", "replication")
	if err != nil {
		return err
	}
	want := []string{"role:slave", fmt.Sprint("master_port:", s.announcedPort(master)), "master_link_status:up"}
	if i == master {
		want = []string{"role:master"}
	}
	if i == master && s.config.has(reference.NoLoss) {
		want = append(want, "noloss_state:leading")
		if n := strings.Count(v.Text(), "copy=in"); n < running(down)-1 {
			return fmt.Errorf("in-sync replicas: %d", n)
		}
	}
	for _, line := range want {
		if !strings.Contains(v.Text(), "\n"+line+"\r") {
			return fmt.Errorf("INFO does not show %s", line)
		}
	}
	return nil
}

// running returns the number of data servers other than down.
func running(down int) int {
	if down == NoServer {
		return Members
	}
	return Members - 1
}

func (s *Set) checkSentinel(ctx context.Context, sentinel string, master, down int) error {
	replies := map[string]resp.Value{}
	for _, subcommand := range []string{"MASTER", "REPLICAS", "CKQUORUM"} {
		v, err := s.admin.Sentinel(ctx, sentinel, "SENTINEL", subcommand, s.MasterName(master/Members))
		if err != nil {
			return err
		}
		replies[subcommand] = v
	}
	want := []string{"port", strconv.Itoa(s.announcedPort(master)), "flags", "master",
		"num-slaves", strconv.Itoa(Members - 1), "num-other-sentinels", strconv.Itoa(Members - 1)}
	if down == NoServer && s.config.has(reference.NoLoss) {
		want = append(want, "no-loss-state", "safe")
	}
	if err := expect(replies["MASTER"], want...); err != nil {
		return err
	}
	for _, r := range replies["REPLICAS"].Array {
		if down != NoServer && field(r, "name") == s.Addr(down) {
			continue
		}
		if err := expect(r, "flags", "slave", "master-link-status", "ok"); err != nil {
			return fmt.Errorf("replica %s: %w", field(r, "name"), err)
		}
	}
	return nil
}

// checkProxy returns nil if the local proxy has told the sentinel that it uses master.
func (s *Set) checkProxy(ctx context.Context, sentinel string, master int) error {
	v, err := s.admin.Sentinel(ctx, sentinel, "SENTINEL", "PROXIES", s.MasterName(master/Members))
	if err != nil {
		return err
	}
	for _, p := range v.Array {
		if field(p, "port") == strconv.Itoa(s.ProxyPortOf(master/Members)) {
			return expect(p, "master-addr", s.Addr(master))
		}
	}
	return errors.New("not registered")
}

// expect returns nil if a map reply has the given pairs of field and value.
func expect(m resp.Value, pairs ...string) error {
	for i := 0; i < len(pairs); i += 2 {
		if got := field(m, pairs[i]); got != pairs[i+1] {
			return fmt.Errorf("%s is %q, not %q", pairs[i], got, pairs[i+1])
		}
	}
	return nil
}

// field returns a field of a map reply, or "" if it is missing.
func field(m resp.Value, name string) string {
	f, _ := m.Lookup(name)
	return f.Text()
}

package vedettetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// waitTimeout is how long the helpers wait before failing the test.
	waitTimeout  = time.Minute
	pollInterval = time.Millisecond
)

// Master returns the current master, according to the sentinels.
func (s *Set) Master() *Server {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.net.ctx, waitTimeout)
	defer cancel()
	var master *Server
	if err := s.await(ctx, func(ctx context.Context) (err error) {
		master, err = s.master(ctx)
		return err
	}); err != nil {
		s.t.Fatalf("vedettetest: %v", err)
	}
	return master
}

// WaitForFailover waits until the running sentinels agree on a master other than old, and returns it.
// The new master accepts writes.
func (s *Set) WaitForFailover(old *Server) *Server {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.net.ctx, waitTimeout)
	defer cancel()
	var master *Server
	if err := s.await(ctx, func(ctx context.Context) (err error) {
		if master, err = s.master(ctx); err == nil && master == old {
			return fmt.Errorf("%s is still the master", old.addr)
		}
		return err
	}); err != nil {
		s.t.Fatalf("vedettetest: no failover: %v", err)
	}
	return master
}

// WaitUntilReady waits until the replicas are in sync and automatic failover is possible, as after
// [StartSet]. It ignores stopped and frozen nodes.
func (s *Set) WaitUntilReady() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.net.ctx, waitTimeout)
	defer cancel()
	if err := s.await(ctx, s.checkReady); err != nil {
		s.t.Fatalf("vedettetest: the set is not ready: %v", err)
	}
}

// await polls check until it returns nil. If ctx ends first, it returns check's last error.
func (s *Set) await(ctx context.Context, check func(context.Context) error) (last error) {
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return last
		}
	}
}

// checkReady returns an error unless the replicas are in sync and failover is possible.
func (s *Set) checkReady(ctx context.Context) error {
	master, err := s.master(ctx)
	if err != nil {
		return err
	}
	if err := s.inSync(ctx, master); err != nil {
		return err
	}
	for _, x := range s.connectedSentinels() {
		if _, err := x.do(ctx, "SENTINEL", "CKQUORUM", s.Name); err != nil {
			return fmt.Errorf("sentinel %s: %w", x.addr, err)
		}
		if err := errors.Join(s.checkVoters(ctx, x), s.checkReplicasSeen(ctx, x, master)); err != nil {
			return err
		}
	}
	return nil
}

// checkReplicasSeen returns an error unless x has seen the replicas of a reference set connected to
// master. The crash timeout leaves it no time to catch up before a failover.
func (s *Set) checkReplicasSeen(ctx context.Context, x *Sentinel, master *Server) error {
	if !s.reference {
		return nil
	}
	v, err := x.do(ctx, "SENTINEL", "REPLICAS", s.Name)
	for _, r := range v.Array {
		name, _ := r.Lookup("name")
		link, _ := r.Lookup("master-link-status")
		if n := s.net.node(name.Text()); n != nil && n.responsive() && n.reaches(master.node) && n.reaches(x.node) && link.Text() != "ok" {
			return fmt.Errorf("sentinel %s has not seen replica %s connected", x.addr, n.addr)
		}
	}
	return err
}

// connectedSentinels returns the responsive sentinels that can reach all other responsive sentinels.
func (s *Set) connectedSentinels() (all []*Sentinel) {
	for _, x := range s.Sentinels {
		if x.responsive() && !slices.ContainsFunc(s.Sentinels, func(y *Sentinel) bool { return y != x && y.responsive() && !x.reaches(y.node) }) {
			all = append(all, x)
		}
	}
	return all
}

// checkVoters returns an error unless x sees all connected sentinels as Raft voters.
func (s *Set) checkVoters(ctx context.Context, x *Sentinel) error {
	status, err := x.do(ctx, "SENTINEL", "RAFT", "STATUS")
	if err != nil {
		return err
	}
	members, _ := status.Lookup("members")
	voters := map[string]bool{}
	for _, m := range members.Array {
		id, _ := m.Lookup("id")
		vote, _ := m.Lookup("voter")
		voters[id.Text()] = vote.Text() == "yes"
	}
	for _, y := range s.connectedSentinels() {
		if !voters[y.id] {
			return fmt.Errorf("sentinel %s is not a Raft voter yet", y.addr)
		}
	}
	return nil
}

// syncTimeout bounds each WAIT, so that a change of master is noticed on the next poll.
const syncTimeout = 100 * time.Millisecond

// inSync returns nil if all responsive replicas that can reach the master have caught up.
func (s *Set) inSync(ctx context.Context, master *Server) error {
	others := 0
	for _, x := range s.Servers {
		if x != master && x.responsive() && x.reaches(master.node) {
			others++
		}
	}
	if others == 0 {
		return nil
	}
	c, err := master.connect(ctx, master.pass)
	if err != nil {
		return err
	}
	defer c.Close()
	if s.reference {
		if err := checkInSyncSet(ctx, c, others); err != nil {
			return fmt.Errorf("master %s: %w", master.addr, err)
		}
	}
	// PUBLISH is replicated without changing data, so it serves as a barrier for WAIT. A master with no
	// replicas does not propagate it, so first wait for them to attach.
	for _, cmd := range [][]any{
		{"WAIT", others, syncTimeout.Milliseconds()},
		{"PUBLISH", "vedettetest", "in sync?"},
		{"WAIT", others, syncTimeout.Milliseconds()},
	} {
		reply, err := c.Do(ctx, cmd...)
		if err != nil {
			return fmt.Errorf("master %s: %w", master.addr, err)
		}
		if n, _ := reply.Int64(); cmd[0] == "WAIT" && int(n) < others {
			return fmt.Errorf("%d of %d replicas are in sync with master %s", n, others, master.addr)
		}
	}
	return nil
}

// checkInSyncSet returns nil if no-loss mode is in effect on a master, with that many in-sync replicas.
func checkInSyncSet(ctx context.Context, master *client.Conn, replicas int) error {
	v, err := master.Do(ctx, "INFO", "replication")
	if n := strings.Count(v.Text(), "copy=in"); err == nil && n < replicas {
		return fmt.Errorf("%d of %d replicas are in the in-sync set", n, replicas)
	}
	return err
}

// master queries the connected sentinels for the master, and returns an error if they disagree.
func (s *Set) master(ctx context.Context) (*Server, error) {
	addr := ""
	for _, x := range s.connectedSentinels() {
		v, err := x.do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", s.Name)
		if err != nil {
			return nil, fmt.Errorf("sentinel %s: %w", x.addr, err)
		}
		if len(v.Array) != 2 {
			return nil, fmt.Errorf("sentinel %s does not monitor %s", x.addr, s.Name)
		}
		named := v.Array[0].Text() + ":" + v.Array[1].Text()
		if addr != "" && named != addr {
			return nil, fmt.Errorf("the sentinels disagree on the master: %s and %s", addr, named)
		}
		addr = named
	}
	for _, x := range s.Servers {
		if x.addr == addr {
			return x, nil
		}
	}
	if addr == "" {
		return nil, errors.New("no running sentinel can reach all its peers")
	}
	return nil, fmt.Errorf("the sentinels report a master outside this set: %s", addr)
}

// do runs one command on a new connection.
func (n *node) do(ctx context.Context, args ...any) (resp.Value, error) {
	c, err := n.connect(ctx, "")
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	return c.Do(ctx, args...)
}

// connect dials the node from the observer host, which is never partitioned.
func (n *node) connect(ctx context.Context, pass string) (*client.Conn, error) {
	return client.Dial(ctx, "tcp", n.inner, client.Options{Dial: n.net.observer.Dial, Password: pass, AuthOptional: true})
}

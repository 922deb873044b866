package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/info"
)

// freezeMS limits the CLIENT PAUSE that keeps the source from expiring keys while they are counted.
const freezeMS = 5000

// cutOver fences the source, drains its stream, and opens the target.
func (f *follower) cutOver(ctx context.Context, s *State) error {
	if err := f.checkTarget(ctx); err != nil {
		return err
	}
	streams, fences := s.NoStream == "", s.NoFence == "" || s.VolatileFence
	if reason, err := f.objection(ctx, s); err != nil {
		return err
	} else if reason != "" {
		return f.refuseCutover(ctx, s, reason)
	}
	// Proxies hold their clients from the next phase on, so the target must not have a backlog then.
	if _, err := f.catchUp(ctx, streams); err != nil {
		return err
	}
	fence, err := s.Fence, error(nil)
	if fences {
		if fence, err = f.planFence(ctx, s); err != nil {
			return err
		}
	}
	if err := f.advance(ctx, s, cutover.Fencing, func(s *State) { s.Fence = fence }); err != nil {
		return err
	}
	announced := time.Now()
	// This comes before clients are affected. After the cutover, Redis Sentinel would no longer demote a former master.
	if err := f.confirmRoles(ctx, s); err != nil {
		return err
	}
	if fences {
		// A server that cannot save the fence shows here, before any client is affected.
		err = f.shards.each(func(_ int, sh shard) error {
			if err := f.claim(ctx, sh.conn); err != nil || fence.Volatile {
				return err
			}
			return sh.all([]any{"CONFIG", "REWRITE"})
		})
		if err == nil {
			err = f.changeOthers(ctx, s, f.shards.addrs(), true)
		}
	}
	if err == nil {
		sleep(ctx, cutover.ProxyNotice-time.Since(announced))
		_, err = f.catchUp(ctx, streams)
	}
	paused := time.Now()
	if err == nil && fences {
		err = f.shards.each(func(_ int, sh shard) error { return fenceMaster(sh, s) })
	}
	if hasPrefix(err, "ERR", "NOPERM", "EXECABORT") {
		return f.refuseCutover(ctx, s, fmt.Sprintf("the source cannot be fenced: %v", err))
	} else if err != nil {
		return err
	}
	if s.keepsFailingOver() {
		if err := f.confirmRoles(ctx, s); err != nil {
			return err
		}
	}
	if difference, err := f.drain(ctx, streams); err != nil {
		return err
	} else if difference != "" {
		return f.refuseCutover(ctx, s, difference)
	}
	if err := f.advance(ctx, s, cutover.Opening, nil); err != nil {
		return err
	}
	f.applying.Lock() // the rest of the stream has only expirations
	defer f.applying.Unlock()
	return f.openAfter(ctx, s, paused)
}

// objection returns why the state of a side forbids a cutover, or "". Its last step updates the imported users.
func (f *follower) objection(ctx context.Context, s *State) (string, error) {
	if reason, err := f.unknownSentinels(ctx, &s.Plan, f.shards[0].conn); err != nil || reason != "" {
		return "run vedette migrate abort, and start again with --replace, because " + reason, err
	}
	if s.NoWayBack == "" && !s.NoRollback { // this process may have other options than the one that made the plan
		if secure, err := f.shards[0].setting("tls-replication"); err != nil {
			return "", err
		} else if fault := relayCertFault(f.sourceTLS()); secure == "yes" && fault != "" {
			return "a rollback would be impossible: " + fault + ". Pass --no-rollback to accept that", nil
		}
	}
	if s.NoFence == "" && !s.WritesStopped {
		if err := f.shards.each(checkNoScripts); errors.Is(err, errScriptsUnfenced) {
			return err.Error(), nil
		} else if err != nil {
			return "", err
		}
	}
	c, _, err := f.dialTarget(ctx)
	if err != nil {
		return "", err
	}
	defer c.close()
	if reason, err := f.reviewMemory(ctx, "target", c, f.shards[0].conn); err != nil || reason != "" {
		return reason, err
	}
	if difference, err := f.shards.disagreement(); err != nil || difference != "" {
		return difference, err
	}
	return f.reviewUsers(ctx, s, f.shards[0].conn)
}

var errScriptsUnfenced = errors.New("before Redis 7.0, the fence does not stop scripts from writing. If clients run scripts that write, " +
	"stop them for the cutover. Then pass --writes-stopped")

// scriptsEvadeFence reports whether the server ignores min-replicas-to-write in scripts.
func (f fields) scriptsEvadeFence() bool {
	major, _, _ := strings.Cut(f["redis_version"], ".")
	return info.Int(major, 0) < 7
}

// checkNoScripts returns errScriptsUnfenced if the shard's clients may run scripts that its fence would not stop.
func checkNoScripts(_ int, sh shard) error {
	now, err := sh.info()
	if err == nil && now.scriptsEvadeFence() && now["number_of_cached_scripts"] != "0" {
		err = errScriptsUnfenced
	}
	return err
}

// planFence returns a fence that includes all followed masters.
func (f *follower) planFence(ctx context.Context, s *State) (*Fence, error) {
	now, err := f.dialShards(ctx, &s.Plan)
	if err != nil {
		return nil, err
	}
	defer now.close()
	fence, err := f.surveyFence(ctx, s, now)
	if err != nil {
		return nil, err
	}
	for _, addr := range f.shards.addrs() {
		if _, ok := fence.Servers[addr]; !ok || !slices.Contains(now.addrs(), addr) {
			return nil, fmt.Errorf("%s is ignored, or is no longer the source's master", addr)
		}
	}
	return fence, nil
}

// checkTarget returns an error unless the target can acknowledge writes in no-loss mode.
func (d *Driver) checkTarget(ctx context.Context) error {
	v, err := d.Target.Any(ctx, "SENTINEL", "MASTER", d.Name)
	if state := field(v, "no-loss-state"); err == nil && state != "safe" && state != "degraded" {
		err = fmt.Errorf("the target's no-loss-state is %q: see vedette status", state)
	}
	return err
}

// fenceMaster fences a master of the source, and proves that it refuses a write.
func fenceMaster(sh shard, s *State) error {
	if err := setFence(sh.conn, s.Fence, true); err != nil {
		return err
	}
	switch _, err := sh.do("DEL", sh.ownKey(namePrefix+s.ID)); {
	case hasPrefix(err, "NOREPLICAS"):
		return nil
	case hasPrefix(err, "MISCONF"): // Redis reports a failed save first
		if fenced, readErr := isFenced(sh.conn); fenced || readErr != nil {
			return readErr
		}
		return err
	case err == nil:
		return fmt.Errorf("%s accepts writes despite its fence", sh.addr)
	default:
		return err
	}
}

// confirmRoles returns an error if a fenced server may have keys that the followed masters lack, because it was
// promoted or was given keys before its fence. A later failover is harmless: no server takes writes.
func (f *follower) confirmRoles(ctx context.Context, s *State) error {
	if s.Cluster() {
		if err := f.shards.each(func(_ int, sh shard) error { return sh.checkSlots(sh.slots) }); err != nil {
			return err
		}
	}
	if s.Fence == nil {
		return nil
	}
	nodes, err := f.shards.nodeAddrs()
	for _, addr := range nodes {
		if _, ok := s.Fence.Servers[addr]; !ok && !slices.Contains(s.Ignore, addr) {
			err = fmt.Errorf("%s has joined the source", addr)
		}
	}
	if err != nil {
		return err
	}
	return f.eachServer(ctx, s, f.shards.addrs(), func(c *conn) error {
		switch now, err := c.info(); {
		case err != nil || now["role"] != "master":
			return err
		case !s.Cluster() || now.keys() > 0:
			return fmt.Errorf("%s is another master of the source (if it is no longer part of it, shut it down, and pass --ignore %[1]s)", c.addr)
		}
		return c.checkSlots(nil)
	})
}

// drain waits for the end of the fenced source's streams, and compares the numbers of keys.
func (f *follower) drain(ctx context.Context, streams bool) (difference string, err error) {
	began := time.Now()
	err = f.shards.each(func(_ int, sh shard) error { return sh.all([]any{"CLIENT", "PAUSE", freezeMS, "WRITE"}) })
	defer f.shards.each(func(_ int, sh shard) error { return sh.all([]any{"CLIENT", "UNPAUSE"}) }) // otherwise it times out
	frozen := err == nil
	if !frozen && !isReply(err) { // before Redis 6.2, there is no such pause
		return "", err
	}
	if difference, err := f.shards.disagreement(); err != nil || difference != "" {
		return difference, err
	}
	keys, err := f.catchUp(ctx, streams)
	if err != nil || !frozen || !streams {
		return "", err
	}
	c, _, err := f.dialTarget(ctx)
	if err != nil {
		return "", err
	}
	target, err := c.info()
	switch {
	case err != nil || keys == target.keys():
		return "", err
	case time.Since(began) >= freezeMS*time.Millisecond:
		return "", fmt.Errorf("the target took more than %d ms to catch up", freezeMS)
	}
	return fmt.Sprintf("the source has %d keys, and the target has %d", keys, target.keys()), nil
}

// refuseCutover gives the source its writes back, and withdraws the goal.
func (f *follower) refuseCutover(ctx context.Context, s *State, reason string) error {
	if s.Fence != nil {
		if err := f.liftFence(ctx, s); err != nil {
			return err
		}
	}
	return f.advance(ctx, s, cutover.Following, func(s *State) {
		s.Goal, s.Fence, s.Refusal = "", nil, reason+". The source still takes writes"
	})
}

// liftFence undoes the fence before the target has been opened.
func (d *Driver) liftFence(ctx context.Context, s *State) error {
	err := d.eachServer(ctx, s, nil, func(c *conn) error {
		if err := d.claim(ctx, c); err != nil {
			return err
		}
		if fenced, err := isFenced(c); err != nil {
			return err
		} else if fenced {
			return setFence(c, s.Fence, false)
		} else if s.Fence.Volatile {
			return nil
		}
		// An earlier attempt may have failed to save. A server that never could must not prevent an abort.
		_, err := c.do("CONFIG", "REWRITE")
		if isReply(err) {
			d.Log("Warning: %v. If its configuration file has min-replicas-to-write %s, remove that before it restarts.", err, unreachable)
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	return d.changeSentinels(ctx, s, false)
}

// open resumes the last step of a cutover.
func (d *Driver) open(ctx context.Context, s *State) error { return d.openAfter(ctx, s, time.Time{}) }

// openAfter opens the target. paused is when the source stopped taking writes, if this process knows.
func (d *Driver) openAfter(ctx context.Context, s *State, paused time.Time) error {
	if _, err := d.setMarker(ctx, ""); err != nil {
		return err
	}
	pause := pauseSince(paused)
	return d.advance(ctx, s, cutover.Open, func(s *State) { s.Goal, s.PauseMS = "", pause })
}

func pauseSince(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(time.Since(t).Milliseconds(), 1)
}

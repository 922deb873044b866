package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/info"
)

// freezeMS limits the CLIENT PAUSE that keeps the source from expiring keys while they are counted.
const freezeMS = 5000

// cutOver fences the source, drains its stream, and opens the target.
func (f *follower) cutOver(ctx context.Context, s *State) error {
	for _, t := range f.targets {
		if err := f.checkTarget(ctx, t.set); err != nil {
			return err
		}
	}
	reason, err := f.objection(ctx, s)
	if err == nil && reason == "" {
		reason, err = f.switchOver(ctx, s)
	}
	if hasPrefix(err, "ERR", "NOPERM", "EXECABORT") && s.Phase != cutover.Opening {
		reason, err = fmt.Sprintf("a command was refused: %v. Each process of the source must allow the commands of a cutover, and be able to replace "+
			"its configuration file; in a container, mount the directory, not the file", err), nil
	}
	if err == nil && reason != "" {
		_, err = f.unfence(ctx, s, reason)
	}
	return err
}

// switchOver executes the phases Fencing and Opening, or returns a reason to refuse the cutover.
func (f *follower) switchOver(ctx context.Context, s *State) (reason string, err error) {
	planned := *s
	if planned.Phase = cutover.Fencing; s.NoFence == "" || s.VolatileFence {
		if planned.Fence, err = f.planFence(ctx, s); err != nil {
			return "", err
		}
	}
	escape, err := f.rehearse(ctx, &planned)
	defer escape.close()
	if err != nil {
		return "", err
	}
	// Proxies hold their clients from the next phase on, so the target must not have a backlog then. After the cutover,
	// Redis Sentinel would no longer demote a former master.
	if err := cmp.Or(f.confirmRoles(ctx, &planned), f.catchUp(ctx, s.NoStream == "")); err != nil {
		return "", err
	}
	f.Remember(&planned)
	if err := f.advance(ctx, s, cutover.Fencing, func(s *State) { s.Fence, s.SourceClosed = planned.Fence, false }); err != nil {
		return "", err
	}
	paused, err := f.fence(ctx, s)
	if err == nil {
		reason, err = f.confirmStopped(ctx, s)
	}
	if err == nil && reason == "" {
		reason, err = f.drain(ctx, s.NoStream == "")
	}
	if err == nil && reason == "" { // a sentinel without a majority still serves reads
		_, err = f.commit(ctx, unchanged)
	}
	if err != nil || reason != "" {
		escape.lift(f.Driver, &planned)
		return reason, err
	}
	if err := f.advance(ctx, s, cutover.Opening, nil); err != nil {
		return "", fmt.Errorf("record the cutover: %v", err) // not a refusal, because it may have been committed
	}
	f.applying.Lock() // the rest of the stream has only expirations
	defer f.applying.Unlock()
	return "", f.open(ctx, s, paused)
}

// fence fences the source, its masters last, and returns when these stopped taking writes.
func (f *follower) fence(ctx context.Context, s *State) (paused time.Time, err error) {
	announced := time.Now()
	if s.Fence != nil {
		err = f.fenceOthers(ctx, s, f.shards.addrs())
	}
	if err == nil {
		sleep(ctx, cutover.ProxyNotice-time.Since(announced))
		err = f.catchUp(ctx, s.NoStream == "")
	}
	if paused = time.Now(); err == nil && s.Fence != nil { // the rehearsal has claimed these servers
		err = f.shards.each(func(_ int, sh shard) error { return fenceMaster(sh, s) })
	}
	if err == nil {
		err = f.confirmRoles(ctx, s)
	}
	return paused, err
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
	all, err := f.dialTargets(ctx)
	if err != nil {
		return "", err
	}
	defer all.shards().close()
	fullest := slices.MaxFunc(all, func(a, b *target) int { return cmp.Compare(a.fields.countedMemory(), b.fields.countedMemory()) })
	if reason, err := f.reviewMemory(ctx, "target", fullest.conn, f.shards[0].conn); err != nil || reason != "" {
		return reason, err
	}
	if difference, err := f.shards.disagreement(); err != nil || difference != "" {
		return difference, err
	}
	if s.NoWayBack == "" && !s.NoRollback {
		if fault, err := f.testWayBack(ctx, s, f.shards[0].conn); err != nil || fault != "" {
			return "a rollback would be impossible: " + fault + ". Pass --no-rollback to accept that", err
		}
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
	all, err := f.dialTargets(ctx)
	if err != nil {
		return nil, err
	}
	fence.TargetServers = all.servers()
	return fence, nil
}

// checkTarget returns an error unless the target can acknowledge writes in no-loss mode.
func (d *Driver) checkTarget(ctx context.Context, set string) error {
	v, err := d.Target.Any(ctx, "SENTINEL", "MASTER", set)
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
		case err != nil || now["role"] == "slave":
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
	if err := f.catchUp(ctx, streams); err != nil {
		return "", err
	}
	all, err := f.dialTargets(ctx)
	if err != nil {
		return "", err
	} else if all.layout() != f.targetLayout {
		return "slots of the target have moved", nil
	}
	// The source can only lose keys now, by expiry. It is counted last, so it must never have more than the target.
	copied, err := all.shards().countKeys()
	keys, sourceErr := f.shards.countKeys()
	switch err = cmp.Or(err, sourceErr); {
	case err != nil || keys == copied || keys < copied && !(frozen && streams):
		return "", err
	case keys < copied && time.Since(began) >= freezeMS*time.Millisecond:
		return "", fmt.Errorf("the target took more than %d ms to catch up", freezeMS)
	}
	return fmt.Sprintf("the source has %d keys, and the target has %d", keys, copied), nil
}

// countKeys returns the current number of the applications' keys.
func (all shards) countKeys() (int64, error) {
	var n atomic.Int64
	err := all.each(func(_ int, sh shard) error {
		now, err := sh.census()
		own, _ := sh.do("EXISTS", migration.ServiceKey) // the other shards refuse
		n.Add(now.keys() - own.Int)
		return err
	})
	return n.Load(), err
}

// resumeOpening opens the target, unless that is still closed and the source has taken its writes back meanwhile.
func (d *Driver) resumeOpening(ctx context.Context, s *State) error {
	all, err := d.dialTargets(ctx)
	if err != nil {
		return err
	}
	var unfenced atomic.Pointer[string]
	if !slices.ContainsFunc(all, (*target).isOpen) && s.Fence != nil {
		_ = d.eachServer(ctx, s, nil, func(c *conn) error { // the target has all the data of a source that is down
			now, _ := c.census()
			fenced, err := isFenced(c)
			if err == nil && !fenced && now["role"] == "master" && !s.Fence.lostData(now, all.shards().keys()) {
				unfenced.Store(&c.addr)
			}
			return nil
		})
	}
	if unfenced.Load() == nil {
		return d.open(ctx, s, time.Time{})
	}
	if err := all.each(func(_ int, t *target) error { return d.claimIfAllowed(ctx, t.conn) }); err != nil {
		return err
	} else if err := all.each(func(_ int, t *target) error { return t.setMarker(s.ID + " copying") }); err != nil { // so that a delayed opening fails
		return err
	} else if err := d.advance(ctx, s, cutover.Fencing, func(s *State) { s.Verified = nil }); err != nil {
		return err
	}
	_, err = d.unfence(ctx, s, *unfenced.Load()+" lost its fence before the target was opened")
	return err
}

// lostData reports whether a master of the source has less than half its share of the target's keys.
func (f *Fence) lostData(master fields, targetKeys int64) bool {
	return 2*master.keys()*int64(max(f.Shards, 1)) < targetKeys
}

// open opens the target. paused is when the source stopped taking writes, if this process knows.
func (d *Driver) open(ctx context.Context, s *State, paused time.Time) error {
	if _, err := d.setMarker(ctx, ""); err != nil {
		return err
	}
	pause := pauseSince(paused)
	return d.advance(ctx, s, cutover.Open, func(s *State) { s.Goal, s.Refusal, s.PauseMS = "", "", pause })
}

func pauseSince(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(time.Since(t).Milliseconds(), 1)
}

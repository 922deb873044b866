package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/cutover"
)

// obstacleRetry is the time between checks of a target whose data the source cannot hold.
const obstacleRetry = time.Minute

// followBack keeps the source up to date after the cutover, and rolls back on request.
func (d *Driver) followBack(ctx context.Context, s *State) error {
	goalChanged := func() (bool, error) { return d.state.Load().Goal != s.Goal, nil }
	if s.Fence == nil {
		return await(ctx, pollInterval, goalChanged)
	}
	if s.keepsFailingOver() { // any server may become a master
		err := d.eachServer(ctx, s, nil, func(c *conn) error {
			if fenced, err := isFenced(c); err != nil || fenced {
				return err
			}
			return d.fenceAgain(ctx, s, c)
		})
		sleep(ctx, beatInterval)
		return err
	}
	if err := d.adoptMaster(ctx, s); err != nil {
		return err
	}
	c, err := dial(ctx, s.Fence.Master, d.Source)
	if err == nil {
		err = d.claim(ctx, c)
	}
	if err != nil {
		return err
	}
	switch fenced, err := isFenced(c); {
	case err != nil:
		return err
	case !fenced:
		return d.fenceAgain(ctx, s, c)
	case s.Diverged && s.Goal == Rollback:
		return d.reopenTarget(ctx, s, "the source lost its fence, and may have writes that the target lacks")
	case s.Diverged || s.NoWayBack != "":
		sleep(ctx, beatInterval)
		return nil
	}
	target, err := d.dialTarget(ctx)
	if err != nil {
		return err
	}
	switch reason, err := d.obstacle(ctx, s, c, target.addr); {
	case err != nil:
		return err
	case reason != "" && s.Goal == Rollback:
		return d.reopenTarget(ctx, s, reason)
	case reason != "":
		d.problem.Store(&reason)
		ctx, cancel := context.WithTimeout(ctx, obstacleRetry)
		defer cancel()
		_ = await(ctx, pollInterval, goalChanged)
		return nil
	}
	return d.feed(ctx, s, c, target)
}

// feed makes the source's master follow the target's, until the goal or a master changes.
func (d *Driver) feed(ctx context.Context, s *State, c, target *conn) error {
	if err := d.discardFailedSync(ctx, s, c); err != nil {
		return err
	}
	ctx, restart := context.WithCancel(ctx)
	defer restart()
	relay, err := d.attach(ctx, c, restart)
	if err != nil {
		return err
	}
	b := &backlink{Driver: d, source: c, target: target, relay: relay, goal: s.Goal}
	if s.Goal == Rollback {
		return b.rollBack(ctx, s)
	}
	for checked := time.Now(); ; {
		if err := b.catchUp(ctx); err != nil || !sleep(ctx, 2*pollInterval) {
			return err
		} else if time.Since(checked) < beatInterval {
			continue
		} else if master, err := d.currentMaster(ctx, s); err == nil && master != s.Fence.Master { // the sentinels may be down
			return nil
		}
		checked = time.Now()
	}
}

// fenceAgain fences a server that has lost its fence after the cutover.
func (d *Driver) fenceAgain(ctx context.Context, s *State, c *conn) error {
	if hasForcedKey(c, s) {
		_, err := d.commit(ctx, markForced)
		return err
	}
	d.Log("The source %s has lost its fence, and may have taken writes. It is being fenced again, and will not be overwritten.", c.addr)
	if _, err := d.commit(ctx, func(s *State) error { s.Diverged = true; return nil }); err != nil {
		return err
	}
	return setFence(c, s.Fence, true)
}

// discardFailedSync makes the source's next sync a full one if it has failed a command since its last one.
func (d *Driver) discardFailedSync(ctx context.Context, s *State, c *conn) error {
	f, err := c.info()
	if err != nil || f.replayErrors() == s.SourceErrors {
		return err
	}
	if _, err := c.do("REPLICAOF", "NO", "ONE"); err != nil { // it gets a replication ID that the target does not know
		return err
	}
	if f, err = c.info(); err != nil {
		return err
	}
	return d.advance(ctx, s, s.Phase, func(s *State) { s.SourceErrors = f.replayErrors() })
}

// attach starts the relay, and makes the source's master replicate from it. It returns the relay.
// The relay calls restart if the source needs another snapshot.
func (d *Driver) attach(ctx context.Context, c *conn, restart func()) (*relay, error) {
	password, err := c.setting("masterauth")
	if err == nil && password == "" {
		password = namePrefix + rand.Text()
		err = c.all([]any{"CONFIG", "SET", "masterauth", password})
	}
	if err != nil {
		return nil, err
	}
	var config *tls.Config
	if secure, err := c.setting("tls-replication"); err != nil {
		return nil, err
	} else if secure == "yes" {
		if serverTLS(d.Source.TLS) == nil {
			return nil, refusef("the source replicates with TLS: pass --source-cert and --source-key")
		}
		config = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return serverTLS(d.sourceTLS()), nil }}
	}
	l, host, port, err := d.listen(c)
	if err != nil {
		return nil, err
	}
	r := &relay{Driver: d, addr: net.JoinHostPort(host, port), password: password, restart: restart}
	go r.serve(ctx, l, config)
	return r, c.all([]any{"REPLICAOF", host, port})
}

// listen returns a listener for the server of c, and the address at which that reaches it.
func (d *Driver) listen(c *conn) (l net.Listener, host, port string, err error) {
	own, _, _ := net.SplitHostPort(c.NetConn().LocalAddr().String())
	if host, port, err = net.SplitHostPort(cmp.Or(d.Listen, ":0")); err != nil {
		return nil, "", "", refusal{err}
	}
	// Behind NAT, the source knows this process by an address that is not local.
	if l, err = net.Listen("tcp", net.JoinHostPort(own, port)); err == nil {
		_, port, _ = net.SplitHostPort(l.Addr().String())
	}
	return l, cmp.Or(host, own), port, err
}

// serverTLS returns the relay's configuration, which presents the client certificate for the source, or nil.
func serverTLS(c *tls.Config) *tls.Config {
	switch {
	case c != nil && c.GetClientCertificate != nil:
		return &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return c.GetClientCertificate(new(tls.CertificateRequestInfo))
		}}
	case c != nil && len(c.Certificates) > 0:
		return &tls.Config{Certificates: c.Certificates}
	}
	return nil
}

// backlink observes the source's master while it follows the target's.
type backlink struct {
	*Driver
	source, target *conn
	relay          *relay
	goal           Goal
}

// catchUp waits until the source has all that the target has now.
func (b *backlink) catchUp(ctx context.Context) error {
	var source, want fields
	var wait patience
	return await(ctx, 10*time.Millisecond, func() (ok bool, err error) {
		if b.state.Load().Goal != b.goal {
			return false, errGoalChanged
		}
		if source, err = b.source.info(); err != nil {
			return false, err
		}
		if want == nil || want["master_replid"] != source["master_replid"] {
			if want, err = b.target.info(); err != nil {
				return false, err
			}
		}
		switch {
		case want["role"] != "master":
			return false, errors.New("the target has a new master")
		case source.upstream() != b.relay.addr:
			return false, errors.New("the source no longer replicates from the relay")
		case source["master_link_status"] != "up" || source["master_replid"] != want["master_replid"]:
			b.lag.Store(-1)
			b.problem.Store(new(b.relay.describeWait()))
			if sleep(ctx, pollInterval); source["loading"] == "1" || source["master_sync_in_progress"] == "1" { // a full sync has its own timeouts
				wait = patience{}
			}
			return false, wait.check(b.Driver, -1)
		}
		b.lag.Store(max(want.offset()-source.offset(), 0))
		b.problem.Store(new(string))
		return source.offset() >= want.offset(), wait.check(b.Driver, source.offset())
	})
}

// settled waits until the source has caught up, its AOF has the synced dataset, and so have its replicas.
func (b *backlink) settled(ctx context.Context, s *State) error {
	var wait patience
	return await(ctx, pollInterval, func() (bool, error) {
		if err := b.catchUp(ctx); err != nil {
			return false, err
		}
		f, err := b.source.info()
		online, expected := 0, 0
		for _, r := range f.replicas() {
			if r["state"] == "online" && r["offset"] != "0" {
				online++
			}
		}
		for addr := range s.Fence.Servers {
			if addr != s.Fence.Master && !slices.Contains(b.state.Load().Ignore, addr) {
				expected++
			}
		}
		if online < expected {
			b.problem.Store(new(fmt.Sprintf("%d of the source's %d replicas are in sync; make the others replicas of %s, "+
				"or pass --ignore for those that are permanently gone", online, expected, s.Fence.Master)))
		}
		if err == nil && len(f.replicas()) < expected { // the others are not even syncing
			err = wait.check(b.Driver, int64(len(f.replicas())))
		}
		return online >= expected && f["aof_rewrite_in_progress"] == "0" && f["aof_rewrite_scheduled"] == "0", err
	})
}

// rollBack closes the target, drains its stream, and lifts the source's fence.
func (b *backlink) rollBack(ctx context.Context, s *State) error {
	if !s.SkipVerify {
		if err := b.catchUp(ctx); err != nil {
			return err
		}
		if v, err := b.compare(ctx, b.source.addr, false, b.catchUp); err != nil {
			return err
		} else if v.Failure() != "" {
			return b.reopenTarget(ctx, s, v.Failure())
		}
	}
	if err := b.settled(ctx, s); err != nil {
		return err
	}
	if _, err := b.reviewUsers(ctx, s, b.source); err != nil {
		return err
	}
	// A source that took writes and then restarted with its fence would be overwritten.
	err := setFence(b.source, s.Fence, true)
	if hasPrefix(err, "ERR", "NOPERM", "EXECABORT") {
		return b.reopenTarget(ctx, s, fmt.Sprintf("the source cannot save its configuration file, or refuses a command: %v", err))
	}
	if err = cmp.Or(err, b.confirmMaster(ctx, s)); err == nil {
		err = b.advance(ctx, s, cutover.Closing, nil)
	}
	if err != nil {
		return err
	}
	sleep(ctx, cutover.ProxyNotice)
	paused := time.Now()
	closed, err := b.setMarker(ctx, s.ID+" closed")
	if err != nil {
		return err
	}
	b.target = closed[0].conn
	if err := b.catchUp(ctx); err != nil {
		return err
	}
	source, err := b.source.census()
	if err = cmp.Or(err, b.confirmMaster(ctx, s)); err != nil {
		return err
	}
	shortage, err := b.reviewMemory(ctx, "source", b.source, b.target)
	if err != nil {
		return err
	}
	target, err := b.target.info()
	switch {
	case err != nil:
		return err
	case source["master_link_status"] != "up" || source["aof_rewrite_in_progress"] != "0":
		return errors.New("the source has synced again")
	case source.keys() != target.keys():
		return b.reopenTarget(ctx, s, fmt.Sprintf("the source has %d keys, and the target has %d", source.keys(), target.keys()))
	case shortage != "":
		return b.reopenTarget(ctx, s, shortage)
	case source.replayErrors() != s.SourceErrors:
		return b.reopenTarget(ctx, s, "the source could not apply a command of the target")
	}
	if err := b.advance(ctx, s, cutover.Reopening, nil); err != nil {
		return err
	}
	// The connection proves that this is still the process that caught up.
	if err := promote(b.source, s.Fence, false); err != nil {
		return err
	}
	pause := pauseSince(paused)
	return b.advance(ctx, s, cutover.RolledBack, func(s *State) { s.PauseMS = pause })
}

// writableReplica is why a source with replica-read-only no cannot follow the target. The fence has no effect on a replica.
const writableReplica = "the source would take writes while it follows the target: run CONFIG SET replica-read-only yes on its master"

// obstacle returns why the source cannot take the target's data, or "". Redis exits if a snapshot has a
// type that it lacks.
func (d *Driver) obstacle(ctx context.Context, s *State, source *conn, target string) (string, error) {
	if readOnly, err := source.setting("replica-read-only"); err != nil || readOnly == "no" {
		return writableReplica, err
	}
	if s.MasterName == "" {
		if monitored, err := isMonitored(source); err != nil || monitored {
			return "sentinels that the fence does not include monitor the source, and could overwrite its master: stop them", err
		}
	}
	product, err := migration.ParseTarget(s.Product)
	if err != nil {
		return "", refusal{err}
	}
	r, err := migration.Check(ctx, endpoint(target, d.target), migration.CheckOptions{Target: product, Rate: d.Rate, Progress: func(_, _ int64) {}})
	if err != nil {
		return "", err
	}
	for _, f := range r.Findings {
		if f.Level == migration.Blocker && (f.Area == "keys" || f.Area == "functions" || f.Area == "indexes") {
			return fmt.Sprintf("%s cannot hold the target's data: %s: %s", s.Product, f.Subject, f.Detail), nil
		}
	}
	return "", nil
}

// reopenTarget undoes a rollback that has not reopened the source. A reason withdraws the goal.
func (d *Driver) reopenTarget(ctx context.Context, s *State, reason string) error {
	if _, err := d.setMarker(ctx, ""); err != nil {
		return err
	}
	if s.Goal == Finish { // proxies must switch before the record is deleted
		defer sleep(ctx, cutover.ProxyNotice)
	}
	return d.advance(ctx, s, cutover.Open, func(s *State) { s.Refusal = cmp.Or(reason, s.Refusal) })
}

// promote detaches the source's master from the relay, and keeps or lifts its fence.
func promote(c *conn, f *Fence, fenced bool) error {
	commands, err := leaveRelay(c, "NO", "ONE")
	if err != nil {
		return err
	}
	return setFence(c, f, fenced, commands...)
}

// resumeReopening finds out whether [promote] has taken effect, which it does even if it cannot save the file.
func (d *Driver) resumeReopening(ctx context.Context, s *State) error {
	next, o := cutover.Closing, d.Source
	o.Name += "-resumed" // so that the claim also ends this driver's own attempt
	err := d.visit(ctx, s, s.Fence.Master, o, func(c *conn) error {
		unclaimed := d.claim(ctx, c)
		now, unknown := c.census()
		fenced, err := isFenced(c)
		restarted := unknown == nil && !strings.HasPrefix(s.SourceErrors, now["run_id"])
		switch {
		case fenced, err != nil && now.upstream() != "" && !s.Fence.has(now.upstream()):
			return unclaimed
		case err != nil:
			return err
		case now["loading"] == "1":
			return fmt.Errorf("%s is loading its data", c.addr)
		case restarted:
			target, err := d.dialTarget(ctx)
			if err != nil {
				return err
			} else if copied, err := target.info(); err != nil {
				return err
			} else if s.Fence.lostData(now, copied.keys()) {
				return d.fenceAgain(ctx, s, c)
			}
		}
		next = cutover.RolledBack
		return nil
	})
	if err != nil {
		return err
	}
	return d.advance(ctx, s, next, func(s *State) { s.PauseMS = 0 })
}

// completeRollback lifts the rest of the fence, and confirms that the source has a writable master.
func (d *Driver) completeRollback(ctx context.Context, s *State) error {
	var unclosed error
	if s.Forced {
		_, unclosed = d.setMarker(ctx, s.ID+" closed")
	}
	open, left := d.reopenServers(ctx, s, d.claimIfAllowed)
	if _, err := d.commit(ctx, func(s *State) error { s.SourceClosed = !open; return nil }); err != nil {
		return err
	} else if err := cmp.Or(unclosed, left, d.reopenSentinels(ctx, s, d.claimIfAllowed)); err != nil || !open {
		return cmp.Or(err, errNoMaster)
	}
	if s.Forced {
		_ = d.eachServer(ctx, s, nil, func(c *conn) error { return c.all([]any{"DEL", s.forcedKey()}) }) // only one master accepts it
	}
	return d.advance(ctx, s, s.Phase, func(s *State) { s.Goal = "" })
}

// detachSource leaves the source as a fenced master with the data that it has.
func (d *Driver) detachSource(ctx context.Context, s *State) error {
	return d.visit(ctx, s, s.Fence.Master, d.Source, func(c *conn) error {
		if err := d.claim(ctx, c); err != nil {
			return err
		}
		if now, err := c.info(); err != nil || s.Fence.has(now.upstream()) { // it has been failed over
			return err
		}
		return promote(c, s.Fence, true)
	})
}

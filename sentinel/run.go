package sentinel

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/host"
	"github.com/vedette-ha/vedette/internal/probe"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// openQuorum opens the Raft store and sets this sentinel's ID.
func (s *Sentinel) openQuorum() error {
	c := s.opts.Config
	st, err := s.openStore()
	if err != nil {
		return err
	}
	s.quorum, err = quorum.New(quorum.Config{
		MyID: c.MyID, Store: st, Initial: c.Initial, Announce: s.announcedAddr, Options: s.peerOptions,
		Secret: c.ClusterSecret, Certificates: c.Certificates, Acquainted: c.MyID != "" || len(c.Known) > 0,
		KnownAddrs: knownAddrs(c.Known), IsMaster: s.isMaster, Placement: s.placement(),
		Answer: s.handlePeerRequest, EditsDone: func() { signal(s.rewrite) }, SawRoom: s.diskSpace.record, Expect: c.BootstrapExpect,
		CleanupAfter: c.PeerCleanupAfter, ElectionTimeout: c.RaftElectionTimeout, HelloPeriod: link.HelloPeriod,
		Random: s.opts.Random, Wall: s.opts.Wall, Log: s.log,
	})
	if err != nil {
		return err
	}
	s.id = s.quorum.MyID()
	st.Watch(s.files)
	if err := s.checkMissingScripts(c.MissingScripts, s.quorum.ReadBefore()); err != nil {
		return errors.Join(err, st.Close())
	}
	return nil
}

func (s *Sentinel) openStore() (*quorum.Store, error) {
	if s.opts.Disk != nil {
		return s.opts.Disk.Open(), nil
	}
	st, err := quorum.OpenStore(s.opts.Config.Dir, s.opts.Config.StorePort(), s.log)
	if err != nil {
		return nil, err
	}
	st.Slow(s.opts.StoreDelay)
	return st, nil
}

// Run monitors the masters and serves clients until ctx is canceled or a client sends SHUTDOWN; both
// return nil. It waits for its goroutines to exit, giving up after five seconds if the disk hangs.
func (s *Sentinel) Run(ctx context.Context) error {
	ctx, s.stop = context.WithCancelCause(ctx)
	defer s.stop(nil)
	defer s.resolver.Close()
	var wg sync.WaitGroup
	s.listeners.OnAccept = func(conn net.Conn) { wg.Go(func() { s.serve(ctx, conn) }) }
	s.listeners.LoadBalancers = s.opts.Config.ProxyProtocolFrom
	if err := s.listeners.Open(ctx, listenConfig(&s.opts.Config)); err != nil {
		return err
	}
	if err := s.openHTTP(ctx); err != nil {
		s.signals.Unrecorded(&s.log).Error().Err(err).Msg("the HTTP port cannot be opened") // not fatal: failover must keep working
		s.signals.Hold(httpPortSignal, info.SignalWarning, info.Example{Text: "the HTTP port cannot be opened: " + err.Error()})
	}
	s.startProxies(ctx, &wg)
	frontend.RegisterStartCheck(ctx, s.checkNextStart)
	if s.opts.Ready != nil {
		s.opts.Ready()
	}
	s.checkLocalScripts(localScripts(s.opts.Config.Initial))
	// The Raft store must outlive ctx, because the final sentinel.conf rewrite uses it.
	storeCtx, closeStore := context.WithCancel(context.WithoutCancel(ctx))
	defer closeStore()
	wg.Go(func() { s.fail(s.quorum.Run(storeCtx)) })
	var rewrites sync.WaitGroup
	rewrites.Go(func() { s.rewriteLoop(ctx) })
	wg.Go(func() { s.scripts.Run(ctx) })
	wg.Go(func() { s.backups.Run(ctx) })
	wg.Go(func() { s.checkFiles(ctx) })
	wg.Go(func() { s.watchExits(ctx) })
	wg.Go(func() { s.reconciler.Run(ctx) })
	wg.Go(func() { s.watchPasswords(ctx) })
	for _, k := range s.opts.Config.Known {
		s.quorum.SawSentinel(k.ID, k.Addr.String())
	}
	boot, err := randomHex(s.opts.Random, 8)
	lp := s.newLoop(ctx, boot)
	historyFile := s.openHistory(&lp.histories)
	wg.Go(func() { s.review(ctx, lp.prober) })
	wg.Go(func() { historyFile.Run(ctx, s.snapshotHistory) })
	if err == nil {
		err = lp.run(ctx)
	}
	lastHistory := lp.histories.Snapshot(lp.m.Names(), true)
	wg.Go(func() { historyFile.Save(lastHistory) })
	s.stop(err)
	err = context.Cause(ctx)
	graceful := errors.Is(err, errShutdown) || errors.Is(err, context.Canceled)
	if graceful {
		s.logShutdown(err)
	}
	rewritten := inBackground(func() { rewrites.Wait(); lp.lastRewrite() })
	closesWithin(rewritten, lastRewriteTimeout)
	closeStore()
	s.listeners.Close()
	s.http.Close()
	if !closesWithin(inBackground(func() { <-rewritten; s.wg.Wait(); wg.Wait() }), shutdownTimeout) {
		s.log.Error().Msg("timed out waiting for the disk or Raft during shutdown: exiting anyway")
	}
	if !graceful {
		return err
	}
	s.log.Warn().Msg("Sentinel is now ready to exit, bye bye...")
	return nil
}

// shutdownTimeout bounds the wait for goroutines after the final sentinel.conf rewrite. Abandoning a
// hung disk write is as safe as a crash, and the Raft store stays locked until the write returns.
const shutdownTimeout = 3 * time.Second

// inBackground runs f and closes the channel when it has returned.
func inBackground(f func()) <-chan struct{} {
	done := make(chan struct{})
	go func() { f(); close(done) }()
	return done
}

func closesWithin(c <-chan struct{}, limit time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(limit):
		return false
	}
}

// logShutdown logs the shutdown cause in Redis's wording, which scripts match.
func (s *Sentinel) logShutdown(cause error) {
	var sig interface{ Received() syscall.Signal }
	if errors.As(cause, &sig) {
		s.log.Warn().Msgf("Received %s scheduling shutdown...", unix.SignalName(sig.Received()))
	}
	s.log.Warn().Msg("User requested shutdown...")
}

// fail stops Run with err, if err is non-nil.
func (s *Sentinel) fail(err error) {
	if err != nil {
		s.stop(err)
	}
}

func (s *Sentinel) newLoop(ctx context.Context, boot string) *loop {
	config := failover.Config{ID: s.id, Boot: boot, Now: time.Now(), Local: s.quorum.Local(), Scripts: localScripts(s.opts.Config.Initial),
		Logged: s.quorum.LoggedSwitches(), Filed: s.configuredAddrs(), Asked: s.quorum.Asked(), Hostnames: s.settings().AnnounceHostnames, Wall: s.opts.Wall}
	var trace func(failover.Event)
	if s.opts.Trace != nil {
		trace = s.opts.Trace(config)
	}
	lp := &loop{
		s: s, ctx: ctx, m: failover.New(config), trace: trace, prober: probe.New(),
		services:    map[string]*setService{},
		unseenPeers: slices.Clone(s.opts.Config.Known),
		links:       map[failover.Node]*nodeLinks{}, sentinels: map[string]*nodeLinks{},
		pendingPings: map[*link.Link]*pendingPing{}, peers: map[string]failover.Peer{},
		onAnswer: map[uint64]func(string){}, onRenew: map[uint64]func(bool){}, clusterJobs: map[string]bool{}, clusterErrors: map[string]string{},
	}
	lp.proxies = proxies{lp.newProxyRegistry(), newProxyFeeds()}
	return lp
}

// configuredAddrs are the addresses of the masters in sentinel.conf.
func (s *Sentinel) configuredAddrs() map[string]failover.Addr {
	addrs := map[string]failover.Addr{}
	for _, m := range s.opts.Config.Initial.Masters {
		addrs[m.Name] = m.Addr
	}
	return addrs
}

// listenConfig returns the addresses and ports for clients.
func listenConfig(c *Config) frontend.ListenConfig {
	return frontend.ListenConfig{Port: c.Port, TLSPort: c.TLSPort, Bind: c.Bind, Backlog: listenBacklog,
		UnixSocket: c.UnixSocket, UnixSocketPerm: c.UnixSocketPerm}
}

// listenBacklog matches the default of tcp-backlog.
const listenBacklog = 511

// background runs job in a goroutine. If maxJobs are already running, it drops the job and returns
// false; the state machine retries if necessary.
func (s *Sentinel) background(ctx context.Context, job func(context.Context)) bool {
	select {
	case s.jobs <- struct{}{}:
	default:
		s.log.Warn().Msg("too many background jobs: one was dropped")
		return false
	}
	s.wg.Go(func() {
		defer func() { <-s.jobs }()
		job(ctx)
	})
	return true
}

// do runs f on the event loop, where it may access the state machine, and waits for it. If ctx is
// canceled first, do returns an error and f may still run later. Calling do from the event loop
// deadlocks.
func (s *Sentinel) do(ctx context.Context, f func(*loop)) error {
	done := make(chan struct{})
	select {
	case s.calls <- func(lp *loop) { f(lp); close(done) }:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// doForPeer is [Sentinel.do] for an exchange between sentinels that must not wait behind the data nodes' reports.
func (s *Sentinel) doForPeer(ctx context.Context, f func(*loop)) error {
	done := make(chan struct{})
	s.enqueuePeerReport(ctx, peerCall(func(lp *loop) { f(lp); close(done) }))
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// enqueueReport queues a report for the event loop, blocking while the queue is full.
func (s *Sentinel) enqueueReport(ctx context.Context, ev any) {
	s.reporting.Add(1)
	defer s.reporting.Add(-1)
	select {
	case s.reports <- ev:
	case <-ctx.Done():
	}
}

// enqueuePeerReport is like enqueueReport for what comes from other sentinels. With a queue of their own,
// their replies and down reports do not wait behind those of thousands of data nodes.
func (s *Sentinel) enqueuePeerReport(ctx context.Context, ev any) {
	select {
	case s.peerReports <- ev:
	case <-ctx.Done():
	}
}

// peerOptions returns the client options for connections to peers.
func (s *Sentinel) peerOptions() client.Options {
	user, pass := s.peerAuth()
	return client.Options{Dial: s.dialNode, Username: user, Password: pass, AuthOptional: true}
}

// peerAuth returns the credentials for peers: sentinel-user and sentinel-pass, falling back to
// requirepass.
func (s *Sentinel) peerAuth() (user, pass string) {
	c := s.settings()
	if c.SentinelPass != "" {
		return c.SentinelUser, c.SentinelPass
	}
	return "", c.RequirePass
}

func (s *Sentinel) settings() Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.config
}

func (s *Sentinel) port() int { return s.settings().Port }

// protected reports whether protected mode currently rejects remote clients.
func (s *Sentinel) protected() bool {
	return s.settings().ProtectedMode && !s.users.Default().NeedsPassword()
}

// announced returns the address to advertise to peers. local is the IP to use if announce-ip is unset.
func (s *Sentinel) announced(local string) (ip string, port int) {
	c := s.settings()
	if ip, port = c.AnnounceIP, c.AnnouncePort; ip == "" {
		ip = local
	}
	if port == 0 {
		port = c.Port
		if port == 0 || c.TLSLinks && c.TLSPort > 0 {
			port = c.TLSPort
		}
	}
	return ip, port
}

// announcedAddr returns the advertised host:port, or "" if it is not known yet.
func (s *Sentinel) announcedAddr() string {
	local, _ := s.ownIP.Load().(string)
	ip, port := s.announced(local)
	if ip == "" {
		return ""
	}
	return net.JoinHostPort(ip, strconv.Itoa(port))
}

// placement returns this sentinel's host and zone.
func (s *Sentinel) placement() info.Placement {
	return info.Placement{Host: host.Name(), HostID: host.ID(), Zone: s.opts.Config.AvailabilityZone, Witness: s.opts.Config.Witness}
}

// setOwnIP records the local IP address of a link.
func (s *Sentinel) setOwnIP(ip string) { s.ownIP.Store(ip) }

// checkDuplicateID handles a hello message that carries this sentinel's ID. A foreign address means
// that another sentinel was started from a copy of this sentinel.conf.
func (s *Sentinel) checkDuplicateID(addr failover.Addr) {
	if own := s.announcedAddr(); own == "" || own == addr.String() {
		return
	}
	ip := net.ParseIP(addr.Host)
	if addr.Port == s.port() && (ip == nil || s.isOwnIP(ip)) {
		return
	}
	s.quorum.SawTwin(s.id, addr.String())
	s.duplicateIDOnce.Do(func() {
		s.log.Error().Str("myid", s.id).Stringer("addr", addr).
			Msg("another sentinel has our myid: give each sentinel a unique myid")
	})
}

// isOwnIP reports whether ip is an address of this host.
func (s *Sentinel) isOwnIP(ip net.IP) bool {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return true
	}
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok && n.IP.Equal(ip) {
			return true
		}
	}
	return false
}

// onCommit schedules a sentinel.conf rewrite, and the work on settings and users, after a change to the
// replicated state.
func (s *Sentinel) onCommit(c quorum.Commit) {
	switch c.Command.Body.(type) {
	case failover.Progress, failover.Migrate: // frequent, and not in the file
	default:
		signal(s.rewrite)
	}
	switch c.Command.Body.(type) {
	case failover.Desire, failover.Inherit, failover.ReclaimShards, nil: // nil: the whole state was replaced
		s.reconciler.Wake()
	}
}

var errUnknownRequest = resp.Errorf("ERR unknown request")

func knownAddrs(known []KnownSentinel) (addrs []string) {
	for _, k := range known {
		addrs = append(addrs, k.Addr.String())
	}
	return addrs
}

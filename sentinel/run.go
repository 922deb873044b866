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
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// openQuorum opens the store, and sets the id of this sentinel.
func (s *Sentinel) openQuorum() error {
	c := s.opts.Config
	st, err := s.openStore()
	if err != nil {
		return err
	}
	s.quorum, err = quorum.New(quorum.Config{
		MyID: c.MyID, Store: st, Initial: c.Initial, Announce: s.announcedAddr, Options: s.peerOptions,
		Secret: c.ClusterSecret, Certificates: c.Certificates, Acquainted: c.MyID != "" || len(c.Known) > 0,
		KnownAddrs: knownAddrs(c.Known), IsMaster: s.isMaster,
		Answer: s.answerPeer, EditsDone: func() { signal(s.rewrite) }, SawRoom: s.room.saw, Expect: c.BootstrapExpect,
		CleanupAfter: c.PeerCleanupAfter, ElectionTimeout: c.RaftElectionTimeout, HelloPeriod: link.HelloPeriod,
		Random: s.opts.Random, Wall: s.opts.Wall, Log: s.log,
	})
	if err != nil {
		return err
	}
	s.id = s.quorum.MyID()
	if err := s.checkMissing(c.MissingScripts, s.quorum.ReadBefore()); err != nil {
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

// Run watches the masters and serves clients until ctx ends or a client sends SHUTDOWN; neither is an
// error. It returns when everything that it started has ended, or after five seconds if the disk hangs.
func (s *Sentinel) Run(ctx context.Context) error {
	ctx, s.stop = context.WithCancelCause(ctx)
	defer s.stop(nil)
	var wg sync.WaitGroup
	s.listeners.Arrive = func(conn net.Conn) { wg.Go(func() { s.serve(ctx, conn) }) }
	if err := s.listeners.Open(ctx, s.place()); err != nil {
		return err
	}
	if err := s.openHTTP(ctx); err != nil {
		s.log.Error().Err(err).Msg("the HTTP port cannot be opened") // a failover matters more
	}
	if s.opts.Ready != nil {
		s.opts.Ready()
	}
	s.checkOwnScripts(ownScripts(s.opts.Config.Initial))
	storing, closeStore := context.WithCancel(context.WithoutCancel(ctx)) // the last rewrite needs the store
	defer closeStore()
	wg.Go(func() { s.fail(s.quorum.Run(storing)) })
	var rewrites sync.WaitGroup
	rewrites.Go(func() { s.rewriteLoop(ctx) })
	wg.Go(func() { s.scripts.Run(ctx) })
	wg.Go(func() { s.watchPasswords(ctx) })
	wg.Go(func() { s.checkLogins(ctx) })
	for _, k := range s.opts.Config.Known {
		s.quorum.SawSentinel(k.ID, k.Addr.String())
	}
	boot, err := randomHex(s.opts.Random, 8)
	lp := s.newLoop(ctx, boot)
	if err == nil {
		err = lp.run(ctx)
	}
	s.stop(err)
	err = context.Cause(ctx)
	wanted := errors.Is(err, errShutdown) || errors.Is(err, context.Canceled)
	if wanted {
		s.logShutdown(err)
	}
	rewritten := inBackground(func() { rewrites.Wait(); lp.lastRewrite() })
	closesWithin(rewritten, lastRewriteMost)
	closeStore()
	s.listeners.Close()
	s.http.Close()
	if !closesWithin(inBackground(func() { <-rewritten; s.wg.Wait(); wg.Wait() }), shutdownLimit) {
		s.log.Error().Msg("the disk or Raft does not respond: exiting without waiting for it")
	}
	if !wanted {
		return err
	}
	s.log.Warn().Msg("Sentinel is now ready to exit, bye bye...")
	return nil
}

// shutdownLimit bounds the wait for goroutines after the last rewrite. Abandoning a write is as safe as
// a crash, and the store stays locked until it returns.
const shutdownLimit = 3 * time.Second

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

// logShutdown says why the sentinel ends, with the words scripts wait for.
func (s *Sentinel) logShutdown(cause error) {
	var sig interface{ Received() syscall.Signal }
	if errors.As(cause, &sig) {
		s.log.Warn().Msgf("Received %s scheduling shutdown...", unix.SignalName(sig.Received()))
	}
	s.log.Warn().Msg("User requested shutdown...")
}

// fail ends Run with err, unless that is nil.
func (s *Sentinel) fail(err error) {
	if err != nil {
		s.stop(err)
	}
}

func (s *Sentinel) newLoop(ctx context.Context, boot string) *loop {
	return &loop{
		s: s, ctx: ctx,
		m: failover.New(failover.Config{ID: s.id, Boot: boot, Now: time.Now(), Local: s.quorum.Local(), Scripts: ownScripts(s.opts.Config.Initial),
			Logged: s.quorum.LoggedSwitches(), Filed: s.filedAddrs(), Asked: s.quorum.Asked(), Hostnames: s.settings().AnnounceHostnames, Wall: s.opts.Wall}),
		unmet: slices.Clone(s.opts.Config.Known),
		links: map[failover.Node]*nodeLinks{}, sentinels: map[string]*nodeLinks{},
		waiting: map[*link.Link]*owed{}, peers: map[string]failover.Peer{},
		answer: map[uint64]func(string){}, renew: map[uint64]func(bool){}, tending: map[string]bool{}, notLed: map[string]string{},
	}
}

// filedAddrs are the addresses of the masters in sentinel.conf.
func (s *Sentinel) filedAddrs() map[string]failover.Addr {
	addrs := map[string]failover.Addr{}
	for _, m := range s.opts.Config.Initial.Masters {
		addrs[m.Name] = m.Addr
	}
	return addrs
}

// place returns the addresses and ports for clients.
func (s *Sentinel) place() frontend.Place {
	c := &s.opts.Config
	return frontend.Place{Port: c.Port, TLSPort: c.TLSPort, Bind: c.Bind, Backlog: acceptQueue,
		UnixSocket: c.UnixSocket, UnixSocketPerm: c.UnixSocketPerm}
}

// acceptQueue is how many connections may wait to be accepted, as tcp-backlog has it.
const acceptQueue = 511

// background runs job in a goroutine. If mostJobs run already it drops the job and returns false: the
// machine tries again if it still needs it.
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

// do runs f on the loop, where it may use the machine, and returns when f has returned. It returns an error
// if ctx ends first; then f may still run later. The loop itself must not call it: it would wait for ever.
func (s *Sentinel) do(ctx context.Context, f func(*loop)) error {
	done := make(chan struct{})
	select {
	case s.asks <- func(lp *loop) { f(lp); close(done) }:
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

// reported puts a report into the loop's queue. It blocks while the queue is full.
func (s *Sentinel) reported(ctx context.Context, ev any) {
	s.reporting.Add(1)
	defer s.reporting.Add(-1)
	select {
	case s.reports <- ev:
	case <-ctx.Done():
	}
}

// peerOptions returns how the quorum connects to other sentinels.
func (s *Sentinel) peerOptions() client.Options {
	user, pass := s.peerAuth()
	return client.Options{Dial: s.dialNode, Username: user, Password: pass, AuthOptional: true}
}

// peerAuth returns the login for other sentinels: sentinel-user and sentinel-pass, else our own requirepass.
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

// protected reports whether protected mode keeps other hosts out.
func (s *Sentinel) protected() bool {
	return s.settings().ProtectedMode && !s.users.Default().NeedsPassword()
}

// announced returns the address that others are told. local is our own address on a link to them.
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

// announcedAddr returns host:port at which other sentinels reach us, empty while that is unknown.
func (s *Sentinel) announcedAddr() string {
	local, _ := s.ownIP.Load().(string)
	ip, port := s.announced(local)
	if ip == "" {
		return ""
	}
	return net.JoinHostPort(ip, strconv.Itoa(port))
}

// sawOwnIP remembers the address we have on a link.
func (s *Sentinel) sawOwnIP(ip string) { s.ownIP.Store(ip) }

// sawOurself handles a hello with our own id. If its address is not ours, another sentinel was given a copy
// of our sentinel.conf.
func (s *Sentinel) sawOurself(addr failover.Addr) {
	if own := s.announcedAddr(); own == "" || own == addr.String() {
		return
	}
	ip := net.ParseIP(addr.Host)
	if addr.Port == s.port() && (ip == nil || s.isOwnIP(ip)) {
		return
	}
	s.quorum.SawTwin(s.id, addr.String())
	s.twins.Do(func() {
		s.log.Error().Str("myid", s.id).Stringer("addr", addr).
			Msg("another sentinel has our myid: give it one of its own")
	})
}

// isOwnIP says whether ip is an address of this host.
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

// committed starts a rewrite of sentinel.conf after a change of the agreed state.
func (s *Sentinel) committed(c quorum.Commit) {
	if _, routine := c.Command.Body.(failover.Progress); !routine {
		signal(s.rewrite)
	}
}

var errUnknownQuestion = resp.Errorf("ERR unknown question")

func knownAddrs(known []KnownSentinel) (addrs []string) {
	for _, k := range known {
		addrs = append(addrs, k.Addr.String())
	}
	return addrs
}

package sentinel

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/drill/store"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/internal/backupstate"
	"github.com/vedette-ha/vedette/sentinel/internal/reconcile"
	"github.com/vedette-ha/vedette/sentinel/internal/relay"
	"github.com/vedette-ha/vedette/sentinel/journal"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/quorum"
	"github.com/vedette-ha/vedette/sentinel/scripts"
)

// MemoryDisk is an in-memory replacement for the Raft store, for simulations.
type MemoryDisk = quorum.MemoryDisk

// NewMemoryDisk returns an empty MemoryDisk.
func NewMemoryDisk() *MemoryDisk { return quorum.NewMemoryDisk() }

// Recovery repairs a sentinel's Raft store after its cluster has permanently lost a majority.
type Recovery = quorum.Recovery

// OpenRecovery opens the Raft store in dir of the sentinel with the given port. The caller must Close
// it.
func OpenRecovery(dir string, port int) (*Recovery, error) { return quorum.OpenRecovery(dir, port) }

// Options holds a Sentinel's configuration and dependencies. The functions may be called from any
// goroutine.
type Options struct {
	Config  Config
	Version string // reported as vedette_version in INFO
	Log     zerolog.Logger

	// Ready, if set, is called once the sentinel is listening.
	Ready func()
	// Listen opens a listener; an empty host means all IPv4 addresses. The default uses TCP.
	Listen func(ctx context.Context, host string, port int) (net.Listener, error)
	// Greet performs the TLS handshake for connections to Config.TLSPort. It is nil without TLS.
	Greet func(ctx context.Context, conn net.Conn) (net.Conn, error)
	// CertificateExpires returns the earliest expiry of the sentinel's TLS certificates. It is nil
	// without TLS.
	CertificateExpires func() time.Time
	// Dial connects to data nodes and peers. The default uses plain TCP. With Config.TLSLinks, it must
	// return a TLS connection whose handshake is complete.
	Dial client.DialFunc
	// Secure adds the TLS of Dial to another dialer. With Config.TLSLinks, an embedded proxy needs it to
	// connect through other sentinels while it cannot reach the master.
	Secure func(client.DialFunc) client.DialFunc
	// Lookup resolves a host name to IP addresses. The default is the system resolver.
	Lookup func(ctx context.Context, host string) ([]string, error)
	// Disk, if set, keeps the Raft store in memory instead of in Config.Dir. It is for tests.
	Disk *MemoryDisk
	// StoreDelay adds latency to each write to the on-disk Raft store, for benchmarks.
	StoreDelay time.Duration
	// Rewrite writes a State to sentinel.conf, and is nil if there is no file. It may block. Calls are
	// serialized.
	Rewrite func(State) error
	Random  io.Reader // defaults to crypto/rand
	// SetLogLevel, if set, changes Log's level to a redis.conf loglevel value.
	SetLogLevel func(level string)
	// Turn, if set, is called before each event-loop iteration and after each timer wake-up. Watchdogs
	// use it as a liveness signal, and simulations use it to stall the loop.
	Turn func()
	// Wall maps a time.Now value to wall-clock time, to simulate clock skew. The default is the
	// identity. It affects only timestamps in the Raft log.
	Wall func(time.Time) time.Time
	// Trace, if set, is called with the configuration of the failover state machine. The function that it
	// returns, if any, is called before each event. Simulations use it to record the machine's inputs.
	Trace func(failover.Config) func(failover.Event)
	// Exit terminates the process for SENTINEL SIMULATE-FAILURE. The default is os.Exit.
	Exit func(status int)
}

// Sentinel monitors data servers together with its peers, and serves clients on the sentinel port.
type Sentinel struct {
	opts         Options
	log          zerolog.Logger
	signals      *signals.Recorder
	exits        atomic.Pointer[[]topology.Report] // see watchExits
	id           string                            // myid
	runID        string                            // changes on every restart
	started      time.Time
	table        *table
	users        *acl.Users
	authThrottle acl.AuthThrottle
	clients      *clients
	subscribers  subscribers
	journal      journal.Journal
	quorum       *quorum.Quorum
	scripts      *scripts.Queue
	resolver     link.Names
	helloDedup   link.Echoes
	stats        portStats
	http         *web.Port
	listeners    *frontend.Listeners
	diskSpace    diskForecast
	files        *durable.Set
	confFile     confFile
	drills       *store.Store // drill reports; nil with in-memory storage
	backups      *backupstate.Store
	relays       *relay.Relay
	reconciler   *reconcile.Reconciler

	embeddedProxies sync.Map // the running *proxy.Proxy of each master with a proxy-port

	reports chan any         // link reports for the event loop; never closed
	calls   chan func(*loop) // closures to run on the event loop; never closed
	rewrite chan struct{}    // signaled when sentinel.conf must be rewritten
	jobs    chan struct{}    // semaphore for background jobs
	opening chan struct{}    // semaphore for links making their first connection
	wg      sync.WaitGroup   // links and jobs
	stop    context.CancelCauseFunc

	duplicateIDOnce sync.Once // logs once that another sentinel has our myid

	ownIP      atomic.Value              // string: our address on the last link that came up
	httpWarned atomic.Pointer[time.Time] // time of the last warning about HTTP on the RESP port
	periods    atomic.Pointer[failover.Timers]
	failures   atomic.Int32 // SENTINEL SIMULATE-FAILURE flags

	peerReports chan any     // see enqueuePeerReport; never closed
	reporting   atomic.Int64 // number of goroutines in enqueueReport

	mu     sync.Mutex // guards what follows
	config Config     // live configuration, updated by SENTINEL CONFIG SET
}

// errShutdown ends Run after SHUTDOWN.
var errShutdown = errors.New("SHUTDOWN requested by a client")

// maxJobs limits concurrent background jobs, such as proposals and claim renewals.
const maxJobs = 256

// New creates a sentinel and opens its Raft store. [Sentinel.Run] starts the sentinel and closes the
// store on exit.
func New(o Options) (*Sentinel, error) {
	p, err := prepare(o)
	if err != nil {
		return nil, err
	}
	o = p.opts
	var recorder *signals.Recorder
	o.Log, recorder = signals.Attach(o.Log)
	s := &Sentinel{
		opts: o, log: o.Log, signals: recorder, config: o.Config, started: time.Now(),
		table:       p.table,
		users:       p.users,
		listeners:   frontend.NewListeners(&o.Log),
		reports:     make(chan any, reportQueueSize),
		peerReports: make(chan any, peerQueueSize),
		calls:       make(chan func(*loop), callQueueSize),
		rewrite:     make(chan struct{}, 1),
		jobs:        make(chan struct{}, maxJobs),
		opening:     make(chan struct{}, link.OpeningMax),
	}
	s.listeners.TLSHandshake, s.files = o.Greet, durable.NewSet(&s.log)
	s.watchConfFile()
	if o.Listen != nil {
		s.listeners.Listen = func(ctx context.Context, host string, port, _ int) (net.Listener, error) {
			return o.Listen(ctx, host, port)
		}
	}
	id, err := randomHex(o.Random, 20)
	if err != nil {
		return nil, err
	}
	s.runID = id
	files, _ := clientLimits(&o.Config, frontend.MaxClientsForFileLimit())
	s.clients = newClients(min(frontend.LimitClients(o.Config.MaxClients, &o.Log), files), s.users)
	s.relays = relay.New(s.dialPlain, s.clients.max)
	s.resolver = link.Names{Lookup: o.Lookup, News: func(ctx context.Context, host, ip string) {
		s.enqueueReport(ctx, resolved{host, ip})
	}}
	timers := failover.DefaultTimers()
	s.periods.Store(&timers)
	s.scripts = scripts.NewQueue(func() (time.Duration, time.Duration) {
		t := s.timers()
		return t.ScriptMaxRuntime, t.ScriptRetryDelay
	}, s.publish, s.logScriptError)
	s.reconciler = s.newReconciler()
	if err := s.openQuorum(); err != nil {
		return nil, err
	}
	s.http, s.drills, s.backups = s.httpPort(), s.drillStore(), s.openBackupState()
	return s, nil
}

func withDefaults(o Options) Options {
	c := &o.Config
	if c.Port == 0 && !c.NoPlainPort {
		c.Port = 26379
	}
	if c.MaxClients == 0 {
		c.MaxClients = 10000
	}
	if c.ACLLogMost == 0 {
		c.ACLLogMost = 128
	}
	if c.LogLevel == "" {
		c.LogLevel = "notice"
	}
	if c.Initial == nil {
		c.Initial = &failover.Agreed{}
	}
	if len(c.Bind) == 0 {
		c.Bind = []string{"*", "-::*"}
	}
	if o.Dial == nil {
		o.Dial = (&net.Dialer{KeepAlive: 15 * time.Second}).DialContext
	}
	if o.Turn == nil {
		o.Turn = func() {}
	}
	if o.Wall == nil {
		o.Wall = func(t time.Time) time.Time { return t }
	}
	if o.Exit == nil {
		o.Exit = exit
	}
	if o.Lookup == nil {
		o.Lookup = resolver.System
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	return o
}

func randomHex(r io.Reader, n int) (string, error) {
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return "", fmt.Errorf("generate ID: %w", err)
	}
	return hex.EncodeToString(b), nil
}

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
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/tools/drill/store"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/journal"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/quorum"
	"github.com/vedette-ha/vedette/sentinel/scripts"
)

// MemoryDisk stands in for a sentinel's store in simulations.
type MemoryDisk = quorum.MemoryDisk

// NewMemoryDisk is an empty disk.
func NewMemoryDisk() *MemoryDisk { return quorum.NewMemoryDisk() }

// Recovery repairs the store of a sentinel whose cluster has lost the majority of its members for good.
type Recovery = quorum.Recovery

// OpenRecovery reads the store a sentinel has in dir for its port. The caller must Close
// it.
func OpenRecovery(dir string, port int) (*Recovery, error) { return quorum.OpenRecovery(dir, port) }

// Options are what a Sentinel is made of besides its configuration. Functions may
// be called by any goroutine.
type Options struct {
	Config  Config
	Version string // vedette_version of INFO
	Log     zerolog.Logger

	// Ready is called when the port is open; nil: nobody waits for it.
	Ready func()
	// Listen opens the sentinel port on an address, "" for any IPv4 one; nil: TCP.
	Listen func(ctx context.Context, host string, port int) (net.Listener, error)
	// Greet does the TLS handshake of a connection to Config.TLSPort; nil: there is no TLS.
	Greet func(ctx context.Context, conn net.Conn) (net.Conn, error)
	// CertificateExpires returns when the first of our TLS certificates expires; nil: there is none.
	CertificateExpires func() time.Time
	// Dial connects to data nodes and sentinels; nil: plain TCP. With Config.TLSLinks it must return
	// a TLS connection after its handshake.
	Dial client.DialFunc
	// Lookup answers the IP addresses of a host name; nil: the system's resolver.
	Lookup func(ctx context.Context, host string) ([]string, error)
	// Disk holds the store in memory, for tests; nil: the store is in Config.Dir.
	Disk *MemoryDisk
	// StoreDelay makes each write to the store in Config.Dir take that much longer, for
	// measurements.
	StoreDelay time.Duration
	// Rewrite writes a State to sentinel.conf; nil: there is no file. It may block, and is called by
	// one goroutine at a time.
	Rewrite func(State) error
	Random  io.Reader // nil: crypto/rand
	// SetLogLevel changes the level of Log to one of redis.conf's; nil: it stays.
	SetLogLevel func(level string)
	// Turn is called before each turn of the loop, and when a timer has woken it; nil: nothing is. A
	// watchdog sees by it that the sentinel works, and a simulation can hold the loop up in it.
	Turn func()
	// Wall returns what the wall clock shows at a time of time.Now; nil: that time. It is for
	// simulations in which a clock is wrong. Only times in the shared log are read from it.
	Wall func(time.Time) time.Time
	// Exit ends the process for SENTINEL SIMULATE-FAILURE; nil: os.Exit.
	Exit func(status int)
}

// Sentinel watches data servers together with its peers, and serves clients on the sentinel port.
type Sentinel struct {
	opts        Options
	log         zerolog.Logger
	id          string // myid
	runID       string // of this process
	started     time.Time
	table       *table
	users       *acl.Users
	guesses     acl.Guesses
	clients     *clients
	subscribers subscribers
	journal     journal.Journal
	quorum      *quorum.Quorum
	scripts     *scripts.Queue
	names       link.Names
	echoes      link.Echoes
	stats       portStats
	http        *web.Port
	listeners   *frontend.Listeners
	room        diskRoom
	drills      *store.Shelf // reports of drills; nil: there is no disk

	reports chan any         // from links to the loop; not closed
	asks    chan func(*loop) // from others to the loop; not closed
	rewrite chan struct{}    // holds a token when sentinel.conf must be rewritten
	jobs    chan struct{}    // a token for each job outside the loop
	opening chan struct{}    // a token for each link that is being opened for the first time
	wg      sync.WaitGroup   // links and jobs
	stop    context.CancelCauseFunc

	rewriting sync.Mutex // one rewrite of sentinel.conf at a time
	twins     sync.Once  // logs once that another sentinel has our myid

	ownIP      atomic.Value              // string: our address on the last link that came up
	httpWarned atomic.Pointer[time.Time] // when the log last said that a client speaks HTTP
	periods    atomic.Pointer[failover.Timers]
	failures   atomic.Int32 // what SENTINEL SIMULATE-FAILURE asked for

	reporting atomic.Int64 // number of reports being put into the queue

	mu     sync.Mutex // guards what follows
	config Config     // as SENTINEL CONFIG SET changes it
}

// errShutdown ends Run after SHUTDOWN.
var errShutdown = errors.New("SHUTDOWN requested by a client")

// mostJobs is how many jobs may run outside the loop at once: proposals, renewals.
const mostJobs = 256

// New opens the store. Nothing runs before [Sentinel.Run], which closes it.
func New(o Options) (*Sentinel, error) {
	o = withDefaults(o)
	s := &Sentinel{
		opts: o, log: o.Log, config: o.Config, started: time.Now(),
		table:     portCommands(),
		listeners: frontend.NewListeners(&o.Log),
		reports:   make(chan any, eventQueue),
		asks:      make(chan func(*loop), askQueue),
		rewrite:   make(chan struct{}, 1),
		jobs:      make(chan struct{}, mostJobs),
		opening:   make(chan struct{}, link.OpeningMax),
	}
	s.listeners.Greet = o.Greet
	if o.Listen != nil {
		s.listeners.Listen = func(ctx context.Context, host string, port, _ int) (net.Listener, error) {
			return o.Listen(ctx, host, port)
		}
	}
	for _, d := range o.Config.Renamed {
		if err := s.table.Rename(d.Args[0], d.Args[1]); err != nil {
			return nil, d.Errorf("%w", err)
		}
	}
	id, err := randomHex(o.Random, 20)
	if err != nil {
		return nil, err
	}
	s.runID = id
	if s.users, err = newUsers(&o.Config); err != nil {
		return nil, err
	}
	s.clients = newClients(frontend.LimitClients(o.Config.MaxClients, &o.Log), s.users)
	s.names = link.Names{Lookup: o.Lookup, News: func(ctx context.Context, host, ip string) {
		s.reported(ctx, resolved{host, ip})
	}}
	timers := failover.DefaultTimers()
	s.periods.Store(&timers)
	s.scripts = scripts.NewQueue(func() (time.Duration, time.Duration) {
		t := s.timers()
		return t.ScriptMaxRuntime, t.ScriptRetryDelay
	}, s.publish, s.explainScript)
	if err := s.openQuorum(); err != nil {
		return nil, err
	}
	s.http, s.drills = s.httpPort(), s.drillShelf()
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
		o.Lookup = net.DefaultResolver.LookupHost
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	return o
}

func randomHex(r io.Reader, n int) (string, error) {
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return "", fmt.Errorf("draw an id: %w", err)
	}
	return hex.EncodeToString(b), nil
}

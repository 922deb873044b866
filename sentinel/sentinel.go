package sentinel

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/conf"
	"github.com/vedette-ha/vedette/internal/port"
	"github.com/vedette-ha/vedette/internal/tools/drill/shelf"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// Config holds the settings of a sentinel from sentinel.conf, and the masters with which it starts. A
// comment gives the default, which the zero value stands for.
type Config struct {
	Port          int      // 26379
	NoPlainPort   bool     // "port 0": TLSPort alone is open
	TLSPort       int      // 0: none
	TLSLinks      bool     // tls-replication: Options.Dial speaks TLS, so hellos name TLSPort
	Bind          []string // as written: "127.0.0.1", "-::1" (may be missing), "*"; none: every address
	ProtectedMode bool     // off, as in Redis Sentinel
	RequirePass   string   // of the default user

	Users          []User
	ACLFile        string // absolute; empty: users are in sentinel.conf
	ACLLogMost     int    // acllog-max-len; 0: 128, negative: none
	ACLAllChannels bool   // acl-pubsub-default allchannels

	UnixSocket     string      // besides the port; "": none
	UnixSocketPerm os.FileMode // 0: as the umask has it

	MaxClients  int           // 10000
	IdleTimeout time.Duration // after which a client is disconnected that sends nothing and has no subscription; 0: never
	// Renamed are the lines rename-command for the commands of the sentinel port: the old name and
	// the new one, which is empty to remove a command.
	Renamed []conf.Directive
	Dir     string // the folder of the store

	AnnounceIP        string // the local address of each link
	AnnouncePort      int    // Port
	SentinelUser      string // to other sentinels; the pass falls back to RequirePass
	SentinelPass      string
	Elsewhere         Elsewhere
	NodePasswords     NodePasswords
	ClusterSecret     string // which other sentinels must prove to know; empty: none
	Certificates      bool   // tls-cluster: without a ClusterSecret they prove that they have a certificate
	ResolveHostnames  bool
	AnnounceHostnames bool
	// AllowScriptsReconfig is "deny-scripts-reconfig no".
	AllowScriptsReconfig bool
	// MissingScripts are those of the file that cannot be run.
	MissingScripts  []MissingScript
	BootstrapExpect int
	// PeerCleanupAfter is how long a sentinel may be away before it loses its vote; 0: a
	// minute, negative: it never does.
	PeerCleanupAfter time.Duration
	// StrictDiscovery: clients get an error instead of the address of a master while the quorum
	// cannot be reached, since the address may be an old one.
	StrictDiscovery bool

	// HTTPPort serves the dashboard and metrics on the addresses of Bind, with TLS if there is a
	// TLSPort; 0: it is off.
	HTTPPort int
	// HTTPUser may fail over and pause there, with the password in HTTPPasswordFile; empty: nobody
	// may.
	HTTPUser         string
	HTTPPasswordFile string

	LogLevel string // debug, verbose, notice, warning or nothing; empty: notice

	MyID string // 40 hexadecimal digits; empty: the store's, or a new one
	// Initial holds the monitored masters with their settings, replicas and epochs.
	Initial *failover.Agreed
	// Known are the other sentinels of known-sentinel lines.
	Known []KnownSentinel
	// File is the path of sentinel.conf, for INFO.
	File string
}

// KnownSentinel is another sentinel from known-sentinel lines.
type KnownSentinel struct {
	ID      string
	Addr    failover.Addr
	Masters []string // the names of the masters it watches
}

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

// StorePort returns the port after which the folder of the store is named: the plain port, or the TLS port
// if that is the only one.
func (c *Config) StorePort() int {
	if c.Port == 0 {
		return c.TLSPort
	}
	return c.Port
}

// State is everything that a sentinel writes into sentinel.conf.
type State struct {
	MyID   string
	Config Config // as SENTINEL CONFIG SET left it
	Agreed *failover.Agreed
	Known  map[string][]KnownSentinel // by master
	// Users are the lines of the users by their names, "" for a default user without a line; nil:
	// they are in an aclfile.
	Users map[string]string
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
	journal     journal
	quorum      *quorum.Quorum
	scripts     *scripts
	names       names
	echoes      echoes
	stats       portStats
	http        *web.Port
	listeners   *port.Listeners
	room        diskRoom
	drills      *shelf.Shelf // reports of drills; nil: there is no disk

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
		listeners: port.NewListeners(&o.Log),
		reports:   make(chan any, eventQueue),
		asks:      make(chan func(*loop), askQueue),
		rewrite:   make(chan struct{}, 1),
		jobs:      make(chan struct{}, mostJobs),
		opening:   make(chan struct{}, openingMax),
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
	s.clients = newClients(port.LimitClients(o.Config.MaxClients, &o.Log), s.users)
	s.names = names{lookup: o.Lookup, news: func(ctx context.Context, host, ip string) {
		s.reported(ctx, resolved{host, ip})
	}}
	timers := failover.DefaultTimers()
	s.periods.Store(&timers)
	s.scripts = &scripts{
		start: startScript, publish: s.publish, explain: s.explainScript, wake: make(chan struct{}, 1),
		limits: func() (time.Duration, time.Duration) {
			t := s.timers()
			return t.ScriptMaxRuntime, t.ScriptRetryDelay
		},
	}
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

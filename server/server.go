package server

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/encoding/lzf"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/extensions"
	"github.com/vedette-ha/vedette/server/indexes"
	"github.com/vedette-ha/vedette/server/internal/fanout"
	"github.com/vedette-ha/vedette/server/internal/hotkeys"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/migrate"
	"github.com/vedette-ha/vedette/server/missing"
	"github.com/vedette-ha/vedette/server/node"
	"github.com/vedette-ha/vedette/server/pace"
	"github.com/vedette-ha/vedette/server/process"
	"github.com/vedette-ha/vedette/server/replies"
	"github.com/vedette-ha/vedette/server/slow"
)

// Version is the Redis version whose behaviour is the contract, as INFO says it.
const Version = resp.RedisVersion

// Options is what a Server is made from. Config and Log are needed; the rest has
// defaults that use the real network.
type Options struct {
	Config *config.Config
	Log    zerolog.Logger
	// Build is vedette's own version, for INFO.
	Build string
	// Ready is called on the loop once clients are accepted; may be nil.
	Ready func()
	// RoleChanged is called on the loop when the server becomes a replica or a
	// master; may be nil.
	RoleChanged func(replica bool)
	// Listeners replaces the listeners of the configuration (in-memory networks).
	Listeners []net.Listener
	// Bus is for the other nodes of a cluster, if Listeners are given. nil: the server is alone.
	Bus []net.Listener
	// Dial replaces the dialler of the link to a master.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Virtual selects a poller on channels, for in-memory networks and tests in
	// virtual time. It leaves the collector of garbage alone, which serves others, too.
	Virtual bool
	// Turn is called before each turn of the loop, and now and then while a long script lets
	// others speak: it shows that the server works, and in a simulation it may wait. nil:
	// nothing.
	Turn func()
	// Wall is what the wall clock shows at a time of time.Now, for simulations of a clock
	// that is set; nil: that time.
	Wall func(time.Time) time.Time
	// StartupGrace is how long a master that remembers no sentinels delays writes after its start. It may
	// have lost its disk, and its sentinels need a moment to reach it and close the startup gate.
	StartupGrace time.Duration
}

// Server is one data server. Everything belongs to the loop, but for arrived and what is atomic.
type Server struct {
	// What it was made from.
	cfg      *config.Config
	log      zerolog.Logger
	build    string
	ready    func()
	showRole func(replica bool)
	turn     func()
	runID    string
	os       string // uname, for INFO
	exe      string // the program's file, for INFO
	dial     func(ctx context.Context, network, addr string) (net.Conn, error)
	// dialsMaster is dial from bind-source-addr, which source notes.
	dialsMaster func(ctx context.Context, network, addr string) (net.Conn, error)

	// TLS: see tls.go.
	identity    atomic.Pointer[tlsconfig.Identity] // nil while nothing speaks TLS
	secureLinks atomic.Bool                        // tls-replication
	secureBus   atomic.Bool                        // tls-cluster
	tending     atomic.Bool                        // a goroutine looks after the certificates
	source      *sourceDialer

	// The loop, and how others reach it.
	loop      loop.Loop
	arrived   chan net.Conn // accepted, to become sessions
	asides    chan struct{} // see newAsides
	shardPool *fanout.Pool  // nil before the first fan-out
	rest      pace.Rest
	spreading pace.Threads
	threads   int // that read and write sockets for the loop
	cronAt    int // where sessionsCron goes on

	room diskRoom // see lookForRoom

	// The time.
	cmdMono    time.Duration // when the next command begins, since the server started
	lastTurn   time.Duration // how long the last turn took
	execNow    int64         // of the command that runs, Unix ms
	execMicros int64         // execNow in µs, once a command has asked; 0 before

	// The end.
	stopErr   error
	shutdown  *shutdown
	stopCause error // the end of the context has been acted on

	// Clients.
	listeners     *frontend.Listeners
	given         []net.Listener // instead of the configuration's
	givenBus      []net.Listener
	http          *web.Port
	sessions      ordered.Map[uint64, *session] // by id
	lastSessionID uint64
	pendingOut    []*session
	held          holding
	resumed       []*session
	yielded       []*session
	doomed        []*session // to be closed at the end of the turn
	monitors      []*session
	pubsub        frontend.Subscribers[*session]
	users         *acl.Users
	guesses       acl.Guesses
	passwords     passwords.Watch
	strangers     frontend.Strangers[*session]
	caches        tracked
	paused        pauses
	demotion      demotion
	blockedCount  int
	sliced        []*slicedWork // of clients that wait
	keyWaits      keyWaits
	watched       []watchers
	buffers       buffers
	httpWarnedAt  time.Duration // since the server started

	// Commands.
	table        *command.Table
	running      *session // whose command runs
	scripts      scripting
	code         *extensions.Set
	effects      effects
	lookups      command.Lookups
	activeExpire bool // DEBUG SET-ACTIVE-EXPIRE
	listLarge    int  // DEBUG QUICKLIST-PACKED-THRESHOLD
	debug        switches

	// Derived from the configuration: see applyConfig.
	opt          command.Options
	limits       resp.Limits
	limitsNoAuth resp.Limits
	notify       command.Class // notify-keyspace-events

	// Memory that is lent and used again.
	rbuf     []byte
	ahead    []byte                   // see readAhead
	batch    []netpoll.Event          // whose bytes are there
	warmed   byte                     // see session.warm: means nothing
	elements [keyspace.WarmMax][]byte // of session.warmElements
	streams  stream.Packer
	lzf      lzf.Compressor
	dumps    command.Dumper
	scratch  []byte // lent to the command that runs: Ctx.Scratch
	spareOut replies.Spares
	asideOut resp.Writer
	recent   recentBuffers
	aclKeys  []acl.Key // for the check of one command

	// Data, and how it is kept.
	space     *keyspace.Space
	own       ownExpires
	evicting  evicting
	dirty     int      // changes since the last save
	loading   *loading // set while a data set is loaded
	save      saves
	snap      snapshots
	aof       *appendonly.File
	missing   *missing.Notes
	replaying bool // a command of the append-only file runs
	migrate   *migrate.Sender
	replicationState
	noLoss  noLoss
	node    *node.Node // has the commands of a cluster, also if there is none
	cluster *node.Node // the same once it is open; nil: cluster-enabled no
	indexes *indexes.Set

	// What INFO and its like show, and the memory of the process.
	stats     stats
	hotkeys   hotkeys.Tracker
	slowlog   *slow.Log
	latency   *slow.Monitor
	collector *process.Collector
	oom       process.OOMScore
}

// New makes a server; [Server.Run] runs it.
func New(o Options) (*Server, error) {
	source := new(sourceDialer)
	dialsMaster := o.Dial
	if o.Dial == nil {
		o.Dial, dialsMaster = new(net.Dialer).DialContext, source.DialContext
	}
	if o.Turn == nil {
		o.Turn = func() {}
	}
	if o.Wall == nil {
		o.Wall = func(t time.Time) time.Time { return t }
	}
	s := &Server{
		source: source, dialsMaster: dialsMaster,
		cfg: o.Config, log: o.Log, build: o.Build, dial: o.Dial, ready: o.Ready, showRole: o.RoleChanged,
		turn:  o.Turn,
		given: o.Listeners, givenBus: o.Bus,
		room:    diskRoom{free: -1},
		arrived: make(chan net.Conn, loop.InboxSize),
		rbuf:    make([]byte, readSize),
		ahead:   make([]byte, 2*readSize),
		runID:   string(replication.NewReplID()),
		os:      systemName(),
	}
	s.gate.grace = o.StartupGrace
	s.exe, _ = os.Executable()
	s.loop.Init(o.Wall)
	s.listeners = frontend.NewListeners(&s.log)
	s.listeners.Greet, s.listeners.Arrive = s.greet, s.arrive
	s.collector = process.NewCollector(o.Virtual, s.loop.Go)
	s.strangers = newStrangers()
	s.watched = make([]watchers, s.cfg.Databases)
	s.keyWaits.keys = make([]map[string]*keyQueue, s.cfg.Databases)
	s.space = keyspace.New(s.keyspaceOptions())
	s.slowlog, s.latency = slow.NewLog(s.cfg), slow.NewMonitor(s.cfg, func() *command.Table { return s.table })
	s.indexes = indexes.New(indexHost{s}, s.space, s.cfg, &s.log)
	s.code, s.scripts.own.Host = extensions.New(scriptHost{s}, s.cfg, &s.log, &s.loop), scriptHost{s}
	s.initReplication()
	s.node = node.New(nodeHost{s}, s.cfg, &s.log, &s.loop, s.space, s.repl)
	s.migrate = migrate.New(migrateHost{s}, &s.loop)
	s.table = command.NewTable(s.families()...)
	s.enableFanout()
	s.scripts.read, s.scripts.apply = s.table.Named([]byte("type")), s.table.Named([]byte("module|apply"))
	s.asides = newAsides()
	s.initPersistence()
	s.noLoss.srv = s
	s.aof = appendonly.New(aofHost{s}, s.cfg, &s.log, &s.loop, s.repl)
	s.missing = missing.New(s.cfg, &s.log, &s.loop, s.space)
	s.applyConfig()
	s.registerHooks()
	s.http = s.httpPort()
	if err := s.initUsers(); err != nil {
		return nil, err
	}
	s.cfg.WatchPasswords(&s.passwords)
	if err := s.configureTLS(); err != nil {
		return nil, errors.New("Failed to configure TLS. Check logs for more info.")
	}
	for _, d := range s.cfg.RenamedCommands {
		if err := s.table.Rename(d.Args[0], d.Args[1]); err != nil {
			return nil, d.Errorf("%w", err)
		}
	}
	s.activeExpire = true
	s.debug.replyPeakPeriod = replies.PeakPeriod
	s.startTurn()
	if err := s.openCluster(); err != nil {
		return nil, err
	}
	var err error
	if o.Virtual {
		s.loop.Poller = netpoll.NewChannelPoller()
	} else if s.loop.Poller, err = netpoll.NewPoller(); err != nil {
		return nil, err
	}
	return s, nil
}

// families lists every family of commands.
func (s *Server) families() [][]command.Row {
	return [][]command.Row{
		command.StringCommands(),
		command.BitmapCommands(),
		command.HashCommands(),
		command.StreamCommands(),
		command.HyperLogLogCommands(),
		command.GenericCommands(),
		command.SortCommands(),
		command.SetCommands(),
		command.ZSetCommands(),
		command.ListCommands(),
		command.GeoCommands(),
		command.ArrayCommands(),
		command.JSONCommands(),
		command.BloomCommands(),
		command.CuckooCommands(),
		command.CountsCommands(),
		command.TopCommands(),
		command.DigestCommands(),
		command.SeriesCommands(),
		command.VectorCommands(),
		command.SuggestionCommands(),
		command.OwnCommands(),
		s.connectionCommands(),
		s.clientCommands(),
		s.transactionCommands(),
		s.code.Commands(),
		s.pubsubCommands(),
		s.adminCommands(),
		s.aclCommands(),
		s.hotkeys.Commands(),
		{{Name: "CLUSTER FANOUT", Run: s.cmdClusterFanout}},
		s.persistenceCommands(),
		s.migrate.Commands(),
		s.replicationCommands(),
		s.node.Commands(),
		s.indexes.Commands(),
	}
}

// Run listens, loads the data and serves until ctx ends or SHUTDOWN; it returns
// when everything the server started has ended. The error is nil after an orderly
// end.
func (s *Server) Run(ctx context.Context) error {
	defer s.end()
	if err := s.listen(); err != nil {
		return err
	}
	s.log.Info().Msg("Server initialized")
	_ = s.applyOOMScore() // the log says why it stays as it was
	if err := s.openHTTP(); err != nil {
		s.log.Warn().Msgf("The HTTP port cannot be opened: %s", err)
	}
	stop := context.AfterFunc(ctx, func() {
		s.scripts.mustEnd.Store(true)
		s.loop.Poller.Wake()
	})
	defer stop()
	s.startCron()
	s.readMarker()
	s.loadAtStart(func() {
		s.serve()
		s.code.LoadModules()
	})
	return s.runTurns(ctx)
}

// serve begins what only makes sense with the data set there.
func (s *Server) serve() {
	if err := s.startCluster(); err != nil {
		s.failAtStart(err)
		return
	}
	s.startReplication()
	for _, kind := range s.listeners.Kinds() {
		s.log.Info().Msg("Ready to accept connections " + kind)
	}
	if s.ready != nil {
		s.ready()
	}
}

// end closes what is open and waits for the server's goroutines.
func (s *Server) end() {
	s.loop.End()
	s.listeners.Close()
	s.http.Close()
	s.eachSession(func(c *session) { c.close(byShutdown) })
	s.loop.Wait()
	s.aof.Close()
	if s.cluster != nil {
		s.cluster.Close()
	}
	s.migrate.Close()
	s.loop.Poller.Close()
}

package failover

import "time"

// Timers are the periods SENTINEL DEBUG may change.
type Timers struct {
	InfoPeriod             time.Duration
	PingPeriod             time.Duration
	AskPeriod              time.Duration
	PublishPeriod          time.Duration
	DefaultDownAfter       time.Duration // used by the caller for SENTINEL MONITOR
	DefaultFailoverTimeout time.Duration // used by the caller for SENTINEL MONITOR
	TiltTrigger            time.Duration
	TiltPeriod             time.Duration
	SlaveReconfTimeout     time.Duration
	MinLinkReconnect       time.Duration
	ElectionTimeout        time.Duration
	ScriptMaxRuntime       time.Duration // used by the caller
	ScriptRetryDelay       time.Duration // used by the caller
}

// DefaultTimers returns the defaults of Redis Sentinel.
func DefaultTimers() Timers {
	return Timers{
		InfoPeriod:             10 * time.Second,
		PingPeriod:             time.Second,
		AskPeriod:              time.Second,
		PublishPeriod:          2 * time.Second,
		DefaultDownAfter:       DefaultDownAfter,
		DefaultFailoverTimeout: DefaultFailoverTimeout,
		TiltTrigger:            2 * time.Second,
		TiltPeriod:             30 * time.Second,
		SlaveReconfTimeout:     10 * time.Second,
		MinLinkReconnect:       15 * time.Second,
		ElectionTimeout:        10 * time.Second,
		ScriptMaxRuntime:       60 * time.Second,
		ScriptRetryDelay:       30 * time.Second,
	}
}

// Fixed timeouts and limits.
const (
	minPingInterval     = 50 * time.Millisecond
	slowPingsPerTimeout = 4 // pings per down-after period; see slowPingInterval
	// maxRedialInterval is short, because a restarted master waits for the sentinels to accept its
	// dataset.
	maxRedialInterval = 100 * time.Millisecond
	stallThreshold    = 50 * time.Millisecond // shorter delays are scheduler jitter
	reportExpiry      = 5                     // lifetime of a peer's report, in units of AskPeriod
	renewPeriod       = 200 * time.Millisecond
	leaseDuration     = 500 * time.Millisecond // how long a failover leader may send commands after a renewal
	takeoverTimeout   = time.Second            // time without a renewal before a failover is reassigned
	// How long a new Raft leader waits before it reassigns a running failover. It must exceed
	// leaseDuration, so that a lease from the previous leader has expired.
	newLeaderWait = 600 * time.Millisecond
	// Delay before a failover is reassigned if the sentinel that runs it refuses connections.
	crashTakeoverTimeout = 200 * time.Millisecond
	followerDelay        = 60 * time.Millisecond  // head start of the Raft leader in starting a failover
	allDownDelay         = time.Second            // how long a sentinel that sees all nodes down waits for the others
	retryPeriod          = 100 * time.Millisecond // delay after a failed proposal
	baseProposalTimeout  = 3 * time.Second        // extended by Quorum.Slack
	freshInfoWait        = 250 * time.Millisecond // wait for the replicas' INFO before selecting a target
	// How long to wait for an unresponsive replica selected for promotion, if another one is eligible.
	targetTimeout     = 2 * time.Second
	promotionPoll     = 50 * time.Millisecond
	coordinatedPoll   = 5 * time.Millisecond // INFO interval while a failover pauses writes
	reconfPoll        = 100 * time.Millisecond
	replPollInterval  = 900 * time.Millisecond // discovers a new replica within a second
	authRetryInterval = 2 * time.Second        // reconnect interval after an authentication failure
	infoRetryTimeout  = time.Second            // minimum INFO interval while a request is outstanding
	repairRetry       = time.Second            // SLAVEOF retry interval for a node in the wrong role
	maxMasterInfoAge  = 20 * time.Second       // replicas are reconfigured only if the master's last INFO is newer than this
	newLinkPeriod     = 10 * time.Second       // INFO is polled every second for this long after connecting
	idleDeadline      = time.Second            // NextDeadline when nothing is due
	maxPeers          = 1024                   // limit on sentinels discovered through hello messages
	// Number of hello periods between hello messages sent directly to a replica that also gets them
	// through replication; see hellosReplicated.
	directHelloPeriods = 5
	// Limit on the hello messages sent directly to one sentinel per hello period. Data nodes relay the
	// rest.
	maxHellosPerPeer = 64
	maxHostnames     = 4096 // size of the host name cache
)

package failover

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/containment"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/noloss"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/sequence"
	"github.com/vedette-ha/vedette/failover/internal/shards"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/failover/internal/voters"
)

// watch wires together the components for one replica set. Each component owns its state, reads the
// topology that the monitor maintains, and acts through an interface that watch implements (see host.go).
type watch struct {
	*monitor.Watch
	m *Machine

	judge       *promotion.Judge
	seq         *sequence.Sequence
	noLoss      *noloss.Reconciler
	voters      *voters.Reconciler
	shard       *shards.Supervisor
	containment *containment.Supervisor
	guards      guards
	repairs     repairer

	proposal proposal // in-flight Raft proposal; at most one per master

	// Elections with Redis Sentinels; see votes.go.
	ballot  ballot
	support support

	// SENTINEL FAILOVER; see request.go.
	proposed *FailoverRequest // request whose proposal is in flight, or nil
	queued   *queuedRequest   // request not yet proposed, or nil

	// What holds back an automatic failover; see suppress.go.
	refused string      // why no failover started, as recorded during the current ODOWN
	check   scriptCheck // pre-failover script state

	learnDue   monitor.PerServer[time.Time] // earliest time for the next LearnReplica
	strays     monitor.PerServer[strayTracker]
	handedOver monitor.PerServer[bool] // the failover that the process requested on shutdown has been proposed

	relocated     bool               // tryConfiguredAddr has proposed a new master address
	announcedLoss state.LostWrites   // last data loss published by proposeLostWrites
	ignored       []ignoredDirective // overridden sentinel.conf directives
	sampleDue     time.Time          // earliest time for the next offset sample
	// Earliest time for the next attempt to take control of the Redis Cluster's failovers, or to look
	// up its nodes' addresses.
	clusterCheckDue time.Time
}

func (m *Machine) newWatch(master *Master) *watch {
	w := &watch{Watch: m.mon.Add(master), m: m}
	rs := w.ReplicaSet
	w.judge = promotion.New(rs, w.WakeAt)
	w.seq = sequence.New(rs, w.judge, m.clock, w)
	w.noLoss = noloss.New(rs, w.judge, w)
	w.voters = voters.New(rs, w.judge, w)
	w.shard = shards.New(rs, w.judge, w)
	w.containment = containment.New(rs, w.judge, w)
	w.guards = guards{ReplicaSet: rs, judge: w.judge, host: w}
	w.repairs = repairer{ReplicaSet: rs, judge: w.judge, host: w}
	return w
}

func (m *Machine) startWatching(master *Master, cause Command) {
	w := m.newWatch(master)
	_, paused := m.pausedFor(m.now(), w)
	w.SetPaused(paused)
	i, _ := m.watchIndex(w.Name)
	m.watches = slices.Insert(m.watches, i, w)
	if master.Shard != nil {
		m.inheritLocalConfig(w, cause)
	}
	w.Start(w.judge)
	quiet := m.quiet
	m.quiet = m.replaying
	w.MasterEvent(Warning, "+monitor", "quorum", strconv.Itoa(w.Settings().Quorum))
	m.quiet = quiet
	m.probeRemoved(w)
	w.LoadSupervision()
}

func (m *Machine) stopWatching(w *watch) {
	w.MasterEvent(Warning, "-monitor")
	m.mon.Remove(w.Watch)
	m.replyToRequest(w, "ERR No such master with that name")
	m.rememberRemoved(w)
	i, _ := m.watchIndex(w.Name)
	m.watches = slices.Delete(m.watches, i, i+1)
	if w.queued != nil {
		m.failoverRequest(w.queued.request)
	}
	for _, p := range slices.Clone(m.mon.Peers) {
		if !p.Voter && !p.Registered && !m.mon.KnowsSentinel(p.ID) {
			m.removePeer(p.ID)
		}
	}
}

// syncWatch passes the named master's entry in m.state to its components. cause is the command that
// changed it, if known.
func (m *Machine) syncWatch(name string, cause Command) {
	master, w := m.state.Master(name), m.watch(name)
	if master == nil {
		return
	}
	if w == nil {
		m.startWatching(master, cause)
		return
	}
	old := w.SetAgreed(master)
	w.rejectOutdatedRequest(&old, cause.Body)
	m.syncPause(w, &old)
	w.noLoss.AnnounceInSyncChanges(&old)
	w.voters.AnnounceChanges(&old)
	if b, ok := cause.Body.(Refuse); ok {
		m.onRefusal(w, &b)
	}
	wasReset := master.Resets != old.Resets
	if wasReset {
		w.Reset()
		w.seq.ResetBackoff()
	}
	if w.Claim() != nil {
		w.seq.ClaimChanged(old.Claim, w.proposedAt(cause), m.quiet)
	}
	reelected := master.Voting != nil && master.ConfigEpoch != old.ConfigEpoch
	if master.Addr != old.Addr || reelected {
		former := w.Master
		m.announceSwitch(w, &old, cause)
		w.SwitchMaster()
		w.seq.MasterChanged()
		w.repairs.masterChanged(former)
		if wasReset && w.Agreed.Replica(former.ID.Addr) == nil && !w.IsLiveReplica(former) {
			// This sentinel missed a master change and then a SENTINEL RESET, which dropped the old
			// master.
			w.RemoveServer(former)
		}
	}
	if w.Claim() == nil && old.Claim != nil {
		w.seq.ClaimEnded(old.Claim, cause.Body)
	}
	w.SyncReplicas()
}

func (m *Machine) announceSwitch(w *watch, old *Master, cause Command) {
	from, to := old.Addr, w.Agreed.Addr
	source, role := "", "observer"
	switch b := cause.Body.(type) {
	case Adopt:
		source = b.Source
		if b.Why == "redirect" {
			w.Publish(Warning, "+redirect-to-master", w.Name+" "+m.names.HostPort(from)+" "+m.names.HostPort(to))
		}
	case Switch:
		source = b.Claimant
	}
	if w.seq.Leads() {
		role = "leader"
		w.Publish(Warning, "+failover-state-reconf-slaves", w.MasterText(from))
	}
	if p := m.mon.Peer(source); p != nil {
		w.Publish(Warning, "+config-update-from", w.SentinelText(p, from))
	}
	w.Publish(Warning, "+switch-master", w.Name+" "+m.names.HostPort(from)+" "+m.names.HostPort(to))
	if path := m.scripts[w.Name].ClientReconfig; path != "" && !m.quiet {
		from, to = m.Shown(from), m.Shown(to)
		m.emit(RunScript{Master: w.Name, Path: path, Args: []string{
			w.Name, role, "start", from.Host, strconv.Itoa(from.Port), to.Host, strconv.Itoa(to.Port),
		}})
	}
}

func (m *Machine) watchIndex(name string) (int, bool) {
	return slices.BinarySearchFunc(m.watches, name, func(w *watch, name string) int { return strings.Compare(w.Name, name) })
}

// watch returns the components for the named master, or nil.
func (m *Machine) watch(name string) *watch {
	if i, ok := m.watchIndex(name); ok {
		return m.watches[i]
	}
	return nil
}

// dataNode returns a data node and the monitoring state of its replica set, or nil if the node is
// unknown.
func (m *Machine) dataNode(id Node) (*watch, *monitor.Server) {
	w := m.watch(id.Master)
	if w == nil || id.IsSentinel() {
		return nil, nil
	}
	n := w.Server(id.Addr)
	if n == nil {
		return nil, nil
	}
	return w, n
}

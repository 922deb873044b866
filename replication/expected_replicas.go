package replication

import "time"

// expectedReplicas tracks the replicas that may request a full sync soon. repl-diskless-sync-delay
// applies only while there are any, so a former master that rejoins alone is synced without delay.
type expectedReplicas struct {
	ticked      bool
	restartedAt time.Time // start time, if this master had replicas before the restart; else zero
	// disconnectedAt maps a replica's name to when it disconnected. The next cron call replaces a zero
	// time with the current time.
	disconnectedAt map[string]time.Time
}

// reconnectWindow is how long a disconnected replica is expected to return. It exceeds a typical
// restart.
const reconnectWindow = time.Minute

// start records, on the first tick, whether the server had replicas before its restart.
func (m *expectedReplicas) start(hadReplicas bool, now time.Time) {
	if !m.ticked && hadReplicas {
		m.restartedAt = now
	}
	m.ticked = true
}

func (m *expectedReplicas) onDisconnect(r *Replica, now time.Time) {
	if r.peer.Port == 0 || r.peer.RDBOnly || r.state == WaitStart {
		// Do not expect r to reconnect: it is a tool such as redis-cli --rdb, or its snapshot had not
		// started.
		return
	}
	if m.disconnectedAt == nil {
		m.disconnectedAt = make(map[string]time.Time)
	}
	m.disconnectedAt[r.Name()] = now
}

func (m *expectedReplicas) onConnect(r *Replica) { delete(m.disconnectedAt, r.Name()) }

// cron forgets replicas that have been disconnected for longer than reconnectWindow.
func (m *expectedReplicas) cron(now time.Time) {
	for name, since := range m.disconnectedAt {
		switch {
		case since.IsZero():
			m.disconnectedAt[name] = now
		case now.Sub(since) > reconnectWindow:
			delete(m.disconnectedAt, name)
		}
	}
}

// shouldWait reports whether a snapshot should wait for other replicas.
func (m *expectedReplicas) shouldWait(delay time.Duration, now time.Time) bool {
	return len(m.disconnectedAt) > 0 || !m.ticked || !m.restartedAt.IsZero() && now.Sub(m.restartedAt) < delay
}

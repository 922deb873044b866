package peers

import (
	"maps"
	"strings"
	"time"
)

// Redis Sentinels count every sentinel that they have ever known toward their majority. While there are any, this
// sentinel must not shrink its own count on the evidence of a timeout, or both sides of a partition could fail over.

// RedisSentinels returns the addresses of the known Redis and Valkey Sentinels, responsive or not, by myid.
func (t *Table) RedisSentinels() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.redisSentinelsLocked()
}

func (t *Table) redisSentinelsLocked() (addrs map[string]string) {
	for id, p := range t.peers {
		if p.kind != KindForeign || p.addr == "" {
			continue
		}
		if addrs == nil {
			addrs = map[string]string{}
		}
		addrs[id] = p.addr
	}
	return addrs
}

func (t *Table) mixedLocked() bool { return len(t.redisSentinelsLocked()) > 0 }

// allVotersRespondLocked reports whether no Raft voter may be on the other side of a partition, where it could vote
// for a Redis Sentinel.
func (t *Table) allVotersRespondLocked() bool {
	for _, m := range t.node.Configuration() {
		if p := t.peers[MyIDOf(m.ID)]; m.Voter && m.ID != t.node.ID() && (p == nil || !t.responds(p)) {
			return false
		}
	}
	return true
}

// ForgetAbsentRedisSentinels forgets the Redis Sentinels that have not replied recently. It is for SENTINEL RESET,
// with which an operator confirms that they are gone.
func (t *Table) ForgetAbsentRedisSentinels() {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.peers, func(id string, p *peer) bool {
		return p.kind == KindForeign && time.Since(p.lastReply) >= FreshPeriods*t.cfg.HelloPeriod && !t.isMember(id)
	})
	t.cfg.Changed()
}

// lacksRaftCommand reports whether an error reply to SENTINEL RAFT proves that the peer is no Vedette sentinel.
func lacksRaftCommand(reply string) bool {
	reply = strings.ToLower(reply)
	return strings.HasPrefix(reply, "err unknown subcommand") || strings.HasPrefix(reply, "err unknown sentinel subcommand")
}

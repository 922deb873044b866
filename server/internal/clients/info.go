package clients

import (
	"cmp"
	"net"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Totals are the values of INFO clients that other components own.
type Totals struct {
	Reserved, Unadmitted                            int // sessions beyond maxclients that have, or have not, identified themselves
	ClusterLinks, Blocked, Tracking                 int
	WatchedKeys, BlockingKeys, BlockingKeysOnDelete int
}

// AppendInfo appends INFO clients.
func (r *Registry[C]) AppendInfo(b []byte, o Totals) []byte {
	var watching, subscribed, connected, timed, sentinels int
	for _, c := range r.All() {
		s := c.Status()
		if s.Type == Replica {
			continue
		}
		r.recent.record(&s, r.loop.TurnWall)
		connected++
		sentinels += bit.Of(strings.HasPrefix(s.Attrs.Name, frontend.SentinelName))
		timed += bit.Of(s.HasTimeout)
		watching += bit.Of(s.Watches > 0)
		subscribed += bit.Of(s.Type == PubSub)
	}
	maxIn, maxOut := r.recent.peak(r.loop.TurnWall)
	return info.Append(b,
		"connected_clients", connected-o.Unadmitted,
		"cluster_connections", o.ClusterLinks,
		"sentinel_connections", sentinels,
		"maxclients", r.cfg.MaxClients,
		"reserved_connections", o.Reserved,
		"client_recent_max_input_buffer", maxIn,
		"client_recent_max_output_buffer", maxOut,
		"blocked_clients", o.Blocked,
		"tracking_clients", o.Tracking,
		"pubsub_clients", subscribed,
		"watching_clients", watching,
		"clients_in_timeout_table", timed,
		"total_watched_keys", o.WatchedKeys,
		"total_blocking_keys", o.BlockingKeys,
		"total_blocking_keys_on_nokey", o.BlockingKeysOnDelete,
	)
}

// IdleAfterMs is how long a connection must be unused to count as idle in diagnoses.
const IdleAfterMs = 10_000

// AppendTopClient names the client with the most connections, once they approach maxclients.
func (r *Registry[C]) AppendTopClient(b []byte) []byte {
	if r.Len() < r.cfg.MaxClients*9/10 {
		return b
	}
	var top info.TopClient
	groups := map[info.TopClient]info.TopClient{}
	for _, c := range r.All() {
		s := c.Status()
		key := info.TopClient{Name: cmp.Or(s.Attrs.Name, s.Attrs.LibName)}
		key.Host, _, _ = net.SplitHostPort(c.Addr())
		if s.User != nil && s.Authenticated {
			key.User = s.User.Name()
		}
		g := cmp.Or(groups[key], key)
		g.Connections++
		g.Idle += int64(bit.Of(r.loop.TurnWall-s.LastActive >= IdleAfterMs))
		if groups[key] = g; g.Connections > top.Connections {
			top = g
		}
	}
	const maxHosts = 5
	top.Hosts = r.Hosts.Summary(maxHosts)
	return top.AppendInfo(b)
}

// recentSeconds is the window for the client_recent_max_* fields of INFO.
const recentSeconds = 8

// recentBuffers is a ring of per-second peak input and output buffer sizes.
type recentBuffers [recentSeconds]struct {
	second  int64 // Unix seconds
	in, out int
}

// record samples a session's buffer sizes at now (Unix ms).
func (r *recentBuffers) record(s *Status, now int64) {
	slot := &r[now/1000%recentSeconds]
	if slot.second != now/1000 {
		slot.second, slot.in, slot.out = now/1000, 0, 0
	}
	slot.in = max(slot.in, s.InputMemory+s.Arguments)
	slot.out = max(slot.out, s.Output)
}

// peak returns the largest buffer sizes within the window.
func (r *recentBuffers) peak(now int64) (in, out int) {
	for _, slot := range r {
		if now/1000-slot.second < recentSeconds {
			in, out = max(in, slot.in), max(out, slot.out)
		}
	}
	return in, out
}

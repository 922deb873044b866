//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// initialKeys is large enough that even the smallest migration transfers some keys.
	initialKeys  = 3000
	maxRedirects = 3
	// minSlots is the slot count at or below which a shard is not used as a migration source. A master
	// without slots would become a replica of the target.
	minSlots = 2000
)

// pipeline sends the commands to n in one batch, and returns the first error.
func (n *node) pipeline(ctx context.Context, commands [][]any) error {
	s := n.local()
	defer s.close()
	if _, err := s.do(ctx, "PING"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*replyTimeout)
	defer cancel()
	for _, args := range commands {
		if err := s.conn.Send(args...); err != nil {
			return err
		}
	}
	if err := s.conn.Flush(ctx); err != nil {
		return err
	}
	for _, args := range commands {
		if _, err := s.conn.Receive(ctx); err != nil {
			return fmt.Errorf("%v: %v: %w", n, args, err)
		}
	}
	return nil
}

// populate writes the initial keys.
func (w *cluster) populate(ctx context.Context) error {
	w.lastKey.Store(initialKeys)
	var writes []judge.Write
	for _, n := range w.masters {
		v, err := n.view(ctx)
		if err != nil {
			return err
		}
		slots := v.myself().slots()
		var commands [][]any
		for key := range initialKeys {
			if _, owned := slices.BinarySearch(slots, judge.Slot(key)); owned {
				commands = append(commands, []any{"SET", key, judge.Value(key)})
				writes = append(writes, judge.Write{Key: key, Sent: time.Now(), Server: n.name, Inherited: true})
			}
		}
		if err := n.pipeline(ctx, commands); err != nil {
			return err
		}
	}
	w.round.Writes = writes
	for _, write := range writes {
		w.clients.Attempts[write.Key] = judge.Attempt{Sent: write.Sent, Acked: time.Now(), Server: write.Server}
	}
	return nil
}

// writeLoop caches no slot map: each write starts at the client's own server and follows MOVED, so
// a stale master receives writes for as long as it accepts them.
func (w *cluster) writeLoop(ctx context.Context, from *sandbox.Host) {
	sessions := map[string]*session{}
	for sleep(ctx, 2*writeInterval) {
		key := int(w.lastKey.Add(1))
		first := slices.Index(w.network.Hosts, from)
		if first < 0 {
			first = key % w.numServers
		}
		ip := w.nodes[first].ip()
		for range maxRedirects + 1 {
			sessions[ip] = cmp.Or(sessions[ip], &session{from: from, ip: ip, port: serverPort})
			v, _ := w.set(ctx, sessions[ip], key) // an unacknowledged write may or may not survive
			words := strings.Fields(v.Text())
			if len(words) != 3 || words[0] != "MOVED" {
				break
			}
			ip, _, _ = net.SplitHostPort(words[2])
		}
	}
	for _, s := range sessions {
		s.close()
	}
}

// set writes key, and records it if the server acknowledges it.
func (w *cluster) set(ctx context.Context, s *session, key int) (resp.Value, error) {
	server, err := w.serverAt(s.ip)
	if err != nil {
		return resp.Value{}, err
	}
	sent := time.Now()
	v, err := w.store(ctx, s, server, key)
	if err == nil {
		w.acknowledged(judge.Write{Key: key, Sent: sent, Server: server.name})
	}
	return v, err
}

// operate runs the slot migrations that overlap a round of faults.
func (w *cluster) operate(ctx context.Context, round schedule.Round) {
	var group sync.WaitGroup
	for _, m := range round.Migrations {
		group.Go(func() {
			if sleep(ctx, m.At) {
				w.migrate(ctx, m)
			}
		})
	}
	group.Wait()
}

// migrate starts a slot migration and polls it until it ends. Faults may make it fail.
func (w *cluster) migrate(ctx context.Context, m schedule.Migration) {
	source, slots, targetID, err := w.resolve(ctx, m)
	if err == nil {
		_, err = source.query(ctx, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slots[0], slots[len(slots)-1], "NODE", targetID)
	}
	if err != nil {
		w.logf("  %v: not started: %v", m, err)
		return
	}
	ranges := fmt.Sprint(slots[0], "-", slots[len(slots)-1])
	w.logf("  %v: slots %s from %v to %.8s", m, ranges, source, targetID)
	w.locked(func() { w.result.migrations++ })
	for sleep(ctx, sampleInterval) {
		exports, err := source.exports(ctx)
		i := slices.IndexFunc(exports, func(e resp.Value) bool { return field(e, "slot_ranges") == ranges })
		switch {
		case err != nil: // the source may be paused
		case i < 0:
			w.logf("  %v: slots %s: the source has restarted", m, ranges)
			return
		case finished(exports[i]):
			w.logf("  %v: slots %s: %s %s", m, ranges, field(exports[i], "state"), field(exports[i], "message"))
			if field(exports[i], "state") == "success" {
				w.locked(func() { w.result.migrated++ })
			}
			return
		}
	}
}

// resolve returns a server that claims to be master of the source shard, a contiguous range of its
// slots, and the ID of the target shard's master in that server's view.
func (w *cluster) resolve(ctx context.Context, m schedule.Migration) (source *node, slots []int, targetID string, err error) {
	for _, n := range w.members(m.From) {
		attempt, cancel := context.WithTimeout(ctx, dialTimeout)
		v, _ := n.view(attempt)
		cancel()
		target := v.find(func(e entry) bool {
			return len(e.ranges) > 0 && slices.ContainsFunc(w.members(m.To), func(t *node) bool { return t.ip() == e.ip })
		})
		if slots = v.myself().slots(); len(slots) > minSlots && target.id != "" {
			slots = slots[len(slots)*m.Percent/100:]
			length := 1
			for length < min(m.Slots, len(slots)) && slots[length] == slots[0]+length {
				length++
			}
			return n, slots[:length], target.id, nil
		}
	}
	return nil, nil, "", errors.New("no master is available")
}

// exports returns n's outgoing migrations, newest first.
func (n *node) exports(ctx context.Context) ([]resp.Value, error) {
	v, err := n.query(ctx, "CLUSTER", "GETSLOTMIGRATIONS")
	return slices.DeleteFunc(v.Array, func(m resp.Value) bool { return field(m, "operation") != "EXPORT" }), err
}

func finished(migration resp.Value) bool {
	return slices.Contains([]string{"success", "failed", "cancelled"}, field(migration, "state"))
}

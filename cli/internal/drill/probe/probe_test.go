package probe

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

const (
	sentinelHost = "10.0.0.9"
	firstHost    = "10.0.0.1"
	secondHost   = "10.0.0.2"
)

// fakeSet simulates a sentinel and two data servers that store strings.
type fakeSet struct {
	net *memnet.Network

	mu     sync.Mutex // guards the rest
	master string     // host
	data   map[string]map[string]string
	owner  string // host that owns all slots; empty outside cluster mode
}

// assignSlots makes host the owner of all slots. Both servers then report the master role.
func (f *fakeSet) assignSlots(host string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.owner = host
}

func newFakeSet(t *testing.T) *fakeSet {
	f := &fakeSet{net: memnet.New(1), master: firstHost, data: map[string]map[string]string{firstHost: {}, secondHost: {}}}
	for _, host := range []string{sentinelHost, firstHost, secondHost} {
		l, err := f.net.Host(host).Listen(":6379")
		if err != nil {
			t.Fatal(err)
		}
		go redistest.Serve(l, func(args []string) string { return f.reply(host, args) })
	}
	return f
}

func (f *fakeSet) reply(host string, args []string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.owner != "" && f.owner != host && (args[0] == "SET" || args[0] == "GET") {
		return "-MOVED 77 " + f.owner + ":6379\r\n"
	}
	bulk := func(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }
	switch args[0] {
	case "SENTINEL":
		return "*2\r\n" + bulk(f.master) + bulk("6379")
	case "ROLE":
		role := "slave"
		if f.master == host || f.owner != "" {
			role = "master"
		}
		return "*1\r\n" + bulk(role)
	case "SET":
		if f.data[host][args[1]] != "" && slices.Contains(args, "NX") {
			return "$-1\r\n"
		}
		f.data[host][args[1]] = args[2]
		return "+OK\r\n"
	case "GET", "MGET":
		var b strings.Builder
		if args[0] == "MGET" {
			fmt.Fprintf(&b, "*%d\r\n", len(args)-1)
		}
		for _, key := range args[1:] {
			if text, ok := f.data[host][key]; ok {
				b.WriteString(bulk(text))
			} else {
				b.WriteString("$-1\r\n")
			}
		}
		return b.String()
	case "DEL":
		for _, key := range args[1:] {
			delete(f.data[host], key)
		}
		return ":1\r\n"
	}
	return "-ERR unknown command\r\n"
}

// promote fails over to the second server, dropping the given number of most recent writes.
func (f *fakeSet) promote(lost int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.master = secondHost
	maps.Copy(f.data[secondHost], f.data[firstHost])
	for i := range lost {
		delete(f.data[secondHost], fmt.Sprintf("p:1:%d", len(f.data[firstHost])-i))
	}
}

// close closes all connections.
func (f *fakeSet) close() {
	f.net.HealAll()
	for _, host := range []string{firstHost, secondHost, sentinelHost} {
		f.net.Host(host).Kill()
	}
}

// dialSecond returns a function that sends commands to the second server.
func (f *fakeSet) dialSecond(t *testing.T) func(context.Context, ...any) (resp.Value, error) {
	c, err := client.Dial(t.Context(), "tcp", secondHost+":6379", client.Options{Dial: f.net.Host("10.0.0.8").Dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.Do
}

// The master is partitioned for a second and then replaced. The probe finds the new master, measures
// the outage and detects the lost writes.
func TestProbeSeesAnOutageAndLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeSet(t)
		o := client.Options{Dial: f.net.Host("10.0.0.8").Dial}
		var moves []string
		p := New(Config{Sentinels: []string{sentinelHost + ":6379"}, Master: "m", Sentinel: o, Node: o, Writers: 1,
			Every: 10 * time.Millisecond, Timeout: 400 * time.Millisecond, Prefix: "p:", TTL: time.Minute,
			OnMasterChange: func(writer, node string, _ time.Time, gap time.Duration) {
				moves = append(moves, fmt.Sprint(writer, " ", node, " ", gap.Round(100*time.Millisecond)))
			}})
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); p.Run(ctx) }()
		began := time.Now()
		// Wake up between two writes, since a write in flight could still be applied.
		time.Sleep(995 * time.Millisecond)
		faultAt := time.Now()
		f.net.Isolate(firstHost)
		time.Sleep(time.Second)
		f.promote(2)
		p.SwitchMaster(secondHost + ":6379")
		time.Sleep(time.Second)
		stop()
		<-done

		r := p.Take()
		gap, from := r.Outage(faultAt, time.Now())
		if gap < time.Second || gap > 1100*time.Millisecond || from.After(faultAt) {
			t.Errorf("outage of %v, starting %v after the fault", gap, from.Sub(faultAt))
		}
		if reads := r.ReadOutage(faultAt, time.Now()); reads < time.Second || reads > 1100*time.Millisecond || r.Stale > 1 { // one stale read is allowed, since the latest write was lost
			t.Errorf("no reads for %v, %d stale", reads, r.Stale)
		}
		if got := fmt.Sprint(moves); got != "[writer 1 10.0.0.2:6379 1s]" {
			t.Error(got)
		}
		samples := r.Samples(faultAt, began, time.Now(), 500*time.Millisecond)
		if len(samples) < 6 || samples[0].MS != drill.Millis(began.Sub(faultAt)) || samples[0].Acked < 40 || samples[3].Acked > 0 || r.Failed() == 0 {
			t.Errorf("%+v", samples)
		}
		missing, checked, err := p.Verify(t.Context(), &r, f.dialSecond(t))
		if len(missing) != 2 || checked != r.Acked() || err != nil || missing[0].Node != firstHost+":6379" {
			t.Errorf("%v missing of %d, %v", missing, checked, err)
		}
		if left := len(f.data[secondHost]); left > 0 {
			t.Errorf("%d keys were left behind", left)
		}
		f.close()
	})
}

// In a cluster, each writer uses one slot and follows it as it migrates away and back.
func TestProbeFollowsItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeSet(t)
		o := client.Options{Dial: f.net.Host("10.0.0.8").Dial}
		slots := []int{77, 16383}
		p := New(Config{Sentinels: []string{sentinelHost + ":6379"}, Master: "m", Sentinel: o, Node: o, Writers: 3, Slots: slots,
			Every: 10 * time.Millisecond, Timeout: 400 * time.Millisecond, Prefix: "p:", TTL: time.Minute})
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); p.Run(ctx) }()
		for _, owner := range []string{firstHost, secondHost, firstHost} {
			f.assignSlots(owner)
			time.Sleep(time.Second)
		}
		stop()
		<-done
		for key := range f.data[firstHost] {
			if !slices.Contains(slots, slot.Of([]byte(key))) {
				t.Fatalf("%s is in slot %d", key, slot.Of([]byte(key)))
			}
		}
		r := p.Take()
		nodes := map[string]int{}
		for i, l := range r.Logs {
			for _, a := range l.Acks {
				nodes[a.Node]++
			}
			if len(l.Acks) == 0 || slot.Of([]byte(p.writers[i].prefix)) != slots[i%2] {
				t.Errorf("writer %d has the prefix %s and %d writes", i+1, p.writers[i].prefix, len(l.Acks))
			}
		}
		if r.Failed() > 0 || nodes[firstHost+":6379"] < 500 || nodes[secondHost+":6379"] < 250 {
			t.Errorf("%d failed, acknowledged by %v", r.Failed(), nodes)
		}
		for _, host := range []string{firstHost, secondHost, sentinelHost} {
			f.net.Host(host).Kill()
		}
	})
}

func TestLongestGap(t *testing.T) {
	zero := time.Unix(1000, 0)
	at := func(ms int) time.Time { return zero.Add(time.Duration(ms) * time.Millisecond) }
	var times []time.Time
	for _, ms := range []int{0, 900, 998, 2040, 2042, 2100} {
		times = append(times, at(ms))
	}
	for _, tt := range []struct {
		name            string
		times           []time.Time
		from, to        int
		want, wantBegan int
	}{
		{"gap spanning the fault", times, 1000, 2100, 1042, 998},
		{"earlier gaps do not count", times, 999, 2100, 1042, 998},
		{"a writer that never wrote again", times, 1000, 9000, 6900, 2100},
		{"one that never wrote", nil, 1000, 3000, 2000, 1000},
	} {
		gap, began := longestGap(tt.times, at(tt.from), at(tt.to))
		if gap != time.Duration(tt.want)*time.Millisecond || !began.Equal(at(tt.wantBegan)) {
			t.Errorf("%s: %v from %v", tt.name, gap, began.Sub(zero))
		}
	}
}

// AwaitWrites keeps waiting after a failover while a writer is still blocked on the old master.
func TestAwaitWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeSet(t)
		o := client.Options{Dial: f.net.Host("10.0.0.8").Dial}
		p := New(Config{Sentinels: []string{sentinelHost + ":6379"}, Master: "m", Sentinel: o, Node: o, Writers: 2,
			Every: 10 * time.Millisecond, Timeout: 3 * time.Second, Prefix: "p:", TTL: time.Minute})
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); p.Run(ctx) }()
		time.Sleep(995 * time.Millisecond)
		faultAt := time.Now()
		f.net.Isolate(firstHost)
		f.promote(0)
		p.AwaitWrites(ctx, time.Second)
		if took := time.Since(faultAt); took != time.Second {
			t.Errorf("with a limit of a second it took %v", took)
		}
		p.AwaitWrites(ctx, time.Minute)
		if took := time.Since(faultAt); took < 3*time.Second || took > 4*time.Second || p.LastAck().Before(faultAt) {
			t.Errorf("it took %v; the last write was at %v", took, p.LastAck().Sub(faultAt))
		}
		stop()
		<-done
		f.close()
	})
}

// A probe with Config.Plain (no Sentinel discovery) counts duplicates and disconnects, and stops
// promptly despite a long timeout.
func TestPlainClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeSet(t)
		defer f.close()
		// Create the key of write 7 in advance, as if a proxy had sent that write twice.
		f.data[secondHost]["p:1:7"] = valueOf(7)
		p := New(Config{FixedAddr: secondHost + ":6379", Plain: true, DetectDuplicates: true, Writers: 1,
			Node: client.Options{Dial: f.net.Host("10.0.0.8").Dial}, Every: 10 * time.Millisecond, Timeout: time.Hour, Prefix: "p:"})
		ctx, stop := context.WithTimeout(t.Context(), 2*time.Second)
		defer stop()
		time.AfterFunc(995*time.Millisecond, func() { f.net.Isolate(secondHost) })
		began := time.Now()
		p.Run(ctx)
		if r := p.Take(); r.Duplicates() != 1 || r.Failed() != 1 || r.Disconnects != 1 || time.Since(began) != 2*time.Second+stopTimeout {
			t.Errorf("%d duplicates, %d errors, %d disconnects in %v", r.Duplicates(), r.Failed(), r.Disconnects, time.Since(began))
		}
	})
}

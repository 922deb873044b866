package clients

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/looptest"
	"github.com/vedette-ha/vedette/server/loop"
)

type session struct {
	status Status
	all    *Registry[*session]
}

func (c *session) Status() Status       { return c.status }
func (c *session) Addr() string         { return fmt.Sprint("127.0.0.1:", c.status.ID) }
func (c *session) LocalAddr() string    { return "127.0.0.1:6379" }
func (c *session) Kill(*session)        { c.all.Delete(c.status.ID) }
func (c *session) Interrupt(error) bool { return c.status.Blocked }

func add(r *Registry[*session], kind Type, name string) *session {
	c := &session{Status{Type: kind, Queued: -1, Attrs: &frontend.ClientAttrs{Name: name}, Subscriptions: new(frontend.Subscriptions), Tracking: new(tracking.Mode)}, r}
	c.status.ID = r.Add(c)
	return c
}

func TestKill(t *testing.T) {
	for _, tc := range []struct {
		filter         string
		spareSentinels bool
		left           string
	}{
		{"TYPE normal", false, "145"},
		{"TYPE normal", true, "1345"},
		{"LADDR 127.0.0.1:6379", false, "14"}, // a tunnel must be named
		{"ID 4", false, "1235"},
		{"127.0.0.1:1", false, "2345"},
	} {
		r := New[*session](config.New(), new(loop.Loop))
		caller := add(r, Normal, "")
		add(r, Normal, "app")
		add(r, Normal, "sentinel-12345678-cmd")
		add(r, Tunnel, "")
		add(r, Replica, "")
		err, left := r.Kill(looptest.Command(r.loop, "CLIENT KILL "+tc.filter), caller, nil, tc.spareSentinels), ""
		if r.Each(func(c *session) { left += fmt.Sprint(c.status.ID) }); err != nil || left != tc.left {
			t.Errorf("%s: %s are left, want %s (%v)", tc.filter, left, tc.left, err)
		}
	}
}

// Closing one session can close others, as a tunnel does.
func TestEachSkipsClosedSessions(t *testing.T) {
	r, visits := New[*session](config.New(), new(loop.Loop)), 0
	for range 100 {
		add(r, Normal, "")
	}
	r.Each(func(*session) {
		visits++
		r.Each(func(c *session) { c.Kill(nil) })
	})
	if visits != 1 {
		t.Errorf("%d visits", visits)
	}
}

func TestEvictionTakesTheLargestUntilTheRestFits(t *testing.T) {
	cfg := config.New()
	cfg.MaxMemoryClients = 1 << 20
	rapid.Check(t, func(t *rapid.T) {
		var m Memory[int]
		var charges [8]Charge
		for range 20 {
			i := rapid.IntRange(0, len(charges)-1).Draw(t, "session")
			m.Update(i, &charges[i], Charge{Pool(rapid.IntRange(0, int(numPools-1)).Draw(t, "pool")), rapid.IntRange(1, 2000).Draw(t, "KB") << 10})
		}
		evictable := func() (total, largest int) {
			for _, c := range charges {
				if c.Pool == Evictable {
					total, largest = total+c.Bytes, max(largest, c.Bytes)
				}
			}
			return total, largest
		}
		m.Evict(cfg, func(i int) {
			if total, largest := evictable(); charges[i].Pool != Evictable || total <= 1<<20 || 2*charges[i].Bytes < largest {
				t.Fatalf("evicted %d of %v", i, charges)
			}
			m.Update(i, &charges[i], Charge{})
		})
		if total, _ := evictable(); total > 1<<20 {
			t.Fatalf("%v are left", charges)
		}
	})
}

package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// The master's host fails while sentinels are mixed, and leaves one of each kind.
func TestLongMixedSentinelsSurviveHostLoss(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, c := range []struct {
		name   string
		stages []string
		lost   int // the sentinel on the master's host
	}{
		{"one switched", []string{"VRR"}, 1},
		{"two switched", []string{"VRR", "VVR"}, 0},
		{"one given back", []string{"VRR", "VVR", "VVV", "VVR"}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			harness.Parallel(t)
			m := startMixed(t, 3)
			for _, kinds := range c.stages {
				m.switchTo(kinds)
			}
			m.loseHosts(c.lost)
		})
	}
}

// The sentinels are switched to Vedette, back, and again with the Raft stores that were left behind. At each stage,
// the largest minority of hosts fails, including the master's.
func TestLongMixedSentinelsThereAndBack(t *testing.T) {
	tier.Need(t, tier.Full)
	type stage struct {
		kinds string
		lost  []int
	}
	for name, stages := range map[string][]stage{
		"three": {{"VRR", []int{1}}, {"VRR", []int{0}}, {"VVR", []int{0}}, {"VVR", []int{2}}, {"VVV", []int{0}},
			{"RVV", []int{1}}, {"RVV", []int{0}}, {"RRV", []int{0}}, {"RRR", nil},
			{"VRR", []int{1}}, {"VVR", []int{2}}, {"VVV", []int{2}}},
		"five": {{"VRRRR", nil}, {"VVRRR", []int{2, 3}}, {"VVVRR", []int{0, 1}}, {"VVVRR", []int{0, 3}}, {"VVVRR", []int{3, 4}},
			{"VVVVR", []int{0, 1}}, {"VVVVV", nil}, {"RVVVV", []int{1, 2}}, {"RRVVV", []int{0, 1}}, {"RRVVV", []int{0, 2}},
			{"RRRVV", []int{0, 1}}, {"RRRRV", []int{0, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			m := startMixed(t, len(stages[0].kinds))
			for _, s := range stages {
				m.switchTo(s.kinds)
				if s.lost != nil {
					m.loseHosts(s.lost...)
				}
			}
		})
	}
}

// mixedSet is three Redis servers whose sentinels can be swapped in place, keeping address and sentinel.conf.
type mixedSet struct {
	*harness.Set
	redis  string
	losses int
}

func startMixed(t *testing.T, sentinels int) *mixedSet {
	redis := harness.Need(t, "redis-server")
	s := harness.StartSet(t, harness.Plain, harness.Servers(redis, redis, redis), harness.Sentinels(redis, sentinels),
		harness.NoSyncDelay, harness.Timeouts(harness.DownAfter, 8*time.Second))
	return &mixedSet{Set: s, redis: redis}
}

// switchTo swaps the sentinels that differ from kinds, which has V for Vedette and R for Redis Sentinel.
func (m *mixedSet) switchTo(kinds string) {
	m.T.Helper()
	m.T.Logf("sentinels: %s", kinds)
	for i, p := range m.Sentinels {
		program := m.redis
		if kinds[i] == 'V' {
			program = harness.Vedette
		}
		if p.Program != program {
			p.Name = fmt.Sprintf("sentinel %d (%c)", i, kinds[i])
			p.Replace(program)
			m.awaitSentinels()
		}
	}
}

// awaitSentinels waits until each sentinel reaches all others, and the Vedette sentinels know their kinds.
func (m *mixedSet) awaitSentinels() {
	m.T.Helper()
	vedettes := slices.DeleteFunc(slices.Clone(m.Sentinels), func(p *harness.Process) bool { return p.Program == m.redis })
	harness.Within(m.T, 2*harness.WaitTimeout, func() error {
		for _, p := range m.Sentinels {
			if err := harness.CheckInstancesHealthy(p, "SENTINELS"); err != nil {
				return fmt.Errorf("%s: %w", p.Name, err)
			}
		}
		for _, p := range vedettes {
			status, err := harness.QueryMap(p, "SENTINEL", "RAFT-STATUS")
			if err != nil || status["foreign-sentinels"] != fmt.Sprint(len(m.Sentinels)-len(vedettes)) {
				return fmt.Errorf("%s: %v, %v", p.Name, status, err)
			}
			if 2*len(vedettes) <= len(m.Sentinels) {
				continue
			}
			if err := harness.CheckBootstrapped(p, len(vedettes)); err != nil {
				return fmt.Errorf("%s: %w", p.Name, err)
			}
		}
		_, err := m.AgreedMaster()
		return err
	})
}

// loseHosts kills the master and the given sentinels, expects exactly one failover, and restarts them.
func (m *mixedSet) loseHosts(sentinels ...int) {
	t := m.T
	t.Helper()
	old, err := m.AgreedMaster()
	harness.Must(t, err)
	m.losses++
	before, after := fmt.Sprint("before", m.losses), fmt.Sprint("after", m.losses)
	m.WriteKeys(old, before)
	lost := []*harness.Process{old}
	for _, i := range sentinels {
		lost = append(lost, m.Sentinels[i])
	}
	proxy, hasProxy := m.proxyOfSurvivor(lost)
	began := time.Now()
	for _, p := range lost {
		p.Kill()
	}
	master := m.awaitNewMaster(old)
	t.Logf("without the master and the sentinels %v: failover after %v", sentinels, time.Since(began).Round(time.Millisecond))
	m.CheckKeys(master, before)
	harness.MustOK(t, master.Addr(), "SET", after, "kept")
	if hasProxy {
		harness.Eventually(t, func() error { return checkReaches(proxy.Process, master) })
		proxy.Stop()
	}

	for _, p := range lost {
		p.Restart()
	}
	harness.Within(t, 2*harness.WaitTimeout, func() error { return m.CheckTopology(master) })
	m.awaitSentinels()
	agreed, err := m.AgreedMaster()
	harness.Must(t, err)
	harness.Equal(t, agreed.Addr(), master.Addr())
	reply, err := harness.Query(master, "GET", after)
	harness.Must(t, err)
	harness.Equal(t, reply.Text, "kept")
}

// awaitNewMaster allows for split votes, after which Redis Sentinels wait twice failover-timeout.
func (m *mixedSet) awaitNewMaster(old *harness.Process) (master *harness.Process) {
	m.T.Helper()
	harness.Within(m.T, 2*harness.WaitTimeout, func() (err error) {
		master, err = m.AgreedMaster()
		if err == nil && master == old {
			return fmt.Errorf("the master is still %s", old.Name)
		}
		return err
	})
	return m.AwaitMaster(old)
}

// proxyOfSurvivor starts a proxy whose configuration names only a Vedette sentinel that is not lost.
func (m *mixedSet) proxyOfSurvivor(lost []*harness.Process) (harness.Proxy, bool) {
	i := slices.IndexFunc(m.Sentinels, func(p *harness.Process) bool { return p.Program != m.redis && !slices.Contains(lost, p) })
	if i < 0 {
		return harness.Proxy{}, false
	}
	alone := *m.Set
	alone.Sentinels = m.Sentinels[i : i+1]
	return alone.AddProxy(), true
}

func checkReaches(proxy, master *harness.Process) error {
	reply, err := harness.Query(proxy, "CONFIG", "GET", "port")
	if got := strings.Join(reply.Strings(), " "); err != nil || got != fmt.Sprint("port ", master.Port) {
		return fmt.Errorf("through the proxy: %q, %v", got, err)
	}
	return nil
}

package sentinel

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// Within a minute after random overlapping faults are healed, there is one master, the other nodes
// replicate from it, and all sentinels agree on it and on the failover history. No epoch ever has two
// masters.
func TestRandomFaultsHeal(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withEnv(t, func(w *testEnv) {
				f := &faultInjector{w: w, r: rand.New(rand.NewPCG(seed, 1))}
				masterByEpoch := map[string]string{} // config-epoch to address
				for range 8 {
					f.inject(t)
					for end := time.Now().Add(time.Duration(f.r.IntN(6000)) * time.Millisecond); time.Now().Before(end); {
						time.Sleep(50 * time.Millisecond)
						w.checkEpochs(masterByEpoch)
					}
				}
				f.heal(t)
				t.Log("faults:", strings.Join(f.done, ", "))
				w.await(time.Minute, "peace", func() bool { w.checkEpochs(masterByEpoch); return w.converged() })
			})
		})
	}
}

// checkEpochs records the master each sentinel reports, and fails the test if one epoch has two
// addresses.
func (w *testEnv) checkEpochs(masterByEpoch map[string]string) {
	for _, x := range w.sentinels {
		if x.s == nil {
			continue
		}
		m := x.master()
		epoch, addr := m["config-epoch"], m["ip"]
		if known, ok := masterByEpoch[epoch]; ok && known != addr {
			w.t.Errorf("s%d: epoch %s has %s, had %s", x.n, epoch, addr, known)
		}
		masterByEpoch[epoch] = addr
	}
}

// converged reports whether there is exactly one master, all other nodes replicate from it, and all
// sentinels agree.
func (w *testEnv) converged() bool {
	masters := w.set.masters()
	if len(masters) != 1 || !w.agree("") || w.sentinels[0].master()["ip"] != masters[0] {
		return false
	}
	for i, n := range w.set.nodes {
		if n.ip != masters[0] && w.set.masterOf(i) != masters[0] {
			return false
		}
	}
	for _, x := range w.sentinels {
		if !x.s.quorum.Status().Formed || x.history() != w.sentinels[0].history() {
			return false
		}
		if m := x.master(); m["flags"] != "master" || m["failover-state"] != "" && m["failover-state"] != "none" {
			return false
		}
	}
	return true
}

// history returns the sentinel's failover history as JSON.
func (x *testSentinel) history() (text string) {
	_ = x.s.do(context.Background(), func(lp *loop) {
		b, err := json.Marshal(lp.m.Agreed().History)
		if err != nil {
			x.w.t.Error(err)
		}
		text = string(b)
	})
	return text
}

// faultInjector injects and heals random faults.
type faultInjector struct {
	w    *testEnv
	r    *rand.Rand
	done []string
}

// inject performs one random fault or repair.
func (f *faultInjector) inject(t *testing.T) {
	w := f.w
	node, sen := w.set.nodes[f.r.IntN(3)], w.sentinels[f.r.IntN(3)]
	other := w.sentinels[f.r.IntN(3)]
	what := ""
	switch f.r.IntN(9) {
	case 0, 1:
		what = "kill " + node.ip
		node.kill()
	case 2:
		what = "start " + node.ip
		f.revive(t, node)
	case 3:
		what = "freeze " + node.ip
		node.host.Freeze()
	case 4:
		what = fmt.Sprintf("kill s%d", sen.n)
		sen.kill()
	case 5:
		what = fmt.Sprintf("start s%d", sen.n)
		if sen.s == nil {
			sen.start()
		}
	case 6:
		what = fmt.Sprintf("cut s%d from %s", sen.n, node.ip)
		w.net.Cut(sen.host.IP(), node.ip)
	case 7:
		what = fmt.Sprintf("cut s%d to s%d", sen.n, other.n)
		w.net.CutOneWay(sen.host.IP(), other.host.IP())
	case 8:
		what = "heal the network"
		w.net.HealAll()
		node.host.Thaw()
	}
	f.done = append(f.done, what)
}

func (f *faultInjector) revive(t *testing.T, n *fakeNode) {
	n.host.Thaw()
	if !n.alive {
		n.start(t)
	}
}

// heal restores the network and restarts all stopped processes.
func (f *faultInjector) heal(t *testing.T) {
	f.w.net.HealAll()
	for _, n := range f.w.set.nodes {
		f.revive(t, n)
	}
	for _, x := range f.w.sentinels {
		if x.s == nil {
			x.start()
		}
	}
	f.done = append(f.done, "heal")
}

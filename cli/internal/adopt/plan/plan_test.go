package plan

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/cli/internal/systemd"
)

const redisSentinel, redisServer = "redis-sentinel.service", "redis-server.service"

func unit(text string) systemd.Unit {
	u, err := systemd.ParseUnit([]byte(text))
	if err != nil {
		panic(err)
	}
	return u
}

// machine models one host with a sentinel and a server.
type machine struct {
	files            map[string]string
	enabled, running map[string]bool
	record           *Record
	title            string
	fileParks        bool // redis.conf was rewritten while the server was parked
}

type world []*machine

func newWorld(size int) (w world) {
	for range size {
		w = append(w, &machine{files: map[string]string{}, title: "{title}",
			enabled: map[string]bool{redisSentinel: true}, running: map[string]bool{redisSentinel: true}})
	}
	return w
}

func (m *machine) has(path string) bool {
	_, ok := m.files[path]
	return ok
}

// canStart evaluates a unit's condition.
func (m *machine) canStart(name string) bool {
	if name == SentinelUnit {
		return m.has(UnitPath) && (m.has(SwitchPath) || !strings.Contains(m.files[UnitPath], "ConditionPathExists="+SwitchPath))
	}
	return !m.has(SwitchPath) || !strings.Contains(m.files[DropInPath(name)], "ConditionPathExists=!"+SwitchPath)
}

func (m *machine) afterBoot() map[string]bool {
	return map[string]bool{redisSentinel: m.enabled[redisSentinel] && m.canStart(redisSentinel), SentinelUnit: m.enabled[SentinelUnit] && m.canStart(SentinelUnit)}
}

func (m *machine) parks() bool { return m.has(DropInPath(redisServer)) || m.fileParks }

func (m *machine) host() *Host {
	pid := 0
	if m.running[redisSentinel] {
		pid = 1
	}
	return &Host{Record: m.record, Switched: m.has(SwitchPath), Running: m.running[SentinelUnit], Binary: "/usr/bin/vedette", Services: []Service{
		{Name: redisSentinel, PID: pid, Enabled: m.enabled[redisSentinel],
			Args: []string{"/usr/bin/redis-sentinel", "/etc/redis/sentinel.conf"}},
		{Name: redisServer, PID: 2, Args: []string{"/usr/bin/redis-server", "/etc/redis/redis.conf"}, DropIn: m.files[DropInPath(redisServer)],
			Unit: unit("[Service]\nExecStart=/usr/bin/redis-server /etc/redis/redis.conf\n")},
	}}
}

func (w world) view(from int) *View {
	v, peers := &View{}, map[string]bool{}
	for i, m := range w {
		id := fmt.Sprint("id", i)
		s := Sentinel{Addr: fmt.Sprintf("10.0.0.%d:26379", i+1), ID: id, Local: i == from, Err: errors.New("connection refused")}
		peers[id] = m.running[redisSentinel] || m.running[SentinelUnit]
		if peers[id] {
			s.Err, s.Vedette, s.Voter = nil, m.running[SentinelUnit], true
			s.Sets = map[string]Set{"m": {Master: "10.0.0.1:6379", Quorum: 2, Peers: peers}}
		}
		server := Server{Addr: fmt.Sprintf("10.0.0.%d:6379", i+1), Set: "m", Major: 7, Title: m.title}
		if i == from {
			server.Unit = redisServer
		}
		v.Sentinels = append(v.Sentinels, s)
		v.Servers = append(v.Servers, server)
	}
	return v
}

// execute applies a step to a host, and returns the error of a check.
func (w world) execute(at int, p *Plan, s Step) error {
	m := w[at]
	switch s.Op {
	case Write:
		m.files[s.Path] = s.Data
	case Remove:
		delete(m.files, s.Path)
		if s.Path == RecordPath {
			m.record = nil
		} else if strings.Contains(s.Path, ".wants/") {
			m.enabled[SentinelUnit] = false
		}
	case SaveRecord:
		m.record = p.Record
	case Systemctl:
		name := s.Args[len(s.Args)-1]
		switch s.Args[0] {
		case "enable", "disable":
			m.enabled[name] = s.Args[0] == "enable"
		case "start", "stop":
			m.running[name] = s.Args[0] == "start" && m.canStart(name)
		}
	case SetTitle:
		m.title = s.Data
	case SaveRole:
		m.fileParks = false
	case CheckSwitched:
		return w.view(at).AllSwitched()
	case CheckUnprotected:
		return w.view(at).Unprotected()
	case CheckUnmarked:
		if m.has(SwitchPath) {
			return w.view(at).Unprotected()
		}
	}
	return nil
}

func (w world) checkInvariants() error {
	parked := slices.ContainsFunc(w, (*machine).parks)
	for i, m := range w {
		switch boot := m.afterBoot(); {
		case boot[redisSentinel] == boot[SentinelUnit]:
			return fmt.Errorf("a reboot of host %d starts %v", i, boot)
		case m.running[redisSentinel] && m.running[SentinelUnit]:
			return fmt.Errorf("host %d runs both sentinels", i)
		case m.parks() && !strings.Contains(m.title, TitleMark):
			return fmt.Errorf("the server of host %d would start parked, without the mark", i)
		case parked && (m.running[redisSentinel] || boot[redisSentinel]):
			return fmt.Errorf("host %d has a Redis Sentinel, and a server would start parked", i)
		}
	}
	return nil
}

// run runs a command. Before each step, fault may fail it, or end the command with errKilled.
func (w world) run(t *testing.T, at int, install bool, only string, fault func() error) {
	t.Helper()
	makePlan := w[at].host().Uninstall
	if install {
		makePlan = w[at].host().Install
	}
	p, err := makePlan(w.view(at), Request{Only: only})
	if err != nil {
		return
	}
	steps := func(list []Step) error {
		for _, s := range list {
			err := fault()
			if err == nil {
				err = w.execute(at, p, s)
			}
			if broken := w.checkInvariants(); broken != nil {
				t.Fatalf("after %+v: %v", s, broken)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	for _, stage := range p.Stages {
		if err := steps(stage.Steps); err != nil {
			if !errors.Is(err, errKilled) {
				_ = steps(stage.Undo)
			}
			return
		}
	}
}

var errKilled = errors.New("killed")

func noFault() error { return nil }

// everywhere repeats a command on each host until the deployment has had time to converge.
func (w world) everywhere(t *testing.T, install bool, only string) {
	for range 4 {
		for at := range w {
			w.run(t, at, install, only, noFault)
		}
	}
}

// Random commands fail or are killed at random steps, and hosts reboot. The invariants hold throughout, and repeating
// the manual's commands then protects every host, or restores it.
func TestInterruptedPlans(t *testing.T) {
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 0))
		w := newWorld(3 + 2*r.IntN(2))
		if seed%2 == 0 {
			w.everywhere(t, true, "")
		}
		for range 40 {
			at := r.IntN(len(w))
			w[at].fileParks = w[at].fileParks || (w[at].has(DropInPath(redisServer)) && r.IntN(3) == 0)
			w.run(t, at, r.IntN(2) == 0, []string{"", OnlyServer, OnlySentinel}[r.IntN(3)], func() error {
				return append([]error{errKilled, errors.New("failed")}, make([]error, 20)...)[r.IntN(22)]
			})
			if r.IntN(3) == 0 {
				w[at].running = w[at].afterBoot()
			}
		}
		if seed%4 < 2 {
			w.everywhere(t, true, "")
			if slices.ContainsFunc(w, func(m *machine) bool { return !m.running[SentinelUnit] || !m.parks() }) {
				t.Fatalf("seed %d: not every host is protected", seed)
			}
		}
		w.everywhere(t, false, OnlyServer)
		w.everywhere(t, false, "")
		for i, m := range w {
			if !m.running[redisSentinel] || m.record != nil || m.title != "{title}" || len(m.files) > 0 {
				t.Fatalf("seed %d: host %d runs %v, and has the title %q and %v", seed, i, m.running, m.title, slices.Collect(maps.Keys(m.files)))
			}
		}
	}
}

// One host goes back while another protects its server, at every point of the other's plan.
func TestConcurrentCommands(t *testing.T) {
	for _, outerInstalls := range []bool{true, false} {
		for point := range 12 {
			w := newWorld(3)
			w.everywhere(t, true, OnlySentinel)
			step := 0
			w.run(t, 0, outerInstalls, "", func() error {
				if step++; step == point+1 {
					w.run(t, 1, !outerInstalls, "", noFault)
				}
				return nil
			})
		}
	}
}

func TestRefusals(t *testing.T) {
	set := func(v *View, change func(*Set)) {
		s := v.Sentinels[1].Sets["m"]
		change(&s)
		v.Sentinels[1].Sets["m"] = s
	}
	const replace, protect, giveBack = 0, 1, 2
	for _, c := range []struct {
		command int
		change  func(*Host, *View)
		want    string
	}{
		{replace, func(_ *Host, v *View) { v.Sentinels[2].Err = errors.New("timeout") }, "10.0.0.3:26379 does not reply"},
		{replace, func(_ *Host, v *View) { set(v, func(s *Set) { s.FailingOver = true }) }, "a failover of m is running"},
		{replace, func(_ *Host, v *View) { set(v, func(s *Set) { s.Down = true }) }, "does not reach the master"},
		{replace, func(_ *Host, v *View) { set(v, func(s *Set) { s.Epoch++ }) }, "disagree"},
		{replace, func(_ *Host, v *View) { set(v, func(s *Set) { s.Peers = nil }) }, "does not reach the sentinel"},
		{replace, func(_ *Host, v *View) { v.Sentinels[1].Sets["other"] = Set{} }, "the same masters"},
		{replace, func(h *Host, _ *View) { h.Obstacle = errors.New("bad directive") }, "bad directive"},
		{replace, func(h *Host, _ *View) { h.Services = append(h.Services, h.Services[0]) }, "--unit"},
		{protect, func(_ *Host, v *View) { v.Sentinels[1].Voter = false }, "not a voter"},
		{protect, func(_ *Host, v *View) { v.Servers[0].Major = 6 }, "Redis 7.0"},
		{protect, func(_ *Host, v *View) { v.Servers[0].Cluster = true }, "cluster mode"},
		{protect, func(_ *Host, v *View) { v.Servers[0].LacksMasterAuth = true }, "masterauth"},
		{giveBack, func(_ *Host, v *View) { set(v, func(s *Set) { s.NoLoss = true }) }, "no-loss mode"},
		{giveBack, func(_ *Host, v *View) { v.Servers[2].Err = errors.New("timeout") }, "cannot tell whether 10.0.0.3:6379"},
		{giveBack, func(_ *Host, v *View) { v.Servers[2].Parked = true }, "is parked"},
		{giveBack, func(_ *Host, v *View) { v.Servers = nil }, "no data server"},
		{giveBack, func(_ *Host, v *View) { v.Sentinels[2].Secret = true }, "cluster secret"},
		{giveBack, func(_ *Host, v *View) { v.Sentinels[2].Err = errors.New("timeout") }, "does not reply"},
		{giveBack, func(h *Host, _ *View) {
			h.Services[1].Unit = unit("[Service]\nExecStart=/usr/bin/redis-server --replicaof 127.0.0.1 0\n")
		}, "parks it"},
	} {
		w := newWorld(3)
		if c.command != replace {
			w.everywhere(t, true, OnlySentinel)
		}
		h, v := w[0].host(), w.view(0)
		makePlan := h.Install
		if c.command == giveBack {
			makePlan = h.Uninstall
		}
		if p, err := makePlan(v, Request{}); err != nil || len(p.Stages) == 0 {
			t.Fatalf("without the fault %q: %v", c.want, err)
		}
		c.change(h, v)
		if _, err := makePlan(v, Request{}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestHandover(t *testing.T) {
	up := []Replica{{Addr: "b", Promotable: true}, {Addr: "c", Promotable: true}}
	oneDown := []Replica{{Addr: "b", Promotable: true}, {Addr: "c", Down: true}}
	for _, c := range []struct {
		name, addr string
		set        Set
		want       Move
		warns      bool
	}{
		{"master", "a", Set{Replicas: up}, FailOver, false},
		{"master without a candidate", "a", Set{Replicas: []Replica{{Addr: "b"}, {Addr: "c", Down: true, Promotable: true}}}, Stop, true},
		{"master that has exited", "a", Set{Replicas: up, Down: true}, Stop, false},
		{"replica", "b", Set{Replicas: up}, Stop, false},
		{"master while failovers are paused", "a", Set{Replicas: up, Paused: true}, Stop, true},
		{"replica that may be the target", "b", Set{Replicas: up, FailingOver: true}, Wait, true},
		{"unknown server", "x", Set{Replicas: up}, Stop, true},
		{"one of two voters", "b", Set{Replicas: up, NoLoss: true, Voters: []string{"a", "b"}}, Wait, true},
		{"two other voters", "b", Set{Replicas: up, NoLoss: true, Voters: []string{"a", "c"}}, Stop, false},
		{"no third server", "b", Set{Replicas: oneDown, NoLoss: true, Voters: []string{"a", "b"}}, Stop, true},
	} {
		c.set.Master = "a"
		if move, err := c.set.Handover(c.addr); move != c.want || (err != nil) != c.warns {
			t.Errorf("%s: got %v, %v", c.name, move, err)
		}
	}
}

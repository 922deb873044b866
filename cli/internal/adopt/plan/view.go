package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// View is one observation of a deployment.
type View struct {
	Sentinels []Sentinel
	Servers   []Server
}

// Sentinel is what one sentinel reports.
type Sentinel struct {
	Addr, ID string
	Local    bool  // it is the one that this host replaces, or its replacement
	Err      error // why it did not reply; the fields below are then empty
	Vedette  bool
	Sets     map[string]Set // by master name

	Voter  bool // it is a voter of a Raft cluster that has a leader
	Secret bool // it has a cluster secret
}

// Set is one sentinel's view of a replica set.
type Set struct {
	Master      string // host:port
	Epoch       uint64 // config-epoch
	Quorum      int
	Down        bool // the master is down, or the sentinel has no connection to it
	FailingOver bool
	Paused      bool // automatic failovers are paused
	Replicas    []Replica
	Peers       map[string]bool // by ID, whether the sentinel reaches that other sentinel

	NoLoss bool
	Voters []string // host:port, in no-loss mode
}

// Replica is a replica as a sentinel sees it.
type Replica struct {
	Addr       string
	Down       bool
	Promotable bool // its priority is not 0
}

// Server is what one data server reports.
type Server struct {
	Addr, Set string
	Unit      string // the unit that runs it on this host, or ""
	Err       error  // why it did not reply to INFO or CONFIG GET
	Vedette   bool
	Major     int // of redis_version
	Cluster   bool
	Parked    bool
	Title     string // proc-title-template
	// LacksMasterAuth is set if it requires a password, but has none with which to replicate.
	LacksMasterAuth bool
}

// Marked reports whether the server's next start may be parked. See [TitleMark].
func (s *Server) Marked() bool { return strings.Contains(s.Title, TitleMark) }

// Local returns this host's sentinel, or nil.
func (v *View) Local() *Sentinel {
	if i := slices.IndexFunc(v.Sentinels, func(s Sentinel) bool { return s.Local }); i >= 0 {
		return &v.Sentinels[i]
	}
	return nil
}

// Sets returns each set as reported by the sentinel with its highest config epoch.
func (v *View) Sets() map[string]Set {
	sets := map[string]Set{}
	for _, s := range v.Sentinels {
		for name, set := range s.Sets {
			if old, seen := sets[name]; !seen || set.Epoch > old.Epoch {
				sets[name] = set
			}
		}
	}
	return sets
}

// RedisSentinels returns the addresses of the sentinels that replied, and are not Vedette's.
func (v *View) RedisSentinels() (addrs []string) {
	for _, s := range v.Sentinels {
		if s.Err == nil && !s.Vedette {
			addrs = append(addrs, s.Addr)
		}
	}
	return addrs
}

// Agreement returns an error unless the deployment can spare any one sentinel: all respond, reach each other
// and the same masters, and the Vedette sentinels have a Raft leader if they are enough to elect one.
func (v *View) Agreement() error { return v.agreement("") }

// OthersAgree is like Agreement, but tolerates that this host's sentinel is down.
func (v *View) OthersAgree() error {
	if local := v.Local(); local != nil && local.Err != nil && len(v.Sentinels) > 1 {
		return v.agreement(local.ID)
	}
	return v.Agreement()
}

// agreement disregards the sentinel with the ID absent, if there is one.
func (v *View) agreement(absent string) error {
	var all []Sentinel
	for _, s := range v.Sentinels {
		switch {
		case absent != "" && s.ID == absent:
		case s.Err != nil && s.Local:
			return fmt.Errorf("this host's sentinel %s does not reply: %w", s.Addr, s.Err)
		case s.Err != nil:
			return fmt.Errorf("the sentinel %s does not reply: %w. If it is permanently gone, send SENTINEL RESET to the others, one at a time", s.Addr, s.Err)
		case len(s.Sets) == 0:
			return fmt.Errorf("the sentinel %s monitors no master", s.Addr)
		default:
			all = append(all, s)
		}
	}
	if len(all) == 0 {
		return errors.New("no sentinel is known")
	}
	for _, s := range all {
		if err := cmp.Or(s.agreesWith(&all[0]), s.reaches(all)); err != nil {
			return err
		}
	}
	return v.raftIsReady(all)
}

func (s *Sentinel) names() []string { return slices.Sorted(maps.Keys(s.Sets)) }

func (s *Sentinel) agreesWith(other *Sentinel) error {
	if !slices.Equal(s.names(), other.names()) {
		return fmt.Errorf("the sentinel %s monitors %s, but %s monitors %s; Vedette sentinels all monitor the same masters",
			s.Addr, strings.Join(s.names(), ", "), other.Addr, strings.Join(other.names(), ", "))
	}
	for _, name := range s.names() {
		switch set, theirs := s.Sets[name], other.Sets[name]; {
		case set.FailingOver:
			return fmt.Errorf("a failover of %s is running", name)
		case set.Down:
			return fmt.Errorf("the sentinel %s does not reach the master %s", s.Addr, set.Master)
		case set.Master != theirs.Master || set.Epoch != theirs.Epoch:
			return fmt.Errorf("the sentinels disagree about %s: %s names %s in epoch %d, and %s names %s in epoch %d",
				name, s.Addr, set.Master, set.Epoch, other.Addr, theirs.Master, theirs.Epoch)
		}
	}
	return nil
}

func (s *Sentinel) reaches(all []Sentinel) error {
	for _, name := range s.names() {
		for _, peer := range all {
			if peer.ID != s.ID && !s.Sets[name].Peers[peer.ID] {
				return fmt.Errorf("the sentinel %s does not reach the sentinel %s", s.Addr, peer.Addr)
			}
		}
	}
	return nil
}

func (v *View) raftIsReady(all []Sentinel) error {
	needed := len(v.Sentinels)/2 + 1
	for _, set := range all[0].Sets {
		needed = max(needed, set.Quorum)
	}
	ours := slices.DeleteFunc(slices.Clone(all), func(s Sentinel) bool { return !s.Vedette })
	for _, s := range ours {
		if !s.Voter && len(ours) >= needed {
			return fmt.Errorf("the sentinel %s is not a voter under a Raft leader; see vedette why", s.Addr)
		}
	}
	return nil
}

// AllSwitched returns an error unless every sentinel is known to be Vedette's.
func (v *View) AllSwitched() error {
	if addrs := v.RedisSentinels(); len(addrs) > 0 {
		return fmt.Errorf("a Redis Sentinel runs at %s, and would never give a parked server its role", strings.Join(addrs, " and "))
	}
	return v.Agreement()
}

// Asynchronous returns an error if a set is in no-loss mode.
func (v *View) Asynchronous() error {
	for _, s := range v.Sentinels {
		for _, name := range s.names() {
			if s.Sets[name].NoLoss {
				return fmt.Errorf("%s is in no-loss mode. End that first: vedette cli -p %s sentinel set %[1]s no-loss no", name, port(s.Addr))
			}
		}
	}
	return nil
}

// Unprotected returns an error unless a Redis Sentinel may return. That takes a reply from every data server.
func (v *View) Unprotected() error {
	if err := v.Asynchronous(); err != nil {
		return err
	}
	if len(v.Servers) == 0 {
		return errors.New("no data server is known")
	}
	var marked []string
	for _, s := range v.Servers {
		switch {
		case s.Err != nil:
			return fmt.Errorf("cannot tell whether %s would start parked: %w. If it is permanently gone, send SENTINEL RESET %s", s.Addr, s.Err, s.Set)
		case s.Marked():
			marked = append(marked, s.Addr)
		case s.Parked:
			return fmt.Errorf("the server %s is parked", s.Addr)
		}
	}
	if len(marked) > 0 {
		return fmt.Errorf("Redis Sentinel cannot return while a server would start parked: %s. First run this on each such host: vedette uninstall --only server",
			strings.Join(marked, ", "))
	}
	return nil
}

func port(addr string) string { return addr[strings.LastIndex(addr, ":")+1:] }

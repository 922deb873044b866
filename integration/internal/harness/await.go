package harness

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// AgreedMaster returns the master that all running sentinels report, or an error if they disagree.
func (s *Set) AgreedMaster() (*Process, error) {
	var master *Process
	for _, p := range s.Sentinels {
		if p.HasExited() {
			continue
		}
		r, err := Query(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", MasterName)
		if err != nil {
			return nil, err
		}
		named := s.NodeAt(r.Strings())
		if named == nil || master != nil && named != master {
			return nil, fmt.Errorf("%s reports master %q", p.Name, r.Strings())
		}
		master = named
	}
	return master, nil
}

// NodeAt returns the data server at addr, a host and port pair, or nil.
func (s *Set) NodeAt(addr []string) *Process {
	for _, p := range s.Servers {
		if len(addr) == 2 && addr[0] == p.ip() && addr[1] == strconv.Itoa(p.announcedPort()) {
			return p
		}
	}
	return nil
}

// AwaitMaster waits until all running sentinels report a master other than old and the running replicas
// are connected to it. It returns the new master.
func (s *Set) AwaitMaster(old *Process) (master *Process) {
	s.T.Helper()
	Eventually(s.T, func() (err error) {
		if master, err = s.AgreedMaster(); err != nil {
			return err
		}
		if master == old {
			return fmt.Errorf("the master is still %s", old.Name)
		}
		return s.CheckTopology(master)
	})
	return master
}

// CheckTopology returns nil if master has the master role and all other running data servers are its
// connected replicas.
func (s *Set) CheckTopology(master *Process) error {
	for _, p := range s.Servers {
		if p.HasExited() {
			continue
		}
		r, err := Query(p, "ROLE")
		if err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
		got, want := strings.Join(r.Strings(), " "), fmt.Sprintf("slave %s %d connected ", master.ip(), master.announcedPort())
		if p == master {
			want = "master "
		}
		if !strings.HasPrefix(got, want) {
			return fmt.Errorf("%s has the role %q", p.Name, got)
		}
	}
	return nil
}

// AwaitNoLossState waits until every sentinel reports that no-loss-state.
func (s *Set) AwaitNoLossState(want string) {
	s.T.Helper()
	for _, p := range s.Sentinels {
		Eventually(s.T, func() error {
			if m, err := QueryMap(p, "SENTINEL", "MASTER", MasterName); err != nil || m["no-loss-state"] != want {
				return fmt.Errorf("%s: no-loss-state %q (%v)", p.Name, m["no-loss-state"], err)
			}
			return nil
		})
	}
}

// AwaitWhy waits until the reply to SENTINEL WHY contains want.
func (s *Set) AwaitWhy(want string) {
	s.T.Helper()
	Eventually(s.T, func() error {
		r, err := Query(s.Sentinels[0], "SENTINEL", "WHY", MasterName)
		if text := strings.Join(r.Strings(), "\n"); err == nil && !strings.Contains(text, want) {
			err = fmt.Errorf("WHY: %s", text)
		}
		return err
	})
}

// RaftLeader waits for a Raft leader among the sentinels and returns it.
func (s *Set) RaftLeader() (leader *Process) {
	s.T.Helper()
	Eventually(s.T, func() error {
		for _, p := range s.Sentinels {
			if CheckRaftInfo(p, "raft_leading:1\r\n") == nil {
				leader = p
				return nil
			}
		}
		return fmt.Errorf("no Raft leader")
	})
	return leader
}

// CheckBootstrapped returns nil if p belongs to a Raft cluster with the given number of voters.
func CheckBootstrapped(p *Process, voters int) error {
	r, err := Query(p, "INFO", "raft")
	if err != nil {
		return err
	}
	if want := fmt.Sprintf("raft_voters:%d\r\n", voters); !strings.Contains(r.Text, want) || !strings.Contains(r.Text, "raft_formed:1\r\n") {
		return fmt.Errorf("INFO raft says %q", r.Text)
	}
	return nil
}

// CheckInstancesHealthy returns nil if the instances in SENTINEL REPLICAS or SENTINEL SENTINELS have no
// flag besides their role, and every replica's master link is up.
func CheckInstancesHealthy(p *Process, list string) error {
	r, err := Query(p, "SENTINEL", list, MasterName)
	if err != nil {
		return err
	}
	for _, e := range r.Elems {
		m := Pairs(e)
		if f := m["flags"]; f != "slave" && f != "sentinel" {
			return fmt.Errorf("%s is %s", m["name"], f)
		}
		if m["flags"] == "slave" && m["master-link-status"] != "ok" {
			return fmt.Errorf("%s has no link to its master", m["name"])
		}
	}
	return nil
}

// CheckRaftInfo returns nil if p's INFO raft contains every string in want.
func CheckRaftInfo(p *Process, want ...string) error {
	r, err := Query(p, "INFO", "raft")
	if err != nil {
		return err
	}
	for _, w := range want {
		if !strings.Contains(r.Text, w) {
			return fmt.Errorf("%s: INFO raft lacks %q: %q", p.Name, w, r.Text)
		}
	}
	return nil
}

// CheckConfContains returns nil if the presence of text in p's sentinel.conf equals want.
func CheckConfContains(p *Process, text string, want bool) error {
	b, err := os.ReadFile(p.ConfFile)
	if err == nil && strings.Contains(string(b), text) != want {
		err = fmt.Errorf("%s: %q in sentinel.conf: %v", p.Name, text, !want)
	}
	return err
}

package sentinel

import (
	"cmp"
	"context"
	"slices"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// prepared is the result of the part of a start that changes nothing.
type prepared struct {
	opts  Options // with defaults
	table *table
	users *acl.Users
}

// prepare has every step that can fail without side effects, so that [New] and [CheckStart] agree.
func prepare(o Options) (p prepared, err error) {
	p = prepared{opts: withDefaults(o), table: portCommands()}
	for _, d := range o.Config.Renamed {
		if err := p.table.Rename(d.Args[0], d.Args[1]); err != nil {
			return p, d.Errorf("%w", err)
		}
	}
	p.users, err = newUsers(&p.opts.Config)
	return p, err
}

// CheckStart returns an error if a sentinel would not start with config. It runs the preparation of [New], and
// probes the addresses and the Raft store. It changes no file and accepts no connection, so that sentinel may
// be running. It does not detect ports in use.
func CheckStart(config Config) error {
	p, err := prepare(Options{Config: config})
	if err != nil {
		return err
	}
	c := &p.opts.Config
	hasStore, err := raftstore.Probe(c.Dir, c.StorePort())
	if !hasStore && len(c.MissingScripts) > 0 {
		return c.MissingScripts[0].Err // only an existing store can excuse it; see checkMissingScripts
	}
	return cmp.Or(listenConfig(c).Check(), err)
}

// checkNextStart compares the configuration of the next start with that in effect. [CheckStart] does the checks
// that need no running sentinel.
func (s *Sentinel) checkNextStart(ctx context.Context, c *Config) error {
	now, next := s.settings(), withDefaults(Options{Config: *c}).Config
	for _, m := range next.MissingScripts {
		// Only a line that an operator has added is fatal; see checkMissingScripts.
		if !now.AllowScriptsReconfig && !slices.ContainsFunc(quorum.DirectivesOf(now.Initial), func(d []string) bool { return slices.Equal(d, m.Directive) }) {
			return m.Err
		}
	}
	return frontend.CheckNewPorts(ctx, next.Bind, portsOf(&next), portsOf(&now))
}

func portsOf(c *Config) []int {
	ports := []int{c.Port, c.TLSPort, c.HTTPPort}
	for _, port := range c.ProxyPorts {
		ports = append(ports, port)
	}
	return ports
}

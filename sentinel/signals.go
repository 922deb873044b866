package sentinel

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/internal/healthcheck"
)

// This file collects what processes report about their own faults: the signals of this sentinel, its peers,
// the proxies and the backup, and the exits on this host. Data servers report theirs in INFO.

const (
	httpPortSignal = "http-port"

	exitPollInterval = time.Second
	// maxExitReads bounds the work of a poll while many servers are down.
	maxExitReads = 64
	// maxProxyReports bounds the reports of proxies, which tend to have the same faults. Local proxies are
	// counted separately, because only the others affect the health.
	maxProxyReports = 16
	// backupReportTTL outlasts a few of the reports of vedette backup run.
	backupReportTTL = 30 * time.Second

	// The configuration files of the reference deployment. A process that cannot read its own does not know
	// its port.
	usualServerConf   = "/var/lib/vedette/server.conf"
	usualSentinelConf = "/var/lib/vedette-sentinel/sentinel.conf"
)

// example describes c as the client of a signal.
func (c *session) example() info.Example {
	e := info.Example{Client: c.remote(), ClientName: cmp.Or(c.attrs.Name, c.attrs.LibName)}
	if !c.needsAuth() {
		e.User = c.user.Name()
	}
	return e
}

// noteError records the error reply to a command. cmd is nil if it is unknown.
func (c *session) noteError(cmd *command, args [][]byte, executed bool, err error) {
	req := signals.Request{Example: c.example(), Name: args[0], Executed: executed}
	if cmd != nil {
		req.Command = cmd.Full
	}
	if c.refused.Load() {
		c.s.signals.Connection(c.conn, err)
	} else {
		c.s.signals.Command(req, err)
	}
}

// watchExits reads why the unresponsive processes on this host have ended, until ctx ends.
func (s *Sentinel) watchExits(ctx context.Context) {
	if s.opts.Disk != nil { // a simulation
		return
	}
	for dir := exits.Dir(); ; {
		select {
		case <-time.After(exitPollInterval):
		case <-ctx.Done():
			return
		}
		var down []unresponsiveProcess
		if s.do(ctx, func(lp *loop) { down = lp.unresponsiveProcesses() }) != nil {
			return
		}
		var found []topology.Report
		for _, p := range down {
			if e := p.readExit(ctx, dir); e != nil && e.At.After(p.lastSeen.Add(-2*exits.RefreshInterval)) {
				found = append(found, topology.Report{Role: p.role, Addr: p.addr, Exit: e})
			}
		}
		s.exits.Store(new(keepVerdicts(s.exits.Load(), found)))
	}
}

// keepVerdicts keeps the first reading of each exit. A later OOM kill of another process would change it.
func keepVerdicts(before *[]topology.Report, found []topology.Report) []topology.Report {
	for i := 0; before != nil && i < len(found); i++ {
		for _, old := range *before {
			if old.Addr == found[i].Addr && old.Exit.At.Equal(found[i].Exit.At) {
				found[i] = old
			}
		}
	}
	return found
}

type unresponsiveProcess struct {
	role, addr, usualConf string
	lastSeen              time.Time // zero if unknown
}

func (p *unresponsiveProcess) readExit(ctx context.Context, dir string) *topology.Exit {
	if p.role == topology.RoleBackup {
		return exits.ReadBackup(dir, p.addr)
	}
	ctx, cancel := context.WithTimeout(ctx, exitPollInterval)
	defer cancel()
	return exits.Read(ctx, dir, p.addr, p.usualConf)
}

func (lp *loop) unresponsiveProcesses() (list []unresponsiveProcess) {
	for node, n := range lp.links {
		switch {
		case n.responsive && !n.parsedInfo.Loading || len(list) == maxExitReads:
		case node.IsSentinel():
			list = append(list, unresponsiveProcess{role: topology.RoleSentinel, addr: lp.peers[node.Sentinel].Addr.String(), usualConf: usualSentinelConf})
		case !n.parsedInfo.Known() || n.parsedInfo.Vedette:
			list = append(list, unresponsiveProcess{topology.RoleServer, lp.m.Shown(node.Addr).String(), usualServerConf, n.infoAt})
		}
	}
	for _, r := range lp.s.backups.Silent(backupReportTTL) {
		list = append(list, unresponsiveProcess{role: topology.RoleBackup, addr: r.Location, lastSeen: r.LastReported})
	}
	for _, name := range lp.proxies.Masters() {
		for _, p := range lp.proxies.Gone(name) {
			if p.Sentinel == "" {
				list = append(list, unresponsiveProcess{role: topology.RoleProxy, addr: p.Addr, lastSeen: p.LastSeen})
			}
		}
	}
	return list[:min(len(list), maxExitReads)]
}

// ownReports returns what only this sentinel knows, for its peers. Its own report has no address.
func (s *Sentinel) ownReports() (list []topology.Report) {
	if notable := s.signals.Notable(); len(notable) > 0 {
		list = append(list, topology.Report{Role: topology.RoleSentinel, Signals: notable})
	}
	if found := s.exits.Load(); found != nil {
		list = append(list, *found...)
	}
	return list
}

// addReports sets f.Reports.
func (lp *loop) addReports(f *topology.Set, w ownFacts) {
	add := func(from string, list []topology.Report) {
		for _, r := range list {
			r.Addr = cmp.Or(r.Addr, from)
			f.Reports = append(f.Reports, r)
		}
	}
	add(w.self.Addr, lp.s.ownReports())
	set := lp.serviceOf(f.Name)
	for _, id := range slices.Sorted(maps.Keys(set.observations)) {
		if o := set.observations[id]; time.Since(o.at) <= healthcheck.ReportTTL {
			add(w.name(id), o.Reports)
		}
	}
	proxies, reported := lp.proxies.Live(f.Name), map[bool]int{}
	for _, p := range f.Proxies {
		// The signals of an embedded proxy are its sentinel's.
		if r := proxies[p.ID]; r != nil && !r.Embedded && len(r.Signals) > 0 && reported[p.Local] < maxProxyReports {
			reported[p.Local]++
			f.Reports = append(f.Reports, topology.Report{Role: topology.RoleProxy, Addr: p.Addr, Local: p.Local, Signals: info.BoundSignals(slices.Clone(r.Signals))})
		}
	}
	for i := 0; f.Backups != nil && i < len(f.Backups.Records); i++ {
		if r := &f.Backups.Records[i]; r.Signals != nil && f.At.Sub(r.LastReported) < backupReportTTL {
			f.Reports = append(f.Reports, topology.Report{Role: topology.RoleBackup, Addr: r.Location, Signals: info.BoundSignals(slices.Clone(*r.Signals))})
		}
	}
}

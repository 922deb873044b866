package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// The fleet suite measures failovers while a crowd of proxies or Sentinel clients shares the deployment's CPUs.

// crowd is what runs beside the measured application.
type crowd struct {
	benchCase
	kind  crowdKind
	count int
}

type crowdKind string

const (
	proxyProcesses  crowdKind = "processes"
	embeddedProxies crowdKind = "proxies" // all in one process; see runCrowd
	sentinelClients crowdKind = "clients" // likewise
)

func crowds() []crowd {
	return []crowd{
		{benchCase{"alone", "None"}, proxyProcesses, 0},
		{benchCase{"60", "60 proxies"}, proxyProcesses, 60},
		{benchCase{"400", "400 proxies in one process"}, embeddedProxies, 400},
		{benchCase{"1000", "1000 proxies in one process"}, embeddedProxies, 1000},
		{benchCase{"clients", "3000 Sentinel clients that connect and ask without pause"}, sentinelClients, 3000},
	}
}

func fleetFaults() []idleFault {
	return []idleFault{
		{benchCase: benchCase{"planned", "planned failover"}, inject: failOverAsPlanned},
		{benchCase: benchCase{"kill", "master killed"}, inject: killFirstServer},
		{benchCase: benchCase{"freeze", "master frozen"}, inject: freezeFirstServer},
	}
}

func fleetRuns() (runs []idleFault) {
	for _, c := range crowds() {
		for _, f := range fleetFaults() {
			f.name, f.crowd = c.name+"-"+f.name, c
			runs = append(runs, f)
		}
	}
	return runs
}

func fleetSuite() suite {
	return suite{name: "fleet", title: "Many application hosts", run: runFleet, report: reportFleet, cases: func(*options) (cases []benchCase) {
		for _, f := range fleetRuns() {
			cases = append(cases, f.benchCase)
		}
		return cases
	}}
}

func runFleet(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, f := range fleetRuns() {
			f.crowd.count = b.scaledCount(f.crowd.count)
			if err := b.record(f.name, vedetteSide, pair, func() (metrics, error) { return f.measure(ctx, b, vedetteSide) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// start starts the crowd's processes, and returns once they are ready. The caller kills them, also after an error.
func (c crowd) start(ctx context.Context, b *bench, set *loopback.Set) (started []*child.Process, err error) {
	if c.count == 0 {
		return nil, nil
	}
	copies, template := c.count, child.Process{Program: set.Proxy.Program, Args: set.Proxy.Args, Env: set.Proxy.Env, Unset: set.Proxy.Unset, Dir: set.Proxy.Dir}
	if c.kind != proxyProcesses {
		profile := set.Proxy.Args[slices.Index(set.Proxy.Args, "--profile")+1]
		copies, template.Args = 1, []string{crowdCommand, string(c.kind), strconv.Itoa(c.count), profile, "--port", ""}
		if template.Program, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	for range copies {
		p := template
		if p.Port, err = b.ports.Free(); err != nil {
			return started, err
		}
		p.Args = slices.Clone(p.Args)
		p.Args[slices.Index(p.Args, "--port")+1] = strconv.Itoa(p.Port)
		if err := p.Start(); err != nil {
			return started, err
		}
		started = append(started, &p)
		if err := p.Ready(ctx, siteTimeout); err != nil {
			return started, err
		}
	}
	return started, nil
}

// connectClients gives each proxy of the crowd an idle client, which the proxy must move to the new master.
func (c crowd) connectClients(ctx context.Context, set *loopback.Set, started []*child.Process) (idleConns, error) {
	var addrs []string
	for _, p := range started {
		addrs = append(addrs, p.Addr())
		for i := 1; c.kind == embeddedProxies && i < c.count; i++ {
			addrs = append(addrs, net.JoinHostPort(crowdIP(i).String(), strconv.Itoa(p.Port)))
		}
	}
	conns := make(idleConns, len(addrs))
	return conns, conns.connect(ctx, func(ctx context.Context, i int) (*client.Conn, error) {
		return client.Dial(ctx, "tcp", addrs[i], client.Options{Password: set.Password(), BufferBytes: idleBufferBytes})
	})
}

// beginRush starts a crowd of Sentinel clients, and returns when the fault is due.
func (c crowd) beginRush(started []*child.Process) error {
	if c.kind != sentinelClients {
		return nil
	}
	defer time.Sleep(rushTime / 8)
	return started[0].Signal(sigRush)
}

func reportFleet(t *table, j *journal, _ []benchCase) {
	t.head = []string{"longest pause, ms, beside"}
	for _, f := range fleetFaults() {
		t.head = append(t.head, f.title)
	}
	t.head = append(t.head, "errors, lost and duplicate writes")
	for _, c := range crowds() {
		cells, anomalies := []string{c.title}, 0.0
		for _, f := range fleetFaults() {
			cells = append(cells, formatRange(j.values(c.name+"-"+f.name, vedetteSide, "pause_ms"), 0))
			for _, n := range j.values(c.name+"-"+f.name, vedetteSide, "anomalies") {
				anomalies += n
			}
		}
		t.row(append(cells, fmt.Sprint(anomalies))...)
	}
	t.note("Median and range. %d default clients write through one local proxy of the reference deployment, which holds %d MB. "+
		"Each other proxy has one idle client. The Sentinel clients start half a second before the fault, and use TLS. All processes share one host's CPUs.", faultClients, fleetDataset().keys*fleetDataset().valueBytes/1e6)
}

func fleetDataset() dataset { return dataset{keys: 100_000, valueBytes: 500} }

package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/demo"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

func demoCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:            "demo",
		Usage:           "start a local deployment, inject faults, and watch it fail over",
		UsageText:       "vedette demo [option ...]",
		Description:     demoDescription,
		HideHelpCommand: true,
		OnUsageError:    badUsage,
		Flags: []cli.Flag{
			&cli.DurationFlag{Name: "down-after", DefaultText: "5s; cluster: 1s",
				Usage: "`TIME` until a master is down"},
			&cli.StringFlag{Name: "binary-data", Usage: "use `PROGRAM` for the data servers"},
			&cli.BoolFlag{Name: "cluster", DisableDefaultText: true, Usage: "show Redis Cluster resharding and failover"},
			&cli.BoolFlag{Name: "no-loss", DisableDefaultText: true, Usage: "compare a partition with and without no-loss mode"},
			&cli.BoolFlag{Name: "events", DisableDefaultText: true, Usage: "show each step of the failovers"},
			&cli.BoolFlag{Name: "keep", DisableDefaultText: true, Usage: "keep the temporary directory and log files"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print only the report, as JSON"},
			&cli.BoolFlag{Name: "no-color", DisableDefaultText: true, Usage: "disable color (or set NO_COLOR)"},
		},
		Action: func(c *cli.Context) error {
			o, err := demoOptionsOf(c, std)
			if err != nil {
				return err
			}
			run := demo.Run
			if c.Bool("cluster") {
				run = demo.RunCluster
			}
			return statusError(demoStatus(run(c.Context, o, std.Out)))
		},
	}
}

const demoDescription = `Starts the deployment that vedette init writes, on free ports of 127.0.0.1:
a master, two replicas and three sentinels in no-loss mode, and a proxy.
Three clients discover the master through the sentinels, and three plain
clients connect to the proxy. All write continuously, without retries. The
demo compares what they observe in three drills (see vedette drill):

    kill-master    Kills the master with kill -9. It later restarts, and
                   must rejoin as a replica.
    freeze-master  Suspends the new master with SIGSTOP, leaving connections
                   open. After SIGCONT, it must rejoin as a replica.
    switchover     Runs a planned failover with SENTINEL FAILOVER.

With --events, it shows these steps, in milliseconds since the fault:

    +sdown            the master stops responding to a sentinel
    +odown            the quorum agrees that the master is down
    +vote-for-leader  the sentinels choose a failover leader
    +elected-leader   this sentinel runs the failover
    +promoted-slave   the selected replica has been promoted
    +switch-master    a sentinel announces the new master to clients
    writes resumed    a client's first acknowledged write on the new master
    recovered         all nodes are healthy

Afterward, every acknowledged write is verified on the new master, and none
may be lost. With --binary-data, there is no TLS or AOF and replication is
asynchronous, so a killed or frozen master may lose each client's last write.

With --no-loss, the demo instead partitions the master and one client from
everything else, waits for the failover, heals the partition, and counts the
lost acknowledged writes. It does so twice: with asynchronous replication,
and in no-loss mode (synchronous replication), which must lose none.

With --cluster, it starts a Redis Cluster of three masters with one replica
each, and no sentinels. While a client writes to each shard, 1000 slots are
migrated, and a master is killed, restarted and promoted again. The demo then
reports each client's downtime, errors and lost writes.

The exit status is 0 if each fault caused exactly one failover, all nodes
recovered, and no write was duplicated or unexpectedly lost.

On exit, the demo stops its processes and removes its temporary directory.
After a failure, the directory and its log files are kept. To try the same
faults with your own application, run vedette dev.

    vedette demo
    vedette demo --events
    vedette demo --cluster
    vedette demo --no-loss
    vedette demo --down-after 300ms
    vedette demo --binary-data redis-server    # asynchronous Redis servers
    vedette demo --json > demo.json            # save a drill report
    vedette drill report demo.json --output demo.html`

// minDownAfter is the lowest --down-after allowed. Below it, ordinary scheduling delays look like a
// master failure.
const minDownAfter = 100 * time.Millisecond

func demoOptionsOf(c *cli.Context, std Streams) (demo.Options, error) {
	o := demo.Options{
		DownAfter: c.Duration("down-after"), Keep: c.Bool("keep"), JSON: c.Bool("json"), Version: buildVersion(),
		NoLoss: c.Bool("no-loss"), Events: c.Bool("events"),
		NoColor: c.Bool("no-color") || os.Getenv("NO_COLOR") != "", Terminal: screen.IsTerminal(std.Out),
	}
	if err := optionsOnly(c); err != nil {
		return o, err
	}
	if o.NoLoss && c.Bool("cluster") {
		return o, usagef("--cluster and --no-loss cannot be combined")
	}
	if c.IsSet("down-after") && o.DownAfter < minDownAfter {
		return o, usagef("--down-after must be at least %v", minDownAfter)
	}
	self, err := os.Executable()
	if err != nil {
		return o, fmt.Errorf("locate the vedette binary: %w", err)
	}
	o.Self = self
	if name := c.String("binary-data"); name != "" {
		if o.NoLoss {
			return o, usagef("--no-loss requires Vedette data servers and cannot be combined with --binary-data")
		}
		if o.Data, err = exec.LookPath(name); err != nil {
			return o, usagef("--binary-data: %v", err)
		}
		o.Data = fscheck.Abs(o.Data)
	}
	return o, nil
}

// demoStatus returns the demo's exit status, using the shell's 128+n convention after a signal.
func demoStatus(ok bool, err error) int {
	var sig Signal
	switch {
	case errors.As(err, &sig) && sig.Signal == syscall.SIGINT:
		return 130
	case errors.As(err, &sig):
		return 143
	case ok:
		return 0
	}
	return 1
}

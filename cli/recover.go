package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/sentinel"
	"github.com/vedette-ha/vedette/server"
)

func recoverCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "sentinel-recover",
		Usage:        "recover a sentinel after a majority of its cluster is permanently lost",
		UsageText:    "vedette sentinel-recover [option ...] FILE",
		Description:  recoverDescription,
		OnUsageError: badUsage,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "alone", Usage: "run as a single-member cluster until other sentinels join"},
			&cli.BoolFlag{Name: "yes", Usage: "apply the changes; without this, only show the stored state"},
		},
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return usagef("sentinel-recover expects one sentinel.conf, after the options")
			}
			return recoverSentinel(c.Args().First(), c.Bool("alone"), c.Bool("yes"), std.Out)
		},
	}
}

const recoverDescription = `Use this when a majority of the sentinels and their disks are permanently lost. The
survivors still reply to clients, but cannot fail over or add new members. If a majority
can be restarted with their directories intact, do that instead: no recovery is needed.

FILE is the sentinel.conf of a stopped sentinel. The command clears its Raft membership
but keeps the replicated state: masters, addresses, settings, replicas and epochs.
Failovers in progress are aborted.

  1. Make sure that the lost sentinels are not running anywhere. A majority of them
     would keep acting independently, causing a split brain.
  2. Stop the surviving sentinels. Run this command on each without --yes: the one
     with the highest epoch has the most recent state.
  3. If you have replacement sentinels, run it with --yes on each survivor, then start
     all sentinels. They form a new cluster.
     Otherwise, run it with --yes --alone on exactly ONE survivor, and with --yes on
     the rest. Start that one first; the others then join it.

    vedette sentinel-recover /etc/vedette/sentinel.conf
    vedette sentinel-recover --alone --yes /etc/vedette/sentinel.conf`

func recoverSentinel(file string, alone, yes bool, out io.Writer) error {
	c, err := sentinel.ReadConf(fscheck.Abs(file))
	if err != nil {
		return err
	}
	plain, err := server.LoadConfig(file, c.Plain)
	if err != nil {
		return err
	}
	r, err := sentinel.OpenRecovery(plain.Dir, c.Config.Port)
	if err != nil {
		return err
	}
	defer r.Close()
	describeRecovery(r, out)
	switch {
	case r.Cluster == "":
		return nil
	case !yes:
		fmt.Fprintln(out, "\nNothing was changed. Read vedette sentinel-recover --help, then add --yes.")
		return nil
	}
	if err := r.Forget(alone); err != nil {
		return err
	}
	if err := c.ForgetSentinels(r.Members); err != nil {
		return fmt.Errorf("the Raft store was updated, but %s was not; remove its known-sentinel lines manually: %w", file, err)
	}
	fmt.Fprintln(out, "\nDone. The sentinel has left its old cluster and can now be started.")
	if alone {
		fmt.Fprintln(out, "It will run as a single-member cluster, which tolerates no failures. Add more sentinels soon.")
	}
	return nil
}

// describeRecovery prints the contents of the Raft store.
func describeRecovery(r *sentinel.Recovery, out io.Writer) {
	fmt.Fprintf(out, "sentinel  %s\n", r.MyID)
	if r.Cluster == "" {
		fmt.Fprintln(out, "cluster   none: no recovery is needed")
		return
	}
	fmt.Fprintf(out, "cluster   %s, of %d sentinels:\n          %s\n",
		r.Cluster, len(r.Members), strings.Join(r.Members, "\n          "))
	fmt.Fprintf(out, "epoch     %d, last applied Raft index %d\n", r.Agreed.Epoch, r.Agreed.Index)
	for i := range r.Agreed.Masters {
		m := &r.Agreed.Masters[i]
		fmt.Fprintf(out, "master    %s at %s since epoch %d, quorum %d, %d replicas\n",
			m.Name, m.Addr, m.ConfigEpoch, m.Settings.Quorum, len(m.Replicas))
	}
	for _, c := range r.Dropped {
		fmt.Fprintf(out, "failover  of %s, epoch %d, was in progress (%s): aborted\n", c.Old, c.Epoch, c.Step)
	}
}

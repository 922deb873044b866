package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/console"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// clusterStatus prints the status of a Redis Cluster, once or, with --watch, until interrupted. The last
// complete query determines the exit status.
func clusterStatus(c *cli.Context, std Streams, d *admin.Deployment, nodes []string) error {
	for _, addr := range nodes {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return usagef("--cluster requires host:port, such as 127.0.0.1:7000; got %q (see vedette status --help)", addr)
		}
	}
	last := admin.Healthy
	for {
		found, err := d.Cluster(c.Context, nodes)
		switch {
		case c.Bool("watch") && c.Context.Err() != nil: // interrupted, so found is incomplete
			return statusError(int(last))
		case errors.Is(err, admin.ErrNoCluster):
			return fmt.Errorf("%s: %w. To query sentinels, run vedette status without --cluster", strings.Join(nodes, ","), err)
		case err != nil && !c.Bool("watch"):
			fmt.Fprintf(std.Err, "vedette: no cluster node could be queried (%s). Specify others with --cluster\n", strings.ReplaceAll(err.Error(), "\n", "; "))
			return statusError(int(admin.Down))
		case err != nil:
			last = admin.Down
			fmt.Fprintln(std.Err, err)
		default:
			last, nodes = found.Health, nextSeeds(found, nodes)
			completeFindings(found.Warnings, commandCompleter(c))
			if err := showCluster(std, found, c.Bool("json"), c.Bool("watch")); err != nil {
				return err
			}
		}
		if !c.Bool("watch") || wait(c.Context, c.Duration("every")) != nil {
			return statusError(int(last))
		}
	}
}

// nextSeeds adds the current masters to the seed nodes, in case the original ones fail.
func nextSeeds(c *admin.Cluster, seeds []string) []string {
	list := slices.Clone(seeds)
	for i := range c.Shards {
		if addr := c.Shards[i].Master.Addr; !slices.Contains(list, addr) {
			list = append(list, addr)
		}
	}
	return list
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// clearScreen is the ANSI sequence that homes the cursor and clears the terminal.
const clearScreen = "\x1b[H\x1b[2J"

func showCluster(std Streams, c *admin.Cluster, asJSON, watch bool) error {
	if asJSON {
		return writeJSON(std.Out, c)
	}
	if watch && screen.IsTerminal(std.Out) {
		fmt.Fprint(std.Out, clearScreen)
	}
	return printLines(std.Out, console.Cluster(c, screenStyle(std.Out)))
}

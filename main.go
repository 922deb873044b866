// Vedette is a Redis-compatible data server and a Raft-based Sentinel.
package main

import (
	"context"
	"embed"
	"io/fs"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/vedette-ha/vedette/cli"
	"github.com/vedette-ha/vedette/internal/platform/proctitle"
	"github.com/vedette-ha/vedette/internal/platform/sysmon"
)

//go:embed deploy/systemd/vedette-server.service deploy/systemd/vedette-sentinel.service deploy/systemd/vedette-proxy.service deploy/systemd/vedette-backup.service
var deployFiles embed.FS

func main() {
	if isDaemon(os.Args) {
		sysmon.Relax()
	}
	title := proctitle.Take()                         // must run before any code retains a string from os.Args
	units, _ := fs.Sub(deployFiles, "deploy/systemd") // fails only for a malformed name
	ctx, stop := signalContext()
	status := cli.Run(ctx, os.Args, cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Title: title.Set, Units: units})
	stop()
	os.Exit(status)
}

// isDaemon reports whether the program's name or its subcommand is that of a server, a sentinel or a proxy.
func isDaemon(args []string) bool {
	return slices.ContainsFunc(args[:min(len(args), 2)], func(arg string) bool {
		return strings.HasSuffix(arg, "server") || strings.HasSuffix(arg, "sentinel") || arg == "proxy"
	})
}

// signalContext returns a context that the first SIGTERM or SIGINT cancels, with a [cli.Signal] as its
// cause. A SIGINT during the graceful shutdown exits immediately. Another SIGTERM, or either signal
// after an aborted shutdown, requests the shutdown again. SIGHUP, SIGPIPE and SIGUSR1 are ignored.
func signalContext() (context.Context, func()) {
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE, syscall.SIGUSR1)
	ctx, cancel := context.WithCancelCause(context.Background())
	// Buffer two signals: one that requests the shutdown, and one that forces the exit.
	got := make(chan os.Signal, 2)
	signal.Notify(got, syscall.SIGTERM, syscall.SIGINT)
	later := cli.NewSignalRelay()
	go func() {
		for sig := range got {
			if ctx.Err() == nil {
				cancel(cli.Signal{Signal: sig.(syscall.Signal), Relay: later})
				continue
			}
			if later.Deliver(sig.(syscall.Signal)) {
				os.Exit(1)
			}
		}
	}()
	return ctx, func() { signal.Stop(got); cancel(nil) }
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

func pingCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "ping",
		Usage:        "ask a server or a sentinel whether it is alive; for health checks",
		UsageText:    "vedette ping [option ...]",
		Description:  pingDescription,
		OnUsageError: badUsage,
		HideHelp:     true, // -h is the host, as in redis-cli
		Flags: append(connectFlags(),
			&cli.BoolFlag{Name: "here", DisableDefaultText: true, Usage: "ask every vedette in this container, on any port"},
			&cli.DurationFlag{Name: "timeout", Aliases: []string{"t"}, Value: time.Second, Usage: "`TIME` that the whole check may take"},
			&cli.BoolFlag{Name: "ready", DisableDefaultText: true, Usage: "also fail if it is alive but cannot serve: see above"},
			&cli.BoolFlag{Name: "help", DisableDefaultText: true, Usage: "show help"},
		),
		Action: func(c *cli.Context) error {
			if c.Bool("help") {
				return cli.ShowSubcommandHelp(c)
			}
			if err := optionsOnly(c); err != nil {
				return err
			}
			return ping(c, std)
		},
	}
}

const pingDescription = `It prints the answer, or what went wrong. The exit status is 0 if there was an answer,
and 1 if there was none in time, or a refusal.

A server that loads its data (-LOADING) or has lost its master (-MASTERDOWN) is
alive, and a restart would not help it. With --ready these count as failures, and
so do a sentinel without a quorum and any server whose /readyz fails: a master that
waits for a sentinel's confirmation, or a replica that has not synchronized since it
started, refuses to, or has diverged.

With --here it finds the port by itself, and also accepts an answer that asks for a
password. This is the health check of the container image.

    vedette ping
    vedette ping -p 26379 --timeout 500ms
    vedette ping -h 10.0.0.1 --ready --password-file /run/secrets/redis
    vedette ping --sentinel 10.0.0.1:26379 --master mymaster`

func ping(c *cli.Context, std Streams) error {
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	t, err := connectTo(c)
	if err != nil {
		return err
	}
	if !c.Bool("here") {
		return statusError(pingOne(ctx, c, std, t.network, t.addr, t.options))
	}
	return statusError(pingHere(ctx, c, std, t.options))
}

// pingHere returns the exit status.
func pingHere(ctx context.Context, c *cli.Context, std Streams, o client.Options) int {
	addrs := listening()
	if len(addrs) == 0 {
		fmt.Fprintln(std.Err, "vedette ping: no other vedette listens on a TCP port here")
		return 1
	}
	answered := false
	for _, addr := range addrs {
		switch status := pingOne(ctx, c, std, "tcp", addr, o); status {
		case 0:
			answered = true
		case mute:
		default:
			return status
		}
	}
	if !answered {
		fmt.Fprintln(std.Err, "vedette ping: no port answers")
		return 1
	}
	return 0
}

// mute is the status of a port that closes the connection without an answer. The bus of a cluster does
// that, so the result depends on the other ports.
const mute = -1

func pingOne(ctx context.Context, c *cli.Context, std Streams, network, addr string, o client.Options) int {
	answer, err := askPing(ctx, c.Bool("ready"), network, addr, o)
	var refused *resp.Error
	switch {
	case err == nil:
		fmt.Fprintln(std.Out, resp.Printable(answer))
		return 0
	case errors.As(err, &refused):
		fmt.Fprintln(std.Out, resp.Printable(refused.Error()))
		if (isAlive(refused.Prefix()) || c.Bool("here")) && !c.Bool("ready") {
			return 0
		}
		return 1
	case c.Bool("here") && errors.Is(err, resp.ErrBadReply):
		return 0 // an http-port: the other ports tell how it is
	case c.Bool("here") && errors.Is(err, io.EOF):
		return mute
	}
	fmt.Fprintf(std.Err, "vedette ping: %s\n", resp.Printable(err.Error()))
	return 1
}

// isAlive tells error replies of a process that works from those of one that
// does not let us in.
func isAlive(prefix string) bool { return prefix == "LOADING" || prefix == "MASTERDOWN" }

func askPing(ctx context.Context, ready bool, network, addr string, o client.Options) (string, error) {
	conn, err := client.Dial(ctx, network, addr, o)
	if err != nil {
		return "", describe(err)
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "PING")
	if err != nil {
		return "", describe(err)
	}
	if ready {
		if err := askQuorum(ctx, conn); err != nil {
			return "", err
		}
		if err := askServerReady(ctx, conn); err != nil {
			return "", err
		}
	}
	return string(v.Str), nil
}

// askQuorum returns an error if conn leads to a sentinel that is cut off from the others.
func askQuorum(ctx context.Context, conn *client.Conn) error {
	v, err := conn.Do(ctx, "INFO", "raft")
	if err != nil {
		return describe(err)
	}
	if strings.Contains(v.Text(), "raft_state:no-quorum") {
		return errors.New("the sentinel is cut off from the quorum")
	}
	return nil
}

// askServerReady returns an error if conn leads to a server whose /readyz fails. It sends its own INFO
// because Redis before 7.0 accepts only one section per command.
func askServerReady(ctx context.Context, conn *client.Conn) error {
	v, err := conn.Do(ctx, "INFO", "replication")
	if err != nil {
		return describe(err)
	}
	if reason, ok := info.Map(v.Text())["vedette_not_ready"]; ok {
		return errors.New("not ready: " + reason)
	}
	return nil
}

// describe says timeout where the network says deadline.
func describe(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("no answer in time")
	}
	return err
}

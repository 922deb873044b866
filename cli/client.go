package cli

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/vedette-ha/vedette/cli/internal/shell"
	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/text/screen"
	"github.com/vedette-ha/vedette/server"
)

func clientCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "cli",
		Usage:        "send commands to a server or sentinel (compatible with redis-cli)",
		UsageText:    "vedette cli [option ...] [command [argument ...]]",
		Description:  clientDescription,
		OnUsageError: badClientUsage,
		HideHelp:     true, // -h is the host, as in redis-cli
		Flags:        append(connectFlags(), clientFlags()...),
		Action: func(c *cli.Context) error {
			if c.Bool("help") {
				return cli.ShowSubcommandHelp(c)
			}
			if c.Bool("version") || c.Bool("v") {
				fmt.Fprintf(std.Out, "redis-cli %s (vedette %s)\n", server.Version, buildVersion())
				return nil
			}
			s, err := newShell(c, std)
			if err != nil {
				return err
			}
			defer s.Close()
			return statusError(runShell(c, s, std))
		},
	}
}

// clientFlags returns the redis-cli options that connectFlags does not cover.
func clientFlags() []cli.Flag {
	text := func(usage, name string, more ...string) cli.Flag {
		return &cli.StringFlag{Name: name, Aliases: more, Usage: usage}
	}
	flag := func(usage, name string) cli.Flag {
		return &cli.BoolFlag{Name: name, DisableDefaultText: true, Usage: usage}
	}
	hiddenFlag := func(name string) cli.Flag { return &cli.BoolFlag{Name: name, Hidden: true} }
	return []cli.Flag{
		text("server `URL`: redis://user:password@host:port/database, or rediss:// for TLS", "url", "u"),
		&cli.IntFlag{Name: "database", Aliases: []string{"n"}, Usage: "database `NUMBER`"},
		flag("prompt for the password", "askpass"),
		flag("read the last argument from standard input", "x"),
		text("replace the argument `TAG` with the contents of standard input", "X"),
		&cli.IntFlag{Name: "repeat", Aliases: []string{"r"}, Value: 1, Usage: "run the command `N` times; -1 repeats until interrupted"},
		&cli.Float64Flag{Name: "interval", Aliases: []string{"i"}, Usage: "`SECONDS` between repeated commands, --stat lines or --scan batches"},
		flag("exit with status 1 on an error reply", "e"),
		flag("cluster mode: follow MOVED and ASK redirections", "c"),
		&cli.Float64Flag{Name: "t", Usage: "connection timeout in `SECONDS`; 0 for no limit"},
		flag("connect over IPv4 only", "4"),
		flag("connect over IPv6 only", "6"),
		flag("use RESP3", "3"),
		flag("use RESP2 (the default, except with JSON output)", "2"),
		flag("print raw replies (the default if the output is not a terminal)", "raw"),
		flag("print formatted replies (the default on a terminal)", "no-raw"),
		flag("print replies as CSV", "csv"),
		flag("print replies as JSON", "json"),
		flag("like --json, but with ASCII-safe quoted strings", "quoted-json"),
		&cli.StringFlag{Name: "d", Value: "\n", DefaultText: "newline", Usage: "with --raw, the `DELIMITER` between the elements of a reply"},
		&cli.StringFlag{Name: "D", Value: "\n", DefaultText: "newline", Usage: "with --raw, the `DELIMITER` between replies"},
		flag("parse arguments that begin with a quote as quoted strings, such as '\"\\x00\"'", "quoted-input"),
		flag("list all keys using SCAN", "scan"),
		text("key `PATTERN` for --scan, --bigkeys, --memkeys and --hotkeys", "pattern"),
		text("like --pattern, but `PATTERN` is a quoted string", "quoted-pattern"),
		text("with --scan, list only keys of this `TYPE`", "type"),
		&cli.IntFlag{Name: "count", Usage: "with --scan, examine `N` keys per batch"},
		flag("pipe raw commands from standard input to the server, and count the replies", "pipe"),
		&cli.IntFlag{Name: "pipe-timeout", Value: 30, Usage: "with --pipe, `SECONDS` to wait for a reply; 0 for no limit"},
		text("run the Lua script in `FILE`, followed by: KEY ... , ARG ...", "eval"),
		flag("find the keys with the most elements", "bigkeys"),
		flag("find the keys that use the most memory", "memkeys"),
		&cli.IntFlag{Name: "memkeys-samples", Value: -1, DefaultText: "the server's default", Usage: "like --memkeys, sampling `N` elements per key"},
		flag("find the most frequently accessed keys; requires an LFU maxmemory-policy", "hotkeys"),
		flag("print server statistics every second", "stat"),
		flag("measure the server's round-trip latency", "latency"),
		flag("like --latency, with a new measurement every 15 seconds", "latency-history"),
		text("download an RDB snapshot to `FILE`; - for standard output", "rdb"),
		text("like --rdb, but save only the function libraries to `FILE`", "functions-rdb"),
		flag("do not warn about a password on the command line", "no-auth-warning"),
		flag("print the version", "version"),
		flag("show help", "help"),
		hiddenFlag("verbose"), hiddenFlag("v"),
		&cli.StringFlag{Name: "show-pushes", Hidden: true},
	}
}

// badClientUsage suggests an alternative to an unsupported redis-cli option.
func badClientUsage(c *cli.Context, err error, sub bool) error {
	_, name, ok := strings.Cut(err.Error(), "not defined: ")
	if !ok {
		_, name, ok = strings.Cut(err.Error(), "needs an argument: ")
	}
	if !ok {
		return badUsage(c, err, sub)
	}
	instead := map[string]string{
		"cluster":      "only create, check, info and rebalance are available; use vedette cluster or Redis's own redis-cli for the rest",
		"cluster-yes":  "it requires --cluster",
		"latency-dist": "use --latency-history", "intrinsic-latency": "use --latency, or cyclictest to measure only the host",
		"lru-test": "use redis-benchmark -t get, and INFO stats for hits and misses", "ldb": "there is no debugger: use redis.log, or MONITOR",
		"ldb-sync-mode": "there is no debugger: use redis.log, or MONITOR", "replica": "use MONITOR to see commands, or --rdb to copy the data",
		"slave":       "use MONITOR to see commands, or --rdb to copy the data",
		"tls-ciphers": "a secure cipher suite is negotiated automatically", "tls-ciphersuites": "a secure cipher suite is negotiated automatically",
	}[strings.TrimLeft(name, "-")]
	name = withDashes(strings.TrimLeft(name, "-"))
	if instead == "" {
		return usagef("Unrecognized option or bad number of args for: '%s' (see vedette cli --help)", name)
	}
	return usagef("%s is not supported: %s (see vedette cli --help)", name, instead)
}

const clientDescription = `Without a command, starts an interactive prompt. If standard input is not a terminal,
commands are read from it, one per line. Ctrl-C interrupts a blocking command such as
SUBSCRIBE. This command also runs when the binary is invoked as redis-cli.

With --sentinel or --master, the client gets the master's address from the sentinels,
and follows failovers.

    vedette cli set greeting hello
    vedette cli -p 26379 sentinel why mymaster
    vedette cli -p 26379 psubscribe '*'
    vedette cli --sentinel 10.0.0.1:26379,10.0.0.2:26379 --master mymaster info replication
    docker exec -it CONTAINER /vedette cli -p 26379`

// connectFlags returns the flags that select a server, either directly as in redis-cli or through
// sentinels.
func connectFlags() []cli.Flag {
	flags := []cli.Flag{
		&cli.StringFlag{Name: "host", Aliases: []string{"h"}, Value: "127.0.0.1", Usage: "server `HOST` name or IP address"},
		&cli.IntFlag{Name: "port", Aliases: []string{"p"}, Value: 6379, Usage: "server `PORT`"},
		&cli.StringFlag{Name: "socket", Aliases: []string{"s"}, Usage: "Unix socket `PATH`; overrides --host and --port"},
		&cli.StringFlag{Name: "pass", Aliases: []string{"a"}, Usage: "`PASSWORD` (visible in ps; prefer --password-file)"},
	}
	return append(append(flags, credentialFlags()...), sentinelFlags(nil, nil)...)
}

// target is a server to connect to.
type target struct {
	network, addr string
	options       client.Options
	// locate resolves the current master through the sentinels. It is nil for a fixed address.
	locate  func(context.Context) (string, error)
	sharded bool // the name was a cluster's, and the server is its first shard
}

// connectTo reads connectFlags.
func connectTo(c *cli.Context) (t target, err error) {
	if c.IsSet("sentinel") || c.IsSet("master") {
		return resolveMaster(c)
	}
	t.network, t.addr = "tcp", net.JoinHostPort(c.String("host"), strconv.Itoa(c.Int("port")))
	if path := c.String("socket"); path != "" {
		t.network, t.addr = "unix", path
	}
	addr := t.addr
	if u, err := url.Parse(c.String("url")); err == nil && u.Host != "" {
		addr = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379"))
	}
	t.options, err = credentialsFor(c, addr, false)
	if t.options.TLS != nil && t.network == "unix" && t.options.TLS.ServerName == "" {
		t.options.TLS.ServerName = c.String("host")
	}
	return t, err
}

// resolveMaster gets the master's address from the sentinels.
func resolveMaster(c *cli.Context) (t target, err error) {
	for _, name := range []string{"host", "port", "socket"} {
		if c.IsSet(name) {
			return t, usagef("--%s cannot be combined with --sentinel or --master (see vedette %s --help)", name, c.Command.Name)
		}
	}
	a, err := parseAccess(c)
	if err != nil {
		return t, err
	}
	t.network, t.options = "tcp", a.Node
	t.locate = func(ctx context.Context) (string, error) {
		d := admin.Open(a)
		defer d.Close()
		name, err := d.MasterName(ctx)
		if err != nil {
			return "", err
		}
		return d.MasterAddr(ctx, name)
	}
	t.addr, err = t.locate(c.Context)
	// These modes follow no redirections, and would pass one shard off as the whole set.
	oneServer := slices.ContainsFunc([]string{"rdb", "scan", "pipe", "bigkeys", "memkeys", "hotkeys", "keystats"}, c.IsSet)
	if namesShardedSet(err) && c.Command.Name == "cli" && !oneServer {
		d := admin.Open(a)
		defer d.Close()
		if names := shardNames(c.Context, d); len(names) > 0 {
			a.Master, t.sharded = names[0], true
			t.addr, err = t.locate(c.Context)
		}
	}
	return t, err
}

func newShell(c *cli.Context, std Streams) (*shell.Session, error) {
	t, err := connectTo(c)
	if err != nil {
		return nil, err
	}
	s := &shell.Session{Network: t.network, Addr: t.addr, Locate: t.locate, Options: t.options, DB: c.Int("database"), Cluster: c.Bool("c") || t.sharded, Out: std.Out, Err: std.Err}
	for _, version := range []string{"4", "6"} {
		if t.network == "tcp" && c.Bool(version) {
			s.Network = "tcp" + version
		}
	}
	s.Format = formatOf(c, screen.IsTerminal(std.Out))
	json := s.Format.Style == shell.JSON || s.Format.Style == shell.QuotedJSON
	s.Options.RESP3 = (c.Bool("3") || json) && !c.Bool("2")
	s.Options.AuthOptional = false // tell the user if the server needs no password
	if text := c.String("url"); text != "" {
		if err := useURL(s, text, c.Bool("insecure")); err != nil {
			return nil, err
		}
	}
	if (c.String("pass") != "" || strings.Contains(c.String("url"), "@")) && !c.Bool("no-auth-warning") {
		fmt.Fprintln(std.Err, "Warning: Using a password with '-a' or '-u' option on the command line interface may not be safe.")
	}
	if c.Bool("askpass") {
		if s.Options.Password, err = askPassword(std); err != nil {
			return nil, fmt.Errorf("read the password: %w", err)
		}
	}
	return s, nil
}

// askPassword reads a password without echoing it. It prompts only if the input is a terminal.
func askPassword(std Streams) (string, error) {
	in, ok := std.In.(*os.File)
	if !ok || !screen.IsTerminal(in) {
		line, err := bufio.NewReader(std.In).ReadString('\n')
		if err == io.EOF {
			err = nil
		}
		return passwords.Normalize(line), err
	}
	fmt.Fprint(std.Err, "Password: ")
	pass, err := term.ReadPassword(int(in.Fd()))
	fmt.Fprintln(std.Err)
	return string(pass), err
}

func formatOf(c *cli.Context, terminal bool) shell.Format {
	f := shell.Format{Style: shell.Human, Between: c.String("d"), After: c.String("D"), Terminal: terminal}
	switch {
	case c.Bool("json"):
		f.Style = shell.JSON
	case c.Bool("quoted-json"):
		f.Style = shell.QuotedJSON
	case c.Bool("csv"):
		f.Style = shell.CSV
	case (c.Bool("raw") || !terminal) && !c.Bool("no-raw"):
		f.Style = shell.Raw
	}
	return f
}

// useURL configures s from redis://user:password@host:port/database, or rediss:// for TLS.
func useURL(s *shell.Session, text string, insecure bool) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" && u.Scheme != "valkey" && u.Scheme != "valkeys" || u.Hostname() == "" {
		return usagef("--url must have the form redis://user:password@host:port/database (see vedette cli --help)")
	}
	port := u.Port()
	if port == "" {
		port = "6379"
	}
	s.Network, s.Addr = "tcp", net.JoinHostPort(u.Hostname(), port)
	if u.User != nil {
		s.Options.Username = u.User.Username()
		var full bool
		if s.Options.Password, full = u.User.Password(); !full { // redis://password@host, as in redis-cli
			s.Options.Username, s.Options.Password = "", u.User.Username()
		}
	}
	if (u.Scheme == "rediss" || u.Scheme == "valkeys") && s.Options.TLS == nil {
		s.Options.TLS = &tls.Config{InsecureSkipVerify: insecure}
	}
	if db := strings.Trim(u.Path, "/"); db != "" {
		if s.DB, err = strconv.Atoi(db); err != nil {
			return usagef("invalid database number %q in --url (see vedette cli --help)", db)
		}
	}
	return nil
}

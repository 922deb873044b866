package cli

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/shell"
	"github.com/vedette-ha/vedette/server"
)

func clientCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "cli",
		Usage:        "send commands to a server or a sentinel, as redis-cli does",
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

// clientFlags are the options of redis-cli, except those that name the server.
func clientFlags() []cli.Flag {
	text := func(usage, name string, more ...string) cli.Flag {
		return &cli.StringFlag{Name: name, Aliases: more, Usage: usage}
	}
	flag := func(usage, name string) cli.Flag {
		return &cli.BoolFlag{Name: name, DisableDefaultText: true, Usage: usage}
	}
	silent := func(name string) cli.Flag { return &cli.BoolFlag{Name: name, Hidden: true} }
	return []cli.Flag{
		text("redis://user:password@host:port/database instead of the options", "url", "u"),
		&cli.IntFlag{Name: "database", Aliases: []string{"n"}, Usage: "database"},
		flag("ask for the password", "askpass"),
		flag("read the last argument from standard input", "x"),
		text("read the argument that is this `WORD` from standard input", "X"),
		&cli.IntFlag{Name: "repeat", Aliases: []string{"r"}, Value: 1, Usage: "how many times to send the command, -1: until you stop it"},
		&cli.Float64Flag{Name: "interval", Aliases: []string{"i"}, Usage: "seconds between two commands, lines of --stat, or steps of --scan"},
		flag("exit status 1 if the reply is an error", "e"),
		flag("go where the nodes of a cluster send you", "c"),
		&cli.Float64Flag{Name: "t", Usage: "seconds that connecting may take, 0: as long as it likes"},
		flag("connect over IPv4 only", "4"),
		flag("connect over IPv6 only", "6"),
		flag("speak RESP3", "3"),
		flag("speak RESP2, the default", "2"),
		flag("only values: the default unless the output is a terminal", "raw"),
		flag("values with types and numbers: the default on a terminal", "no-raw"),
		flag("replies as lines of values with commas", "csv"),
		flag("replies as JSON", "json"),
		flag("the same, in ASCII", "quoted-json"),
		&cli.StringFlag{Name: "d", Value: "\n", DefaultText: "a new line", Usage: "what stands between the values of a reply, with --raw"},
		&cli.StringFlag{Name: "D", Value: "\n", DefaultText: "a new line", Usage: "what ends a reply, with --raw"},
		flag("arguments are quoted strings where they begin with a quote, such as '\"\\x00\"'", "quoted-input"),
		flag("list all keys", "scan"),
		text("only keys that match, with --scan, --bigkeys, --memkeys and --hotkeys", "pattern"),
		text("the same as a quoted string", "quoted-pattern"),
		text("only keys of this type, with --scan", "type"),
		&cli.IntFlag{Name: "count", Usage: "how many keys one step of --scan looks at"},
		flag("send commands from standard input as they are, and count the replies", "pipe"),
		&cli.IntFlag{Name: "pipe-timeout", Value: 30, Usage: "seconds that --pipe waits for a reply, 0: for ever"},
		text("run the Lua script in `FILE`; keys follow, then a comma, then arguments", "eval"),
		flag("find the keys with the most elements", "bigkeys"),
		flag("find the keys that take the most memory", "memkeys"),
		&cli.IntFlag{Name: "memkeys-samples", Value: -1, DefaultText: "as the server likes", Usage: "--memkeys, the `NUMBER` of elements of a key that are looked at"},
		flag("find the keys that are used most; needs an LFU maxmemory-policy", "hotkeys"),
		flag("a line of figures a second", "stat"),
		flag("how long the server takes to answer", "latency"),
		flag("the same, anew every 15 seconds", "latency-history"),
		text("copy the server's data into an RDB `FILE`; - is standard output", "rdb"),
		text("copy its functions alone", "functions-rdb"),
		flag("no warning about a password among the arguments", "no-auth-warning"),
		flag("print the version", "version"),
		flag("show help", "help"),
		silent("verbose"), silent("v"),
		&cli.StringFlag{Name: "show-pushes", Hidden: true},
	}
}

// badClientUsage names the alternative to an option of redis-cli that does not exist here.
func badClientUsage(c *cli.Context, err error, sub bool) error {
	_, name, ok := strings.Cut(err.Error(), "not defined: ")
	if !ok {
		_, name, ok = strings.Cut(err.Error(), "needs an argument: ")
	}
	if !ok {
		return badUsage(c, err, sub)
	}
	instead := map[string]string{
		"cluster":      "of its commands there are create, check, info and rebalance; for the rest use that of Redis, which works with our nodes",
		"cluster-yes":  "it belongs to --cluster",
		"latency-dist": "use --latency-history", "intrinsic-latency": "use --latency, which includes it; cyclictest measures the machine alone",
		"lru-test": "use redis-benchmark -t get, and INFO stats for hits and misses", "ldb": "there is no debugger: use redis.log, or MONITOR",
		"ldb-sync-mode": "there is no debugger: use redis.log, or MONITOR", "replica": "use MONITOR to see commands, or --rdb to copy the data",
		"slave":       "use MONITOR to see commands, or --rdb to copy the data",
		"tls-ciphers": "the server chooses among those that are safe", "tls-ciphersuites": "the server chooses among those that are safe",
	}[strings.TrimLeft(name, "-")]
	dashes := "--"
	if len(name) == len("-x") {
		dashes = "-"
	}
	name = dashes + strings.TrimLeft(name, "-")
	if instead == "" {
		return usagef("Unrecognized option or bad number of args for: '%s' (see vedette cli --help)", name)
	}
	return usagef("%s is not here: %s (see vedette cli --help)", name, instead)
}

const clientDescription = `Without a command it shows a prompt. If standard input is not a terminal, it reads
commands from there, one in a line. Ctrl-C ends a command that waits, such as
SUBSCRIBE. Called as redis-cli it does the same. With --sentinel or --master it talks
to the master that the sentinels name, and follows it when it changes.

    vedette cli set greeting hello
    vedette cli -p 26379 sentinel why mymaster
    vedette cli -p 26379 psubscribe '*'
    vedette cli --sentinel 10.0.0.1:26379,10.0.0.2:26379 --master mymaster info replication
    docker exec -it CONTAINER /vedette cli -p 26379`

// connectFlags are the options that name the server, as redis-cli has them, or the sentinels to ask.
func connectFlags() []cli.Flag {
	flags := []cli.Flag{
		&cli.StringFlag{Name: "host", Aliases: []string{"h"}, Value: "127.0.0.1", Usage: "host name or address"},
		&cli.IntFlag{Name: "port", Aliases: []string{"p"}, Value: 6379, Usage: "port"},
		&cli.StringFlag{Name: "socket", Aliases: []string{"s"}, Usage: "Unix socket, instead of host and port"},
		&cli.StringFlag{Name: "pass", Aliases: []string{"a"}, Usage: "password; ps shows it, so better use --password-file"},
	}
	return append(append(flags, credentialFlags()...), setFlags(nil, nil)...)
}

// target is a server to connect to.
type target struct {
	network, addr string
	options       client.Options
	// locate finds the address again where the sentinels know it; nil if it was given.
	locate func(context.Context) (string, error)
}

// connectTo reads connectFlags.
func connectTo(c *cli.Context) (t target, err error) {
	if c.IsSet("sentinel") || c.IsSet("master") {
		return masterOf(c)
	}
	t.network, t.addr = "tcp", net.JoinHostPort(c.String("host"), strconv.Itoa(c.Int("port")))
	if path := c.String("socket"); path != "" {
		t.network, t.addr = "unix", path
	}
	t.options, err = credentials(c)
	// Where the tools have a password for sentinels, this variable may be that of the data servers.
	if own := passwords.Normalize(os.Getenv("REDISCLI_AUTH")); own != "" && c.String("pass") == "" && c.String("password-file") == "" {
		t.options.Password = own
	}
	if t.options.TLS != nil && t.network == "unix" && t.options.TLS.ServerName == "" {
		t.options.TLS.ServerName = c.String("host")
	}
	return t, err
}

// masterOf asks the sentinels where the master is.
func masterOf(c *cli.Context) (t target, err error) {
	for _, name := range []string{"host", "port", "socket"} {
		if c.IsSet(name) {
			return t, usagef("--%s names a server, --sentinel and --master find one: give one of them (see vedette %s --help)", name, c.Command.Name)
		}
	}
	a, err := access(c)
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
	return t, err
}

func newShell(c *cli.Context, std Streams) (*shell.Session, error) {
	t, err := connectTo(c)
	if err != nil {
		return nil, err
	}
	s := &shell.Session{Network: t.network, Addr: t.addr, Locate: t.locate, Options: t.options, DB: c.Int("database"), Cluster: c.Bool("c"), Out: std.Out, Err: std.Err}
	for _, version := range []string{"4", "6"} {
		if t.network == "tcp" && c.Bool(version) {
			s.Network = "tcp" + version
		}
	}
	s.Format = formatOf(c, isTerminal(std.Out))
	json := s.Format.Style == shell.JSON || s.Format.Style == shell.QuotedJSON
	s.Options.RESP3 = (c.Bool("3") || json) && !c.Bool("2")
	s.Options.AuthOptional = false // who gives a password wants to know that none is needed
	if text := c.String("url"); text != "" {
		if err := useURL(s, text, c.Bool("insecure")); err != nil {
			return nil, err
		}
	}
	if (c.String("pass") != "" || c.String("url") != "" && s.Options.Password != "") && !c.Bool("no-auth-warning") {
		fmt.Fprintln(std.Err, "Warning: Using a password with '-a' or '-u' option on the command line interface may not be safe.")
	}
	if c.Bool("askpass") {
		if s.Options.Password, err = askPassword(std); err != nil {
			return nil, fmt.Errorf("read the password: %w", err)
		}
	}
	return s, nil
}

// askPassword reads a line without showing it. A program that writes it is not asked.
func askPassword(std Streams) (string, error) {
	in, ok := std.In.(*os.File)
	if !ok || !isTerminal(in) {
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

// useURL reads redis://user:password@host:port/database, or rediss:// for TLS.
func useURL(s *shell.Session, text string, insecure bool) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" && u.Scheme != "valkey" && u.Scheme != "valkeys" || u.Hostname() == "" {
		return usagef("--url takes redis://user:password@host:port/database (see vedette cli --help)")
	}
	port := u.Port()
	if port == "" {
		port = "6379"
	}
	s.Network, s.Addr = "tcp", net.JoinHostPort(u.Hostname(), port)
	if u.User != nil {
		s.Options.Username = u.User.Username()
		var full bool
		if s.Options.Password, full = u.User.Password(); !full { // redis://password@host, as redis-cli has it
			s.Options.Username, s.Options.Password = "", u.User.Username()
		}
	}
	if (u.Scheme == "rediss" || u.Scheme == "valkeys") && s.Options.TLS == nil {
		s.Options.TLS = &tls.Config{InsecureSkipVerify: insecure}
	}
	if db := strings.Trim(u.Path, "/"); db != "" {
		if s.DB, err = strconv.Atoi(db); err != nil {
			return usagef("--url names the database %q, which is no number (see vedette cli --help)", db)
		}
	}
	return nil
}

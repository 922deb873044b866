package cli

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clusternode "github.com/vedette-ha/vedette/server/node"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/tools/audit"
	"github.com/vedette-ha/vedette/internal/tools/console"
	"github.com/vedette-ha/vedette/sentinel"
	"github.com/vedette-ha/vedette/server"
)

func checkCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "check",
		Usage:     "read a redis.conf, sentinel.conf or nodes.conf, and say what is wrong or risky in it",
		UsageText: "vedette check FILE... [--live]",
		Description: `Each finding has its line, the reason and what helps. The files stay as they are. Name
all files of a set to have them compared with each other.

With --live it begins with what is wrong with the running server or sentinel and its set. It
also tries what the file implies, from this machine: the port, host names, connections to
masters, replicas and sentinels, passwords, and the rights of the user.

The exit status is 0 if there are only hints, 1 for a warning, and 2 if something does not
work: the file cannot be used, or a server cannot be reached.

    vedette check /etc/vedette/sentinel.conf
    vedette check --live /etc/vedette/redis.conf /etc/vedette/sentinel.conf
    vedette check --json redis.conf`,
		OnUsageError: badUsage,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "live", DisableDefaultText: true, Usage: "also test connections, passwords, rights and names"},
			&cli.BoolFlag{Name: "sentinel", DisableDefaultText: true, Usage: "the files are for sentinels, although no line says so"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "for programs"},
			&cli.DurationFlag{Name: "timeout", Value: time.Second, EnvVars: []string{"VEDETTE_TIMEOUT"}, Usage: "with --live: `TIME` that one server may take to answer"},
		},
		Action: func(c *cli.Context) error {
			if !c.Args().Present() {
				return usagef("name a redis.conf or a sentinel.conf (see vedette check --help)")
			}
			findings, files := []audit.Finding{}, []audit.File(nil)
			for _, path := range c.Args().Slice() {
				found, lines, err := checkConf(c, path)
				if err != nil {
					return err
				}
				findings, files = append(findings, found...), append(files, lines)
			}
			findings = append(findings, audit.CrossCheck(files)...)
			audit.Sort(findings)
			if c.Bool("json") {
				if err := writeJSON(std.Out, findings); err != nil {
					return err
				}
			} else if err := print(std.Out, console.Findings(findings, screenStyle(std.Out))); err != nil {
				return err
			}
			return statusError(int(audit.Worst(findings)))
		},
	}
}

func checkConf(c *cli.Context, path string) ([]audit.Finding, audit.File, error) {
	if text, err := os.ReadFile(path); err == nil && (clusternode.IsFile(text) || filepath.Base(path) == "nodes.conf") {
		return checkNodes(path, text), audit.File{}, nil
	}
	ds, findings, err := audit.Read(path)
	if err != nil {
		return append(findings, audit.Unreadable(path, err)), audit.File{}, nil
	}
	isSentinel := c.Bool("sentinel") || strings.Contains(filepath.Base(path), "sentinel") ||
		slices.ContainsFunc(ds, func(d conf.Directive) bool { return d.Name == "sentinel" })
	var settings confSettings
	load := settings.server
	if isSentinel {
		load = settings.sentinel
	}
	rules := audit.Server
	if isSentinel {
		rules = audit.Sentinel
	}
	usable, refused := audit.FilterValid(ds, func(ds []conf.Directive) error { return load(path, ds) })
	findings = slices.Concat(audit.Merge(append(findings, refused...), rules(ds)), settings.findings(path, usable))
	if nodes := audit.NodesFile(ds); nodes != "" && !isSentinel {
		if text, err := os.ReadFile(nodes); err == nil && len(text) > 0 {
			findings = append(findings, checkNodes(nodes, text)...)
		}
	}
	if c.Bool("live") {
		live := audit.Live{Dial: settings.dial, Timeout: c.Duration("timeout")}
		try := live.Server
		if isSentinel {
			try = live.Sentinel
		}
		findings = append(findings, try(c.Context, usable)...)
	}
	for i := range findings {
		if findings[i].File == "" {
			findings[i].File = path
		}
	}
	return findings, audit.File{Sentinel: isSentinel, Lines: ds}, nil
}

// nodesRemedy is how a node of a cluster gets its nodes.conf back.
const nodesRemedy = "If other nodes live, CLUSTER NODES of one of them is the text of this file: write it there, " +
	"with myself, before the flags of this node instead of the other's, and `vars currentEpoch N lastVoteEpoch N` as the last line, " +
	"N from its CLUSTER INFO. If this node is alone, move the file away and start it: it takes the slots of its keys again, " +
	"and `redis-cli --cluster fix HOST:PORT` gives it the others."

func checkNodes(path string, text []byte) []audit.Finding {
	line, err := clusternode.CheckFile(text)
	if err == nil {
		return nil
	}
	reason := strings.TrimPrefix(err.Error(), fmt.Sprintf("line %d: ", line))
	return []audit.Finding{{File: path, Line: line, Grade: audit.Fault, Text: reason, Remedy: nodesRemedy}}
}

// confSettings is what a configuration file means to this program.
type confSettings struct {
	idle    func(names ...string) []string // see [server.Config.Idle]; nil if the file cannot be used
	dormant []server.Dormant
	inUse   []string // the directives that count; nil: all
	scripts []sentinel.MissingScript
	tls     error           // why certificates cannot be used
	dial    client.DialFunc // of links, if they use TLS
}

func (s *confSettings) server(path string, ds []conf.Directive) error {
	cfg, err := server.LoadConfig(path, ds)
	if err != nil {
		return err
	}
	s.idle, s.dormant = cfg.Idle, cfg.Dormant(s.inUse...)
	if cfg.TLSPort == 0 && !cfg.TLS.Replication {
		return nil
	}
	id, err := cfg.Identity()
	if s.tls = err; err == nil && cfg.TLS.Replication {
		s.dial = id.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, addr)
		})
	}
	return nil
}

func (s *confSettings) sentinel(path string, ds []conf.Directive) error {
	c, err := sentinel.NewConf(path, ds)
	if err != nil {
		return err
	}
	s.scripts = c.Config.MissingScripts
	s.inUse = sentinel.PlainDirectives()
	return s.server(path, slices.DeleteFunc(slices.Clone(c.Plain), func(d conf.Directive) bool { return d.Name == "user" }))
}

// findings are those that only the program knows.
func (s *confSettings) findings(path string, ds []conf.Directive) (list []audit.Finding) {
	for _, d := range ds {
		if s.idle == nil {
			break
		}
		for _, name := range s.idle(d.Name) {
			list = append(list, audit.Finding{File: d.Pos.File, Line: d.Pos.Line, Text: name + " has no effect in Vedette", Remedy: "The line may stay."})
		}
	}
	for _, set := range s.dormant {
		f := audit.Finding{File: path, Text: "no effect: " + set.String(), Remedy: "Set what it depends on, or remove it."}
		if i := slices.IndexFunc(ds, func(d conf.Directive) bool { return slices.Contains(set.Names, strings.ToLower(d.Name)) }); i >= 0 {
			f.File, f.Line = ds[i].Pos.File, ds[i].Pos.Line
		}
		list = append(list, f)
	}
	for _, m := range s.scripts {
		f := audit.Finding{File: path, Grade: audit.Fault, Text: m.Err.Error(), Remedy: "chmod +x, or the right path."}
		if bad, ok := m.Err.(*conf.Error); ok {
			f.File, f.Line, f.Text = bad.Pos.File, bad.Pos.Line, bad.Err.Error()
			if i := slices.IndexFunc(ds, func(d conf.Directive) bool { return d.Pos == bad.Pos }); i >= 0 {
				f.Directive = audit.DirectiveName(ds[i].Text)
			}
		}
		list = append(list, f)
	}
	if s.tls != nil {
		f := audit.Finding{File: path, Grade: audit.Fault, Text: s.tls.Error(), Remedy: "docs/tls.md shows the lines that TLS needs."}
		for _, d := range ds {
			if strings.HasPrefix(d.Name, "tls-") {
				f.Line = d.Pos.Line
				break
			}
		}
		list = append(list, f)
	}
	return list
}

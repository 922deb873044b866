package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/daemon"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/proxy"
)

// This file implements vedette proxy --sets. Each line of that file is a command line of its own.

func isProcessFlag(name string) bool {
	return name == "sets" || name == "http-port" || name == "no-handover"
}

// setLine is a valid line of the file.
type setLine struct {
	args     []string
	settings *connSettings
	options  proxy.Options // from proxyOptions
}

// readSetLines returns an error unless all sets of the file could run together.
func readSetLines(c *cli.Context) (lines []setLine, err error) {
	path := c.String("sets")
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for i, text := range strings.Split(string(text), "\n") {
		if text = strings.TrimSpace(text); text == "" || text[0] == '#' {
			continue
		}
		line, err := parseSetLine(c, text)
		for _, earlier := range lines {
			err = cmp.Or(err, checkSetsDiffer(&earlier.options, &line.options))
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
		lines = append(lines, line)
	}
	if len(lines) == 0 { // an editor may have truncated it
		return nil, fmt.Errorf("%s lists no set", path)
	}
	return lines, nil
}

func parseSetLine(parent *cli.Context, text string) (line setLine, err error) {
	if line.args, err = conf.SplitArgs(text); err != nil {
		return line, err
	}
	c, err := setContext(parent, line.args)
	if err != nil {
		return line, err
	}
	if line.settings, err = deploymentSettings(c); err != nil {
		return line, err
	}
	line.options, err = proxyOptions(c, admin.Access{Master: line.settings.value("master"), Timeout: cmp.Or(c.Duration("timeout"), interactiveTimeout)})
	return line, err
}

// setContext parses the options of one set. Those of parent are the defaults.
func setContext(parent *cli.Context, args []string) (_ *cli.Context, err error) {
	command, flags := &cli.Command{Name: "proxy", Flags: proxyFlags()}, flag.NewFlagSet("proxy", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	for _, f := range command.Flags {
		err = cmp.Or(err, f.Apply(flags))
	}
	if err := cmp.Or(err, flags.Parse(args)); err != nil {
		return nil, errors.New(describeFlagError(command.Flags, err))
	}
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	for _, f := range command.Flags {
		name := f.Names()[0]
		switch _, isList := f.(*cli.StringSliceFlag); {
		case given[name] && isProcessFlag(name):
			return nil, fmt.Errorf("--%s belongs on the command line", name)
		case given[name] || !parent.IsSet(name):
		case isList:
			err = cmp.Or(err, flags.Set(name, strings.Join(parent.StringSlice(name), ",")))
		default:
			err = cmp.Or(err, flags.Set(name, parent.String(name)))
		}
	}
	c := cli.NewContext(parent.App, flags, nil)
	c.Context, c.Command = parent.Context, command
	return c, cmp.Or(err, optionsOnly(c))
}

func checkSetsDiffer(a, b *proxy.Options) error {
	ranges := func(o *proxy.Options) []proxy.PortRange {
		return []proxy.PortRange{{First: o.Port, Last: o.Port}, {First: o.ReadPort, Last: o.ReadPort}, o.ShardPorts}
	}
	for _, x := range ranges(a) {
		for _, y := range ranges(b) {
			if x.Contains(y.First) || y.Contains(x.First) {
				return fmt.Errorf("port %d belongs to the set %s", max(x.First, y.First), a.Master)
			}
		}
	}
	switch {
	case a.Master == b.Master:
		return fmt.Errorf("the set %s is listed twice", a.Master)
	case a.UnixSocket != "" && a.UnixSocket == b.UnixSocket:
		return fmt.Errorf("%s belongs to the set %s", a.UnixSocket, a.Master)
	}
	return nil
}

// proxySets follows the file.
type proxySets struct {
	c       *cli.Context
	log     zerolog.Logger
	newLog  func() zerolog.Logger // a set has its own, so that its warnings do not degrade the others
	running atomic.Pointer[[]*runningSet]
	logged  string // why the file is not in effect
}

type runningSet struct {
	args        []string
	options     proxy.Options
	checkStart  func(context.Context) error
	stopReloads context.CancelFunc
}

func serveProxySets(c *cli.Context, service *daemon.Service) error {
	for _, name := range []string{"port", "read-port", "shard-ports", "unixsocket"} {
		if c.IsSet(name) {
			return usagef("with --sets, --%s belongs in the lines of that file (see vedette proxy --help)", name)
		}
	}
	o, err := proxyOptions(c, admin.Access{Master: "*", Timeout: interactiveTimeout})
	if err != nil {
		return err
	}
	reloading, stop := context.WithCancel(c.Context)
	defer stop()
	s := &proxySets{c: c, log: service.Log(), newLog: service.NewLog}
	if err := s.reload(reloading); err != nil {
		return err
	}
	o.Log, o.Store = s.log, service.ProxyStore(!c.Bool("no-handover"))
	o.Sets = func() []*proxy.Options { return s.current(reloading) }
	return service.RunProxy(c.Context, o, s.checkStart)
}

func (s *proxySets) all() []*runningSet { return *cmp.Or(s.running.Load(), new([]*runningSet)) }

// find returns the running set of a line, or nil. Another master name in its profile does not make it a new one.
func (s *proxySets) find(line setLine) *runningSet {
	for _, set := range s.all() {
		if set.options.Master == line.options.Master || slices.Equal(set.args, line.args) {
			return set
		}
	}
	return nil
}

// current implements [proxy.Options.Sets].
func (s *proxySets) current(ctx context.Context) (list []*proxy.Options) {
	if err := s.reload(ctx); err == nil {
		s.logged = ""
	} else if err.Error() != s.logged {
		s.logged = err.Error()
		s.log.Warn().Err(err).Msg("Cannot apply a change of --sets")
	}
	for _, set := range s.all() {
		list = append(list, &set.options)
	}
	return list
}

// reload adds and removes sets. An invalid file changes nothing.
func (s *proxySets) reload(ctx context.Context) error {
	lines, err := readSetLines(s.c)
	if err != nil {
		return err
	}
	var next []*runningSet
	for _, line := range lines {
		name := line.options.Master
		if set := s.find(line); set != nil {
			if next = append(next, set); !slices.Equal(set.args, line.args) {
				err = errors.Join(err, fmt.Errorf("changing the options of %s needs a restart of the proxy", name))
			}
			continue
		}
		reloading, stop := context.WithCancel(ctx)
		o, _, failure := prepareProxy(reloading, line.settings, s.newLog().With().Str("set", name).Logger())
		if failure != nil {
			stop()
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failure))
			continue
		}
		next = append(next, &runningSet{line.args, o, proxyStartChecker(line.settings), stop})
	}
	for _, set := range s.all() {
		if !slices.Contains(next, set) {
			set.stopReloads()
		}
	}
	s.running.Store(&next)
	return err
}

// checkStart is the check of the next start. It may run concurrently with a reload.
func (s *proxySets) checkStart(ctx context.Context) error {
	lines, err := readSetLines(s.c)
	for _, line := range lines {
		check := proxyStartChecker(line.settings)
		if set := s.find(line); set != nil && slices.Equal(set.args, line.args) {
			check = set.checkStart
		}
		if err := check(ctx); err != nil {
			return fmt.Errorf("%s: %w", line.options.Master, err)
		}
	}
	return err
}

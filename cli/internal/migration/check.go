package migration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
)

// The levels of a finding.
const (
	Blocker   = "blocker"   // something would fail or be lost on the target
	Warning   = "warning"   // something would behave differently on the target
	Unchecked = "unchecked" // the server did not provide the information
	Note      = "note"      // a limitation of the check itself
)

// Finding is one result of [Check].
type Finding struct {
	Level   string `json:"level"`
	Area    string `json:"area"` // commands, keys, modules, directives, users, functions, indexes or sentinel
	Subject string `json:"subject,omitempty"`
	Detail  string `json:"detail"`
}

// Report is the result of [Check].
type Report struct {
	Address  string    `json:"address"`
	Server   string    `json:"server"`
	Mode     string    `json:"mode"`
	Target   string    `json:"target"`
	Keys     int64     `json:"keys_scanned"`
	Findings []Finding `json:"findings"`
}

// Count returns the number of findings of a level.
func (r *Report) Count(level string) (n int) {
	for _, f := range r.Findings {
		if f.Level == level {
			n++
		}
	}
	return n
}

// CheckOptions are the options of [Check].
type CheckOptions struct {
	Target   Target
	Rate     int   // keys per second; 0 means unlimited
	MaxKeys  int64 // maximum number of keys to scan; 0 means all
	Progress Progress
	// Merge is set if the target does not join the cluster to which the server may belong.
	Merge bool
	// Sharded is set if the target is a cluster of its own.
	Sharded bool
}

type checker struct {
	CheckOptions
	*server
	report   Report
	role     frontend.Role
	commands map[string]frontend.Doc // Vedette's commands, plus those that ACL rules may name
}

// Check inspects a server or sentinel and reports incompatibilities with the target.
func Check(ctx context.Context, e Endpoint, o CheckOptions) (*Report, error) {
	s, err := connect(ctx, e)
	if err != nil {
		return nil, err
	}
	defer s.conn.Close()
	product, version := s.product()
	c := &checker{CheckOptions: o, server: s, commands: map[string]frontend.Doc{},
		report: Report{Address: e.Addr, Server: product + " " + version, Mode: s.mode(), Target: o.Target.String(), Findings: []Finding{}}}
	type step struct {
		area string
		run  func(context.Context) error
	}
	steps := []step{{"commands", c.checkCommands}, {"modules", c.checkModules}, {"directives", c.checkDirectives},
		{"users", c.checkUsers}, {"functions", c.checkFunctions}, {"indexes", c.checkIndexes}, {"keys", c.checkKeys}}
	if o.Sharded && s.mode() != "cluster" {
		steps = append(steps, step{"commands", c.checkMultiKeyCommands}, step{"commands", c.sampleCommands})
	}
	if s.mode() == "sentinel" {
		c.role, steps = frontend.RoleSentinel, []step{{"users", c.checkUsers}, {"sentinel", c.checkSentinel}}
	}
	for _, d := range c.role.Docs() {
		c.commands[commandName(d)] = d
	}
	c.checkVersion(product)
	for _, step := range steps {
		if err := step.run(ctx); errors.As(err, new(*resp.Error)) {
			c.add(Unchecked, step.area, "", "%v", err)
		} else if err != nil {
			return nil, err
		}
	}
	order := []string{Blocker, Warning, Unchecked, Note}
	slices.SortStableFunc(c.report.Findings, func(a, b Finding) int { return slices.Index(order, a.Level) - slices.Index(order, b.Level) })
	return &c.report, nil
}

func (c *checker) add(level, area, subject, format string, args ...any) {
	c.report.Findings = append(c.report.Findings, Finding{level, area, subject, fmt.Sprintf(format, args...)})
}

// toVedette reports whether the target is Vedette.
func (c *checker) toVedette() bool { return c.Target.product == vedette }

// list sends a command that replies with at least atLeast elements. Proxies and managed services stub commands, so
// any other reply counts as a refusal.
func (c *checker) list(ctx context.Context, atLeast int, args ...any) (resp.Value, error) {
	v, err := c.do(ctx, args...)
	if err == nil && (v.Kind != resp.KindArray || v.Null || len(v.Array) < atLeast) {
		return resp.Value{}, fmt.Errorf("%s: %v: %w", c.Addr, args[0], resp.NewError("unexpected reply"))
	}
	return v, err
}

// requireFeature adds a blocker if the target lacks a feature that is in use.
func (c *checker) requireFeature(f feature, area, subject string) {
	if !c.toVedette() && !c.Target.has(f.since) {
		c.add(Blocker, area, subject, "%s: %s; %s", f.what, f.since, f.remedy)
	}
}

func (c *checker) checkVersion(product string) {
	release, named := ReleaseOf(c.info)
	if !named {
		c.add(Unchecked, "keys", "", "INFO has no version, so the server's encodings and reply fields are unknown")
	} else if newest, isNewer := release.assumed(); isNewer {
		c.add(Warning, "keys", "", "%s is treated as %s, the newest known release. It may store known types in encodings that Vedette "+
			"cannot read: run vedette check-rdb on one of its snapshots", release, newest)
	}
	if newest, isNewer := c.Target.assumed(); isNewer {
		c.add(Warning, "keys", "", "%s is treated as %s, the newest known release", c.Target, newest)
	}
	if v := release.ReplyVersion(); named && product != vedette && c.toVedette() && c.mode() != "sentinel" {
		c.add(Note, "directives", replyversion.Directive, "older clients may reject reply fields that %s lacks: give Vedette "+
			"the directive reply-version %s, as vedette migrate run does", release, v)
	}
	if c.mode() == "" && c.info["cluster_enabled"] == "" {
		c.add(Note, "keys", "", "INFO does not say whether this is a cluster node: if it is, check each master")
	}
	if product != vedette && !c.toVedette() {
		c.add(Unchecked, "keys", "", "this server is not Vedette: whether %s reads its file format is not checked", c.Target)
	}
	if c.mode() == "cluster" {
		c.add(Note, "keys", "", "only this node of the cluster was read: check each master")
	}
}

func (c *checker) checkCommands(ctx context.Context) error {
	v, err := c.do(ctx, "INFO", "commandstats")
	if err != nil {
		return err
	}
	if !strings.Contains(v.Text(), "cmdstat_") { // this check's own INFO would be listed
		c.add(Unchecked, "commands", "", "INFO has no command statistics")
		return nil
	}
	for _, f := range info.Parse(v.Text()) {
		name, ok := f.Command()
		calls := info.Int(info.Pairs(f.Value)["calls"], -1)
		if ok && calls < 0 {
			c.add(Unchecked, "commands", name, "INFO does not say how often it was called")
			continue
		}
		// This check itself sends FT._LIST and CLIENT NO-TOUCH, so their counts say nothing about the
		// application.
		if !ok || calls == 0 || name == "ft._list" || name == "client|no-touch" {
			continue
		}
		// Vedette's proxy also works with servers that lack its commands.
		if name == "proxy.attach" || name == "proxy.tunnel" {
			continue
		}
		d, known := c.commands[name]
		if strings.HasPrefix(name, "_ft.") { // Redis 8 propagates FT.X as _FT.X
			d, known = c.commands[name[1:]]
		}
		switch s := commandSince(d); {
		case !known || d.Summary == "":
			if c.toVedette() {
				c.add(Blocker, "commands", name, "called %d times; Vedette does not support it", calls)
			} else {
				c.add(Warning, "commands", name, "called %d times; it is not built into Vedette, so %s may lack it", calls, c.Target)
			}
		case c.toVedette() || c.Target.has(s):
		// Only a warning: sentinels and client libraries cope without Vedette-only commands and CLIENT
		// subcommands.
		case s == since{} || strings.HasPrefix(name, "client|"):
			c.add(Warning, "commands", name, "called %d times; %s", calls, s)
		default:
			c.add(Blocker, "commands", name, "called %d times; %s. Once clients have stopped using it, send CONFIG RESETSTAT", calls, s)
		}
	}
	c.add(Note, "commands", "", "statistics cover only the time since the last restart or CONFIG RESETSTAT, and do not show options such as SET IFEQ")
	return nil
}

func (c *checker) checkModules(ctx context.Context) error {
	v, err := c.list(ctx, 0, "MODULE", "LIST")
	product, _ := c.product()
	for _, m := range v.Array {
		switch name := fields(m)["name"].Text(); {
		case product == valkey && slices.Contains([]string{"json", "bf", "search"}, name):
			c.add(Unchecked, "modules", name, "Vedette has Redis's variant of this module, and may not read Valkey's encodings. "+
				"Run vedette check-rdb on a snapshot")
		case slices.Contains([]string{"ReJSON", "bf", "timeseries", "search", "vectorset", "lua"}, name):
		case product != vedette:
			c.add(Blocker, "modules", name, "Vedette cannot load native modules")
		default:
			c.requireFeature(featureByID("custom"), "modules", name)
		}
	}
	return err
}

func (c *checker) checkFunctions(ctx context.Context) error {
	if release, named := ReleaseOf(c.info); named && !release.has(featureByID("basic").since) {
		return nil
	}
	v, err := c.list(ctx, 0, "FUNCTION", "LIST", "WITHCODE")
	for _, library := range v.Array {
		f := fields(library)
		name := f["library_name"].Text()
		if engine := f["engine"].Text(); !strings.EqualFold(engine, "lua") {
			c.add(Blocker, "functions", name, "the engine %s is not Lua", engine)
		} else if rdb.UsesServerTable([]byte(f["library_code"].Text())) {
			c.requireFeature(featureByID("lua-server"), "functions", name)
		}
	}
	return err
}

func (c *checker) checkIndexes(ctx context.Context) error {
	if product, _ := c.product(); product != vedette || c.toVedette() {
		return nil
	}
	v, err := c.list(ctx, 0, "FT._LIST")
	for _, name := range texts(v) {
		c.requireFeature(featureByID("index"), "indexes", name)
	}
	return err
}

func (c *checker) checkSentinel(ctx context.Context) error {
	c.add(Note, "directives", "", "a sentinel does not report its directives: run vedette check on its sentinel.conf")
	v, err := c.list(ctx, 0, "SENTINEL", "MASTERS")
	if err != nil {
		return err
	}
	groups := map[string][]string{} // master names, grouped by the set of peer sentinels
	for _, master := range v.Array {
		f := fields(master)
		name := f["name"].Text()
		if !c.toVedette() && f["no-loss"].Text() == "yes" {
			c.add(Blocker, "sentinel", name, "only Vedette has no-loss mode: disable it first")
		}
		peers, err := c.list(ctx, 0, "SENTINEL", "SENTINELS", name)
		if err != nil {
			return err
		}
		var ids []string
		for _, peer := range peers.Array {
			ids = append(ids, fields(peer)["runid"].Text())
		}
		slices.Sort(ids)
		group := strings.Join(ids, " ")
		groups[group] = append(groups[group], name)
	}
	if c.toVedette() && len(groups) > 1 {
		c.add(Warning, "sentinel", strings.Join(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(groups))...))), ", "),
			"these masters have different sets of sentinels, but all sentinels of a Vedette cluster monitor the same masters")
	}
	return nil
}

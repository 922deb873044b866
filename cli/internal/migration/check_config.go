package migration

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/config"
)

// foreignDefaults are defaults of Redis 8 and Valkey 9 for directives that have no effect in Vedette.
// A directive that has its default is not worth a warning.
const foreignDefaults = " active-defrag-cycle-us=500 array-slice-size=4096 array-sparse-kmax=10 array-sparse-kmin=5" +
	" cluster-blacklist-ttl=60 cluster-config-save-behavior=sync cluster-manual-failover-timeout=5000" +
	" cluster-slot-migration-handoff-max-lag-bytes=1048576 cluster-slot-migration-log-max-len=1000" +
	" cluster-slot-migration-write-pause-timeout=10000 log-format=legacy log-timestamp-format=legacy lookahead=16" +
	" prefetch-batch-max-size=16 rdb-version-check=strict rdma-completion-vector=-1 rdma-rx-size=1048576" +
	" replica-lazy-flush=yes slave-lazy-flush=yes slowlog-entry-max-argc=32 slowlog-entry-max-string-len=128 "

const oneDatabase = "a Vedette cluster has only database 0. This blocks only replacing the nodes in place: vedette migrate run copies all databases"

func (c *checker) checkDirectives(ctx context.Context) error {
	v, err := c.list(ctx, 2, "CONFIG", "GET", "*")
	values, ours := fields(v), config.New()
	product, _ := c.product()
	if _, complete := values["dir"]; !complete && err == nil && product == vedette {
		_, err = c.list(ctx, 2, "CONFIG", "GET", "dir") // refused if config-get-without-permission has shortened the list
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value, defaults := values[name].Text(), ours.Get(name)
		known := len(defaults) > 0
		switch {
		case value == "" || name == "dir" || known && value == defaults[0].Value: // dir is a path on another host
		case c.Merge && strings.HasPrefix(name, "cluster-"):
		case name == "cluster-databases" && c.toVedette():
			c.add(Blocker, "directives", name, oneDatabase)
		case c.toVedette() && product != vedette:
			c.tryDirective(name, value, known)
		case !c.toVedette() && known && !c.Target.has(directiveSince(name, value)):
			c.add(Blocker, "directives", name, "this setting %s; remove it from the file", strings.Replace(directiveSince(name, value).String(), "only Vedette has it", "exists only in Vedette", 1))
		}
	}
	if err == nil {
		c.add(Note, "directives", "", "CONFIG GET does not show rename-command, include and hidden directives: run vedette check on the file")
	}
	return err
}

// tryDirective loads one directive the way the server would. Values are not reported: they may be secret.
func (c *checker) tryDirective(name, value string, known bool) {
	cfg, err := config.Load("", []conf.Directive{{Name: name, Args: []string{value}}})
	var refused *conf.Error
	switch {
	case errors.As(err, &refused) && !known && strings.HasPrefix(refused.Err.Error(), "Bad directive"):
		c.add(Warning, "directives", name, "unknown to Vedette, which refuses to start with this directive in its configuration file")
	case refused != nil:
		c.add(Blocker, "directives", name, "%v", refused.Err)
	case err != nil:
		c.add(Blocker, "directives", name, "%v", err)
	case strings.Contains(foreignDefaults, " "+name+"="+value+" ") || !known && (value == "no" || value == "0"):
	default:
		for _, idle := range cfg.Idle() {
			_, reason, _ := strings.Cut(idle, " ")
			c.add(Warning, "directives", name, "accepted, but has no effect %s", reason)
		}
	}
}

func (c *checker) checkUsers(ctx context.Context) error {
	v, err := c.list(ctx, 1, "ACL", "LIST")
	for _, line := range texts(v) {
		user := acl.ParseListed(line)
		if !c.toVedette() {
			c.checkRules(user)
		} else if product, _ := c.product(); product == vedette {
			continue
		} else if err := acl.New(c.role.ACL()).SetLine(user); err != nil {
			c.add(Blocker, "users", user.Name, "%v", err)
		}
	}
	return err
}

// checkRules finds the rules of a user that the target would refuse.
func (c *checker) checkRules(user acl.Line) {
	for rule := range strings.FieldsSeq(strings.Join(user.Rules, " ")) {
		rule = strings.Trim(rule, "()")
		needs := since{"7.0", "7.2"}
		switch name := strings.TrimLeft(rule, "+-"); {
		case rule == "resetdbs" || strings.HasPrefix(rule, "db="):
			c.requireFeature(featureByID("acl-databases"), "users", user.Name)
		case name == rule:
		case name == "@array":
			needs = since{"8.8", ""}
		case slices.Contains(strings.Fields("@json @bloom @cuckoo @cms @topk @tdigest @timeseries @search"), name):
			needs = since{"8.0", ""}
		case c.commands[name].Name != "":
			needs = commandSince(c.commands[name])
		}
		if !c.Target.has(needs) {
			c.add(Blocker, "users", user.Name, "the rule %s: %s", rule, needs)
		}
	}
}

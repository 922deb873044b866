package importer

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// Invariant: an imported password allows no more on the target than on the source.
//
// The same rules can allow more on the target: the source may hide commands with rename-command, its categories may
// differ, and it lacks newer commands. Redis 7.0 may even list a read-only user as "+@hash -hset -hdel ...", which
// would allow HGETDEL. So each user of the source is translated as it is read.

// commandTable describes how the source sees the target's commands.
type commandTable struct {
	commands []sourceCommand
	acl      *acl.Commands // with the source's categories
	// noChannelRules is set before Redis 6.2, where every user has all channels.
	noChannelRules bool
}

type sourceCommand struct {
	name       string
	categories []string // on the target
	container  bool
	hidden     bool // the source's release has it, but not under this name
	newer      bool // the source's release lacks it
}

// readCommandTable asks the source for each command by name, because a plain COMMAND also lists renamed ones. If the
// source refuses, listed is false, and the table has the commands of its release.
func readCommandTable(sh shard) (t *commandTable, listed bool, err error) {
	args := []any{"COMMAND", "INFO"}
	for _, c := range frontend.RoleServer.ACL().List() {
		if !strings.Contains(c.Name, "|") {
			args = append(args, c.Name)
		}
	}
	v, err := sh.do(args...)
	if err != nil && !isReply(err) {
		return nil, false, err
	}
	categories := map[string][]string{}
	addCategories(categories, v)
	return newCommandTable(sh.fields, categories), len(categories) > 0, nil
}

// addCategories adds the ACL categories of each command in a reply of COMMAND.
func addCategories(all map[string][]string, reply resp.Value) {
	const categoriesAt, subcommandsAt = 6, 9
	for _, c := range reply.Array {
		if len(c.Array) > categoriesAt {
			var names []string
			for _, category := range c.Array[categoriesAt].Array {
				names = append(names, strings.TrimPrefix(category.Text(), "@"))
			}
			all[strings.ToLower(c.Array[0].Text())] = names
		}
		if len(c.Array) > subcommandsAt {
			addCategories(all, c.Array[subcommandsAt])
		}
	}
}

func newCommandTable(f fields, listed map[string][]string) *commandTable {
	release, named := migration.ReleaseOf(f)
	before := func(v replyversion.Version) bool { return named && !release.ReplyVersion().Has(v) }
	t := &commandTable{noChannelRules: before(replyversion.Redis62)}
	list, docs := slices.Clone(frontend.RoleServer.ACL().List()), frontend.RoleServer.Docs()
	for id, own := range list {
		container, _, isSub := strings.Cut(own.Name, "|")
		categories, has := listed[own.Name]
		if isSub && before(replyversion.Redis70) { // subcommands have no entries yet
			categories, has = listed[container]
		}
		c := sourceCommand{name: own.Name, categories: own.Categories}
		var parent sourceCommand
		if isSub {
			p := &t.commands[frontend.RoleServer.ACL().ID(container)]
			p.container, parent = true, *p
		}
		switch included := release.Includes(docs[id]); {
		case has:
			list[id].Categories = categories
		case len(listed) == 0:
			c.newer = !included
		case parent.hidden, included && !isSub:
			c.hidden = true
		default:
			c.newer = true
		}
		t.commands = append(t.commands, c)
	}
	t.acl = acl.NewCommands(list)
	return t
}

// translate returns u with the rules that give it no more on the target than it has on the source.
func (t *commandTable) translate(u desired.User) desired.User {
	u = u.With(t.denials(u.Commands)...)
	for i, rule := range u.Other {
		if inner, isSelector := strings.CutPrefix(strings.TrimSuffix(rule, ")"), "("); isSelector {
			u.Other[i] = "(" + strings.Join(append([]string{inner}, t.denials(strings.Fields(inner))...), " ") + ")"
		}
	}
	if t.noChannelRules {
		u = u.With("&*")
	}
	return u
}

// denials returns the rules to append to those of one selector.
func (t *commandTable) denials(rules []string) (denied []string) {
	source, target := acl.Preview(t.acl, rules), acl.Preview(frontend.RoleServer.ACL(), rules)
	var present, forbidden []sourceCommand
	for _, c := range t.commands {
		if !c.newer && !c.container {
			if present = append(present, c); c.hidden || !source.MayRun(c.name) {
				forbidden = append(forbidden, c)
			}
		}
	}
	for _, c := range t.commands {
		container, _, _ := strings.Cut(c.name, "|")
		inPart := c.hidden && slices.ContainsFunc(rules, func(r string) bool { return strings.HasPrefix(r, "+"+c.name+"|") })
		switch {
		case !target.MayRun(c.name) && !inPart, slices.Contains(denied, "-"+container), c.container && !c.hidden:
		case c.hidden, !c.newer && !source.MayRun(c.name), c.newer && c.replacesAny(forbidden, present):
			denied = append(denied, "-"+c.name)
		}
	}
	return denied
}

// replacesAny reports whether c, which the source lacks, might do the work of a forbidden command: both are
// dangerous, or both read or both write the same type. A type that the source lacks counts as any type.
func (c sourceCommand) replacesAny(forbidden, present []sourceCommand) bool {
	shares := func(d sourceCommand, categories ...string) bool {
		return slices.ContainsFunc(categories, func(name string) bool {
			return slices.Contains(c.categories, name) && slices.Contains(d.categories, name)
		})
	}
	sameType := func(d sourceCommand) bool {
		return shares(d, "string", "bitmap", "hash", "list", "set", "sortedset", "geo", "hyperloglog", "stream")
	}
	newType := !slices.ContainsFunc(present, sameType)
	return slices.ContainsFunc(forbidden, func(d sourceCommand) bool {
		if slices.Contains(d.categories, "dangerous") {
			return shares(d, "dangerous") && (slices.Contains(c.categories, "admin") ||
				shares(d, "read", "write") && !slices.Contains(d.categories, "admin"))
		}
		deletes := d.name == "del" && strings.HasPrefix(c.name, "del")
		return shares(d, "read", "write") && (newType || sameType(d) || deletes)
	})
}

func preview(u desired.User) *acl.User {
	return acl.Preview(frontend.RoleServer.ACL(), u.Permissions())
}

// exceeds reports whether u may allow something that limit does not.
func exceeds(u, limit desired.User) bool { return !preview(limit).Covers(preview(u)) }

// restrictDefault returns the command after which the target's default user no longer exceeds the source's.
func restrictDefault(source, target desired.User) string {
	const maxListed = 20
	var rules []string
	has, limit := preview(target), preview(source)
	for _, c := range frontend.RoleServer.ACL().List() {
		if container, _, _ := strings.Cut(c.Name, "|"); has.MayRun(c.Name) && !limit.MayRun(c.Name) && !slices.Contains(rules, "-"+container) {
			rules = append(rules, "-"+c.Name)
		}
	}
	if len(rules) > maxListed || exceeds(target.With(rules...), source) {
		rules = append([]string{"resetkeys", "resetchannels", "clearselectors", "-@all"}, source.Permissions()...)
		if limit.MayRun("config|set") && !has.MayRun("config|set") { // the target's own password must not gain this
			if rules = append(rules, "-@admin"); limit.MayRun("role") {
				rules = append(rules, "+role")
			}
		}
	}
	command := "vedette user set default on"
	for _, rule := range rules {
		command += " " + shellquote.Quote(rule)
	}
	return command
}

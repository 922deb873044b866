package importer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/replyversion"
)

// offer finds the users and the settings that applications may depend on, and that the target lacks.
func (v *Survey) offer(ctx context.Context, masters shards, target *conn) error {
	both, err := readSides(ctx, masters, target)
	if err != nil {
		return err
	}
	from, to, databases := both.source.Settings, both.target.Settings, "databases"
	if v.Cluster() {
		databases = "cluster-databases"
	}
	v.checkDatabases(masters, info.Int(from[databases], 0), info.Int(to["databases"], 0))
	if limit := info.Int(from["maxmemory"], 0); limit > 0 {
		n := int64(max(v.TargetShards, 1))
		from["maxmemory"] = fmt.Sprint(masters.maxMemory(limit, n*info.Int(to["repl-backlog-size"], 0)) / n)
	}
	v.Settings, v.targetMaxMemory = map[string]string{}, info.Int(to["maxmemory"], 0)
	if from["maxmemory"] == "0" && v.targetMaxMemory > 0 {
		delete(from, "maxmemory")                     // the limit keeps the kernel from killing the target
		if from["maxmemory-policy"] != "noeviction" { // it has evicted nothing so far
			delete(from, "maxmemory-policy")
		}
		v.warn("directives", "maxmemory", fmt.Sprintf("the source has no limit, and the target keeps its %.1f MB, at which it "+
			"refuses writes or evicts keys: review maxmemory and maxmemory-policy", float64(v.targetMaxMemory)/1e6))
	}
	for name := range strings.FieldsSeq("maxmemory maxmemory-policy notify-keyspace-events timeout proto-max-bulk-len") {
		if value, ok := from[name]; ok && value != to[name] {
			v.Settings[name] = value
		}
	}
	if v.Replace && to["rescue-files"] == "0" {
		v.warn("directives", "rescue-files", "it is 0 on the target, so --replace keeps no copy of the target's data")
	}
	v.offerReplyVersion(masters[0].fields, from[replyversion.Directive], to[replyversion.Directive])
	v.offerUsers(both)
	return nil
}

// offerReplyVersion takes the reply-version of each side, which is empty if it has no such setting.
func (v *Survey) offerReplyVersion(f fields, source, target string) {
	if release, named := migration.ReleaseOf(f); named && f["vedette_version"] == "" {
		source = release.ReplyVersion().String()
	}
	switch {
	case source == "" || source == target:
	case target == replyversion.Latest.String():
		v.ReplyVersion = source
	case target == "":
		v.warn("directives", replyversion.Directive, "the target does not report this setting, so older clients may reject its replies: upgrade it")
	default:
		v.warn("directives", replyversion.Directive, fmt.Sprintf("the target keeps %s. To match the source: vedette config set reply-version %s", target, source))
	}
}

// SetReplyVersion gives the target's replies the fields that the source's have. A migration also works without that,
// for example if the sentinels may not manage settings.
func (d *Driver) SetReplyVersion(v *Survey) (warning string) {
	if v.ReplyVersion == "" {
		return ""
	}
	if err := d.Import(desired.Change{Op: desired.SetSettings, Settings: map[string]string{replyversion.Directive: v.ReplyVersion}}); err != nil {
		return fmt.Sprintf("older clients may reject the target's replies until each of its servers has reply-version %s: %v", v.ReplyVersion, err)
	}
	return ""
}

func (v *Survey) offerUsers(both sides) {
	source, target := both.source.Users, both.target.Users
	add := func(level, name, detail string) {
		v.userFindings = append(v.userFindings, migration.Finding{Level: level, Area: "users", Subject: name, Detail: detail})
	}
	if v.Baseline = newUserBaseline(source, target); source == nil || target == nil {
		add(migration.Warning, "", "none is imported, because a side refuses ACL LIST")
		return
	}
	v.Users = UserBaseline{}.reimports(source, target)
	for _, name := range slices.Sorted(maps.Keys(source)) {
		u := source[name]
		switch existing, exists := target[name]; {
		case slices.Contains(both.uneven, name):
			v.warn("users", name, "it differs among the source's shards, and is not imported")
		case !u.Enabled || exists && slices.Equal(u.Rules(), existing.Rules()):
		case u.NoPass:
			v.warn("users", name, "it has no password, and is not imported; its clients need credentials of the target")
		case !exists:
		case name != desired.DefaultUser:
			v.warn("users", name, "the target has another user of that name, which is kept")
		case existing.NoPass:
			v.warn("users", name, "it needs a password on the source, but none on the target")
		case len(extraHashes(u, existing)) > 0 && exceeds(existing, u):
			add(migration.Blocker, name, "its password is not imported, because it would allow more on the target. "+
				"To restrict the target's user, with its own passwords: "+restrictDefault(u, existing))
		}
	}
	if both.unlisted && len(v.Users) > 0 {
		add(migration.Warning, "", "the source refuses COMMAND INFO, so imported users are not denied the commands that it hides with rename-command")
	}
	const byCertificate = "tls-auth-clients-user"
	if field := both.target.Settings[byCertificate]; len(v.Users) > 0 && field != "" && field != "off" && field != both.source.Settings[byCertificate] {
		add(migration.Warning, "", "the target has "+byCertificate+", so a certificate that names an imported user needs no password")
	}
}

// CheckImports adds the findings that depend on the --import-* options.
func (v *Survey) CheckImports(users, settings bool) {
	if users {
		v.Findings = append(v.Findings, v.userFindings...)
	}
	limit := v.targetMaxMemory
	if settings {
		limit = info.Int(v.Settings["maxmemory"], limit)
	}
	if limit *= int64(max(v.TargetShards, 1)); limit > 0 && v.datasetBytes > limit {
		v.Findings = append(v.Findings, migration.Finding{Level: migration.Blocker, Area: "directives", Subject: "maxmemory", Detail: fmt.Sprintf(
			"the source's dataset takes %.1f MB, and the target's limit is %.1f MB: raise it with vedette config set maxmemory",
			float64(v.datasetBytes)/1e6, float64(limit)/1e6)})
	}
}

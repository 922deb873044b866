package deployfile

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// DefaultKeep is the period that vedette backup run keeps without --keep or --keep-last.
const DefaultKeep = "7d"

// Retention returns the options that say which backups stay, with their default.
func (b *Backup) Retention() map[string]string {
	options := maps.Clone(b.Options)
	maps.DeleteFunc(options, func(name, _ string) bool { return !strings.HasPrefix(name, "keep") })
	if options["keep"]+options["keep-last"] == "" {
		return mapWith(options, "keep", DefaultKeep)
	}
	return options
}

func mapWith(m map[string]string, key, value string) map[string]string {
	with := map[string]string{key: value}
	maps.Copy(with, m)
	return with
}

// KeepsLessThan returns the first retention option that is lower than that of before, or "".
func (b *Backup) KeepsLessThan(before *Backup) string {
	amount := func(value string) int64 {
		period, _ := conf.ParsePeriod(value)
		count, _ := strconv.ParseInt(value, 10, 64)
		return cmp.Or(int64(period), count)
	}
	now, then := b.Retention(), before.Retention()
	for _, name := range slices.Sorted(maps.Keys(then)) {
		if amount(now[name]) < amount(then[name]) {
			return name
		}
	}
	return ""
}

// PruneArguments returns the arguments of vedette backup prune for the backups of b, under the retention of policy.
func (b *Backup) PruneArguments(policy *Backup) []string {
	only := Backup{To: b.To, Options: policy.Retention()}
	maps.Copy(only.Options, b.Spec().Store)
	return only.Spec().Arguments()
}

package config

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// A rewrite modifies only the main file, because included files may be shared with other sentinels.
// Included settings that are still current are not repeated. Changed ones are overridden by lines
// appended to the main file.

// applyIncludeOverrides records the directives from included files, and returns ds without those that a
// rewrite has overridden in the main file.
func (c *Conf) applyIncludeOverrides(ds []conf.Directive) []conf.Directive {
	if !slices.ContainsFunc(ds, func(d conf.Directive) bool { return d.Included }) {
		return ds
	}
	named := perMasterDirectives()
	c.included = map[string][]string{}
	replaced := map[string]bool{}
	kept := make([]conf.Directive, 0, len(ds))
	for _, d := range slices.Backward(ds) {
		key, keep := rewriteKey(d, named)
		switch {
		case keep:
		case d.Included:
			c.included[key] = append(c.included[key], canonicalLine(d))
			if replaced[key] {
				continue
			}
		case d.Generated:
			replaced[key] = true
		}
		kept = append(kept, d)
	}
	for _, lines := range c.included {
		slices.Reverse(lines)
	}
	slices.Reverse(kept)
	return kept
}

// canonicalLine formats d as a rewrite would.
func canonicalLine(d conf.Directive) string {
	words := []string{d.Name}
	for i, a := range d.Args {
		if d.Name == "sentinel" && i == 0 {
			a = strings.ToLower(a)
		}
		words = append(words, conf.QuoteIfNeeded(a))
	}
	return strings.Join(words, " ")
}

// writeOverrides adds to f the lines that differ from their included counterparts, and drops overrides
// that are no longer needed.
func writeOverrides(f *conf.File, lines []confLine, included map[string][]string) {
	var keys []string
	current := map[string][]string{}
	for _, l := range lines {
		if current[l.key] == nil {
			keys = append(keys, l.key)
		}
		current[l.key] = append(current[l.key], l.text)
	}
	for _, key := range keys {
		if slices.Equal(current[key], included[key]) {
			f.Drop(key)
		} else {
			f.Override(key, current[key]...)
		}
	}
}

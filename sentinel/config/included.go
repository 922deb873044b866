package config

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// A rewrite changes the main file only: other sentinels may have the included ones, too. What these
// say and is in force gets no line there. What has changed gets lines at the end, which count instead.

// sortIncluded takes note of what included files say, and returns ds without those lines of them that
// a rewrite of the main file has replaced.
func (c *Conf) sortIncluded(ds []conf.Directive) []conf.Directive {
	if !slices.ContainsFunc(ds, func(d conf.Directive) bool { return d.Included }) {
		return ds
	}
	named := namingDirectives()
	c.included = map[string][]string{}
	replaced := map[string]bool{}
	kept := make([]conf.Directive, 0, len(ds))
	for _, d := range slices.Backward(ds) {
		key, operators := rewriteKey(d, named)
		switch {
		case operators:
		case d.Included:
			c.included[key] = append(c.included[key], wordsOf(d))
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

// wordsOf is a line as a rewrite would write it.
func wordsOf(d conf.Directive) string {
	words := []string{d.Name}
	for i, a := range d.Args {
		if d.Name == "sentinel" && i == 0 {
			a = strings.ToLower(a)
		}
		words = append(words, conf.QuoteIfNeeded(a))
	}
	return strings.Join(words, " ")
}

// putOver gives f the lines whose keys included files have, too.
func putOver(f *conf.File, lines []confLine, included map[string][]string) {
	var keys []string
	now := map[string][]string{}
	for _, l := range lines {
		if now[l.key] == nil {
			keys = append(keys, l.key)
		}
		now[l.key] = append(now[l.key], l.text)
	}
	for _, key := range keys {
		if slices.Equal(now[key], included[key]) {
			f.Drop(key)
		} else {
			f.Override(key, now[key]...)
		}
	}
}

// Package replyversion defines the values of the directive reply-version, which omits the reply fields that Redis
// added after a given release. Many clients reject a reply that has a field they do not know.
//
// It affects only which fields a reply has. docs/reference/reply-version.md lists them, and a test compares that list
// with the server's replies.
package replyversion

import (
	"fmt"
	"slices"
	"strings"
)

// Directive is the name of the setting.
const Directive = "reply-version"

// Version is a Redis release, as 100 × major + minor. The zero value is [Latest].
type Version int

// The releases that added fields, and two special values.
const (
	Latest  Version = 0
	Redis60 Version = 600
	Redis62 Version = 602
	Redis70 Version = 700
	Redis72 Version = 702
	Redis74 Version = 704
	Valkey  Version = 799 // Valkey 8 and 9 have the fields of Redis 7.4, and their own
	Redis86 Version = 806
	Redis88 Version = 808
)

// Releases returns the Redis releases that the directive accepts, oldest first.
func Releases() []Version {
	return []Version{500, Redis60, Redis62, Redis70, Redis72, Redis74, 800, 802, 804, Redis86, Redis88}
}

// All returns all values of the directive.
func All() []Version { return append(Releases(), Valkey, Latest) }

func (v Version) String() string {
	switch v {
	case Latest:
		return "latest"
	case Valkey:
		return "valkey"
	}
	return fmt.Sprintf("%d.%d", int(v/100), int(v%100))
}

// Has reports whether replies have the fields that a release added.
func (v Version) Has(release Version) bool {
	return v == Latest || v == release || v > release && release != Valkey
}

// Count returns n if replies have the fields that a release added, and otherwise 0.
func (v Version) Count(release Version, n int) int {
	if v.Has(release) {
		return n
	}
	return 0
}

// ClientLine removes the newer fields from a line of CLIENT LIST, given without its newline.
func (v Version) ClientLine(line string) string {
	if v == Latest {
		return line
	}
	return strings.Join(slices.DeleteFunc(strings.Split(line, " "), func(field string) bool {
		switch name, _, _ := strings.Cut(field, "="); name {
		case "user":
			return !v.Has(Redis60)
		case "laddr", "argv-mem", "tot-mem", "redir":
			return !v.Has(Redis62)
		case "ssub", "multi-mem", "rbs", "rbp", "resp":
			return !v.Has(Redis70)
		case "lib-name", "lib-ver":
			return !v.Has(Redis72)
		case "watch":
			return !v.Has(Redis74)
		case "capa":
			return !v.Has(Valkey)
		}
		return false
	}), " ")
}

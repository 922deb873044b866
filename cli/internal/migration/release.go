package migration

import (
	"regexp"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/replyversion"
)

var versionPattern = regexp.MustCompile(`^[1-9]\d{0,3}(\.\d{1,4}){0,2}$`)

// ReleaseOf returns the Redis or Valkey release that a server's INFO names, and false if it names none.
func ReleaseOf(info map[string]string) (Target, bool) {
	t := Target{redis, info["redis_version"]}
	if version, ok := info["valkey_version"]; ok {
		t = Target{valkey, version}
	}
	t.version, _, _ = strings.Cut(t.version, "-")
	return t, versionPattern.MatchString(t.version)
}

// assumed returns the newest known release of t's product, and whether t is newer. Such a release is assumed to
// have the same features.
func (t Target) assumed() (newest Target, isNewer bool) {
	for _, name := range slices.Backward(Targets()) {
		if version, ok := strings.CutPrefix(name, t.product+"-"); ok {
			return Target{t.product, version}, versionPattern.MatchString(t.version) && compareVersions(t.version, version) > 0
		}
	}
	return t, false
}

// Includes reports whether every build of the release has a command. Modules are optional, and so are the commands
// that a patch release added.
func (t Target) Includes(d frontend.Doc) bool {
	optional := strings.Contains(d.Name, ".") || strings.HasPrefix(d.Group, "vector") || d.Module != "" ||
		!strings.HasSuffix(d.Since, ".0") && compareVersions(d.Since, t.version) == 0
	return !optional && t.has(commandSince(d))
}

// ReplyVersion returns the reply-version with which replies have no field that the release lacks.
func (t Target) ReplyVersion() replyversion.Version {
	if t.product == valkey && compareVersions(t.version, "8.0") >= 0 {
		return replyversion.Valkey
	}
	releases := replyversion.Releases()
	for _, v := range slices.Backward(releases) {
		if compareVersions(t.version, v.String()) >= 0 {
			return v
		}
	}
	return releases[0]
}

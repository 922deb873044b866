package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

const (
	publishedPairs = 3
	quotedPairs    = 5 // for the rows that the README quotes
	// releaseFile declares the current release. The path is relative to the repository.
	releaseFile = "cli/version.go"
)

// publication selects the cases of a suite that docs/reference/figures.md shows.
type publication struct {
	cases, quoted string // regular expressions for whole case names
	pairs         int
}

// publications returns the published suites by name.
func publications() map[string]publication {
	all := publication{cases: ".*", pairs: publishedPairs}
	return map[string]publication{
		"faults":    {"(planned|kill|freeze|partition|replica-host|hung-disk)(-leader)?|planned-idle|app-link", "planned|kill|freeze|replica-host", publishedPairs},
		"recovery":  {"(restart|kill|freeze|kill-all)-200", "", publishedPairs},
		"soak":      {soakCase, "", 1},
		"reference": {".*", ".et-100B-c50-P1", publishedPairs},
		"serving":   {".et-100B-c(1|50)-P(1|16)", "", publishedPairs},
		"backup":    {"(create|verify|to-dir|to-empty|to-set)-500MB|" + streamCost + "|" + recoveryPoint, "", publishedPairs},

		"overredis": all, "cloud": all, "idle": all, "memory": all, "cache": all, "standby": all, "sentinels": all,
		"applications": all, "proxyshards": all, "fleet": all,
	}
}

// requiredPairs returns how many pairs a case needs, or 0 if it is not published.
func (p publication) requiredPairs(name string) int {
	matches := func(pattern string) bool { return regexp.MustCompile("^(" + pattern + ")$").MatchString(name) }
	switch {
	case matches(p.quoted):
		return quotedPairs
	case matches(p.cases):
		return p.pairs
	}
	return 0
}

// needing returns the cases that need at least that many pairs.
func (p publication) needing(pairs int, cases []benchCase) []benchCase {
	return slices.DeleteFunc(slices.Clone(cases), func(c benchCase) bool { return p.requiredPairs(c.name) < pairs })
}

// check returns the reason why the results of the published cases must not be published, or nil.
func (p publication) check(j *journal, cases []benchCase, release string) error {
	for _, e := range j.entries {
		if err := e.origin.check(release); err != nil {
			return err
		}
	}
	if origins := j.origins(); len(origins) > 1 {
		return fmt.Errorf("the results mix commits: %s", strings.Join(origins, "; "))
	}
	for _, c := range cases {
		got, want := j.completePairs(c.name), p.requiredPairs(c.name)
		if got < want {
			return fmt.Errorf("%s has %d of %d pairs", c.name, got, want)
		}
		if want == quotedPairs && !j.has(c.name, redisSide, 0) {
			return fmt.Errorf("%s was measured without Redis", c.name)
		}
	}
	return nil
}

// origin identifies the binary and the flags that produced a result.
type origin struct {
	Version   string `json:"version"`
	Commit    string `json:"commit,omitempty"`
	Modified  bool   `json:"modified,omitempty"`
	Quick     bool   `json:"quick,omitempty"`
	ProxyArgs string `json:"proxy_args,omitempty"`
}

// identify asks the measured binary for its version.
func identify(ctx context.Context, o *options) (origin, error) {
	out, err := exec.CommandContext(ctx, o.vedette, "version").Output()
	if err != nil {
		return origin{}, fmt.Errorf("%s version: %w", o.vedette, err)
	}
	from := parseVersion(string(out))
	from.Quick, from.ProxyArgs = o.quick, strings.Join(o.proxyArgs, " ")
	return from, nil
}

// parseVersion parses the output of `vedette version`. Unknown fields stay empty.
func parseVersion(text string) origin {
	m := regexp.MustCompile(`^vedette ([^+ ]+)(?:\+\d+\.(\w+)(\.modified)?)? `).FindStringSubmatch(text)
	if m == nil {
		return origin{}
	}
	return origin{Version: m[1], Commit: m[2], Modified: m[3] != ""}
}

func (o origin) describe() string {
	text := fmt.Sprintf("Vedette %s, commit `%s`", o.Version, o.Commit)
	switch {
	case o.Commit == "":
		return "Commit not recorded"
	case o.Modified:
		return text + ", modified"
	}
	return text
}

// check returns the reason why a result must not be published, or nil.
func (o origin) check(release string) error {
	switch {
	case o.Quick:
		return errors.New("runs with -quick are meaningless")
	case o.ProxyArgs != "":
		return errors.New("runs with -proxy-args depart from the reference deployment")
	case o.Commit == "":
		return errors.New("the binary names no commit: build it with make build in a Git clone")
	case o.Version != release:
		return fmt.Errorf("the binary is from release %s, not %s", o.Version, release)
	case o.Modified:
		return errors.New("the binary was built from a modified tree")
	}
	return nil
}

func currentRelease() (string, error) {
	text, err := os.ReadFile(releaseFile)
	if err != nil {
		return "", fmt.Errorf("-write must run in the repository's root: %w", err)
	}
	m := regexp.MustCompile(`const release = "(.+)"`).FindSubmatch(text)
	if m == nil {
		return "", fmt.Errorf("%s declares no release", releaseFile)
	}
	return string(m[1]), nil
}

package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// A revision identifies the source that a test ran on: a commit, followed by "+" and a hash if the working
// tree differs from it.
type revision string

// unknownRevision is that of a source tree without git. Its results never count for a later run.
const unknownRevision revision = "unknown"

func (r revision) isCommit() bool { return !strings.Contains(string(r), "+") }

// commitLength is fixed, because git's own abbreviation grows with the repository.
const commitLength = 10

// revisions is the set of those whose results count for this run.
type revisions map[revision]bool

func currentRevision() revision {
	commit, headErr := git("rev-parse", "HEAD")
	changes, diffErr := git("diff", "--binary", "HEAD")
	untracked, listErr := git("ls-files", "--others", "--exclude-standard", "-z")
	if headErr != nil || diffErr != nil || listErr != nil {
		return unknownRevision
	}
	if changes == "" && untracked == "" {
		return revision(commit[:commitLength])
	}
	sum := sha256.New()
	fmt.Fprint(sum, changes)
	for name := range strings.SplitSeq(untracked, "\x00") {
		text, _ := os.ReadFile(name) // an unreadable file counts by its name
		fmt.Fprintf(sum, "%q %q", name, text)
	}
	return revision(fmt.Sprintf("%s+%x", commit[:commitLength], sum.Sum(nil)[:4]))
}

// revisionsSince returns the current revision and, if first is set, the commits from that one to HEAD.
func revisionsSince(first string, current revision) (revisions, error) {
	trusted := revisions{current: current != unknownRevision}
	if first == "" {
		return trusted, nil
	}
	commit, err := git("rev-parse", "--verify", "--end-of-options", first+"^{commit}")
	if err != nil {
		return nil, fmt.Errorf("%q is not a commit", first)
	}
	if _, err := git("merge-base", "--is-ancestor", commit, "HEAD"); err != nil {
		return nil, fmt.Errorf("%s is not an ancestor of HEAD", first)
	}
	later, err := git("rev-list", "--ancestry-path", commit+"..HEAD")
	for hash := range strings.FieldsSeq(commit + " " + later) {
		trusted[revision(hash[:commitLength])] = true
	}
	return trusted, err
}

func git(args ...string) (string, error) {
	out, err := exec.Command("git", args...).Output()
	return strings.TrimSpace(string(out)), err
}

package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// This file decides what to run. It does no I/O.

// A job is a top-level test in one variant.
type job struct {
	Variant string `json:",omitempty"`
	Package string // its directory
	Test    string
}

func (j job) String() string {
	if j.Variant == "" {
		return j.Package + " " + j.Test
	}
	return fmt.Sprintf("%s %s (%s)", j.Package, j.Test, j.Variant)
}

// work is a stage, and the jobs to run in it.
type work struct {
	stage stage
	jobs  []job
	// others are the names of the remaining tests in the stage's packages.
	others []string
}

func countJobs(all []work) (n int) {
	for _, w := range all {
		n += len(w.jobs)
	}
	return n
}

// workOf returns everything that a stage can run.
func workOf(s stage, packages []*sourcePackage) work {
	w := work{stage: s}
	only, except := regexp.MustCompile(s.only), regexp.MustCompile(s.except)
	for _, p := range packages {
		if !s.packages(p) {
			continue
		}
		for _, f := range p.testFiles {
			if !s.build.compiles(f) {
				continue
			}
			for _, name := range f.tests {
				excluded := s.except != "" && except.MatchString(name)
				if only.MatchString(name) && !excluded {
					w.jobs = append(w.jobs, job{s.variant, p.dir, name})
				} else {
					w.others = append(w.others, name)
				}
			}
		}
	}
	return w
}

// narrow returns the work with only the jobs for which keep is true.
func (w work) narrow(keep func(job) bool) work {
	narrowed := work{stage: w.stage, others: slices.Clone(w.others)}
	for _, j := range w.jobs {
		if keep(j) {
			narrowed.jobs = append(narrowed.jobs, j)
		} else {
			narrowed.others = append(narrowed.others, j.Test)
		}
	}
	return narrowed
}

// withoutTier returns the tests that no stage of the full tier runs.
func withoutTier(packages []*sourcePackage, stages []stage) (orphans []string) {
	covered := map[job]bool{}
	for _, s := range stages {
		if !s.runsIn(tier.Full) {
			continue
		}
		for _, j := range workOf(s, packages).jobs {
			covered[job{Package: j.Package, Test: j.Test}] = true
		}
	}
	for _, p := range packages {
		for _, f := range p.testFiles {
			for _, name := range f.tests {
				if !covered[job{Package: p.dir, Test: name}] {
					orphans = append(orphans, fmt.Sprintf("%s/%s: %s", p.dir, f.name, name))
				}
			}
		}
	}
	return orphans
}

func (s stage) runsIn(t tier.Tier) bool {
	if s.quickOnly {
		return t == tier.Quick
	}
	return s.tier <= t
}

// selectWork returns the jobs that the options ask for.
func selectWork(packages []*sourcePackage, stages []stage, o options) (selected []work, err error) {
	var names, wantedNames []string
	for _, s := range stages {
		names = append(names, s.name)
		wanted := s.runsIn(o.tier)
		if o.stages != nil {
			wanted = slices.Contains(o.stages, s.name)
		}
		if !wanted {
			continue
		}
		wantedNames = append(wantedNames, s.name)
		w := workOf(s, packages)
		if o.subject != nil {
			w = w.narrow(func(j job) bool {
				spellings := []string{s.name, j.Package, j.Test, j.String(), s.name + " " + j.String(), s.name + " " + j.Test}
				return slices.ContainsFunc(spellings, o.subject.MatchString)
			})
		}
		selected = append(selected, w)
	}
	for _, name := range o.stages {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("there is no stage %q: choose from %s", name, strings.Join(names, ", "))
		}
	}
	if countJobs(selected) == 0 {
		return nil, fmt.Errorf("the subject matches no package or test of the tier %s, and none of its stages (%s)", o.tier, strings.Join(wantedNames, ", "))
	}
	return selected, nil
}

// pendingWork omits the jobs that need not run again for the tier.
func pendingWork(all []work, h history, trusted revisions, t tier.Tier) (pending []work) {
	for _, w := range all {
		pending = append(pending, w.narrow(func(j job) bool {
			_, settled := h.settled(j, trusted, w.stage.testTier(t))
			return !settled
		}))
	}
	return pending
}

// testTier returns the tier that the stage's tests see in a run of the given one.
func (s stage) testTier(t tier.Tier) tier.Tier {
	if s.shortTests {
		return tier.Quick
	}
	return t
}

// sliceOf keeps as many jobs of each stage as its slice allows. Equal revisions choose equal jobs.
func sliceOf(all []work, chooser revision) (slice []work) {
	rank := func(j job) []byte {
		sum := sha256.Sum256([]byte(string(chooser) + " " + j.String()))
		return sum[:]
	}
	for _, w := range all {
		ranked := slices.SortedFunc(slices.Values(w.jobs), func(a, b job) int { return bytes.Compare(rank(a), rank(b)) })
		chosen := ranked[:min(w.stage.slice, len(ranked))]
		slice = append(slice, w.narrow(func(j job) bool { return slices.Contains(chosen, j) }))
	}
	return slice
}

// packages returns the directories of the jobs. The slowest come first, so that they start first.
func (w work) packages() (dirs []string) {
	for _, j := range w.jobs {
		if !slices.Contains(dirs, j.Package) {
			dirs = append(dirs, j.Package)
		}
	}
	slowest := slices.DeleteFunc([]string{"server", "proxy"}, func(dir string) bool { return !slices.Contains(dirs, dir) })
	return append(slowest, slices.DeleteFunc(dirs, func(dir string) bool { return slices.Contains(slowest, dir) })...)
}

// filter returns the flag of a test binary that selects the jobs. It lists the jobs or the other tests,
// whichever are fewer, because the length of an argument is limited. A test also runs if it has the name of
// a job in another package.
func (w work) filter() []string {
	wanted := map[string]bool{}
	var names []string
	for _, j := range w.jobs {
		wanted[j.Test] = true
		names = append(names, j.Test)
	}
	unwanted := slices.DeleteFunc(slices.Clone(w.others), func(name string) bool { return wanted[name] })
	switch {
	case len(unwanted) == 0:
		return nil
	case len(unwanted) < len(names):
		return []string{"-test.skip=" + exactly(unwanted)}
	}
	return []string{"-test.run=" + exactly(names)}
}

// exactly returns a regular expression that matches only the names.
func exactly(names []string) string {
	return "^(" + strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), "|") + ")$"
}

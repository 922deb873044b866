package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/testsupport/checkout"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

func scan(t *testing.T, files map[string]string) []*sourcePackage {
	t.Helper()
	tree := fstest.MapFS{"go.mod": {}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	packages, err := scanSource(tree)
	if err != nil {
		t.Fatal(err)
	}
	return packages
}

func TestEveryTestHasATier(t *testing.T) {
	packages, err := scanSource(os.DirFS(checkout.Path(".")))
	if err != nil {
		t.Fatal(err)
	}
	if orphans := withoutTier(packages, stages()); len(orphans) > 0 {
		t.Errorf("no stage runs %q", orphans)
	}
	for _, s := range stages() {
		if len(workOf(s, packages).jobs) == 0 {
			t.Errorf("the stage %s has no test", s.name)
		}
	}
	all, err := selectWork(packages, stages(), options{tier: tier.Full})
	if err != nil {
		t.Fatal(err)
	}
	stageOf := map[job]string{}
	for _, w := range all {
		for _, j := range w.jobs {
			if other, found := stageOf[j]; found {
				t.Errorf("%v runs in both %s and %s", j, other, w.stage.name)
			}
			stageOf[j] = w.stage.name
		}
	}
}

func TestTestsWithoutATierAreFound(t *testing.T) {
	const test = "package p\nfunc TestX(t *testing.T) {}\n"
	for _, c := range []struct {
		name  string
		files map[string]string
		want  string
	}{
		{"a new package", map[string]string{"p/x_test.go": test}, ""},
		{"a new end-to-end package", map[string]string{"integration/e2e/p/x_test.go": test}, ""},
		{"only for arm64", map[string]string{"p/x_arm64_test.go": test, "p/x_arm64.s": ""}, ""},
		{"test data", map[string]string{"p/testdata/x_windows_test.go": test}, ""},
		{"an unknown build tag", map[string]string{"p/x_test.go": "//go:build slow\n\n" + test}, "p/x_test.go: TestX"},
		{"another system", map[string]string{"p/x_windows_test.go": test}, "p/x_windows_test.go: TestX"},
		{"a failpoint test with another name", map[string]string{"p/x_test.go": "//go:build failpoints\n\n" + test}, "p/x_test.go: TestX"},
		{"a new module", map[string]string{"integration/m/go.mod": "", "integration/m/p/x_test.go": test}, "integration/m/p/x_test.go: TestX"},
		{"a package below an end-to-end package", map[string]string{"integration/e2e/p/q/x_test.go": test}, ""},
	} {
		if got := strings.Join(withoutTier(scan(t, c.files), stages()), "\n"); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestScanFindsWhatGoTestRuns(t *testing.T) {
	packages := scan(t, map[string]string{"x_test.go": `package p
		func TestMain(m *testing.M) {}
		func TestA(t *testing.T) {}
		func Testify() {}
		func (suite) TestMethod() {}
		func FuzzB(f *testing.F) {}
		func BenchmarkC(b *testing.B) {}
		func ExampleCompiled() {}
		func ExampleRun() {
			// Output: 1
		}`})
	if got, want := packages[0].testFiles[0].tests, []string{"TestA", "FuzzB", "ExampleRun"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSubjectSelects(t *testing.T) {
	packages := scan(t, map[string]string{
		"backup/x_test.go":                "package p\nfunc TestCatalog(t *testing.T) {}",
		"integration/e2e/hosts/x_test.go": "package p\nfunc TestBackupHost(t *testing.T) {}\nfunc TestShards(t *testing.T) {}",
	})
	for subject, want := range map[string]string{
		"backup":           "backup TestCatalog, integration/e2e/hosts TestBackupHost, backup TestCatalog (race)",
		"^hosts$":          "integration/e2e/hosts TestBackupHost, integration/e2e/hosts TestShards",
		"race":             "backup TestCatalog (race)",
		"testshard":        "integration/e2e/hosts TestShards",
		"hosts TestBackup": "integration/e2e/hosts TestBackupHost",
		"packages backup":  "backup TestCatalog",
		"packages TestCat": "backup TestCatalog",
		"typo":             "the subject matches no package or test",
	} {
		o, err := parseFlags([]string{"-tier=full", "-subject=" + subject})
		if err != nil {
			t.Fatal(err)
		}
		selected, err := selectWork(packages, stages(), o)
		var names []string
		for _, w := range selected {
			for _, j := range w.jobs {
				names = append(names, j.String())
			}
		}
		if got := strings.Join(names, ", "); got != want && !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%s: got %q, %v; want %q", subject, got, err, want)
		}
	}
}

func omitting(kind skip.Kind, detail string) []skip.Reason {
	return []skip.Reason{{Kind: kind, Detail: detail}}
}

func TestWhatARunResumes(t *testing.T) {
	pass := result{Outcome: passed, Revision: "now"}
	failure := result{Outcome: failed, Revision: "now"}
	reduced := result{Outcome: passed, Revision: "now", Omitted: omitting(skip.KindTier, "full")}
	for _, c := range []struct {
		name    string
		results []result
		tier    tier.Tier
		runs    bool
	}{
		{"never run", nil, tier.CI, true},
		{"passed", []result{pass}, tier.Full, false},
		{"passed on other source", []result{{Outcome: passed, Revision: "old"}}, tier.CI, true},
		{"passed, and then failed", []result{pass, failure}, tier.CI, true},
		{"failed, and then passed", []result{failure, pass}, tier.CI, false},
		{"has more to do only in a higher tier", []result{reduced}, tier.CI, false},
		{"has more to do in this tier", []result{reduced}, tier.Full, true},
		{"a reduced run does not erase a complete one", []result{pass, reduced}, tier.Full, false},
		{"a reduced run does not hide a failure", []result{pass, failure, reduced}, tier.Full, true},
		{"uncommitted changes do not erase a pass", []result{pass, {Outcome: passed, Revision: "now+1"}}, tier.CI, false},
		{"a later commit does not erase a pass", []result{pass, {Outcome: passed, Revision: "later"}}, tier.CI, false},
		{"lacked a dependency", []result{{Outcome: skipped, Revision: "now", Omitted: omitting(skip.KindMissing, "jq")}}, tier.CI, true},
		{"was skipped without root", []result{{Outcome: skipped, Revision: "now", Omitted: omitting(skip.KindUnsupported, "root")}}, tier.CI, true},
		{"has a check that cannot run here", []result{{Outcome: passed, Revision: "now", Omitted: omitting(skip.KindUnsupported, "x")}}, tier.CI, false},
	} {
		h := history{}
		for _, r := range c.results {
			h.add(r)
		}
		pending := pendingWork([]work{{jobs: []job{{}}}}, h, revisions{"now": true}, c.tier)
		if runs := countJobs(pending) == 1; runs != c.runs {
			t.Errorf("%s: runs is %v, want %v", c.name, runs, c.runs)
		}
	}
}

func TestHistoryIsBounded(t *testing.T) {
	h := history{}
	h.add(result{Outcome: passed, Revision: "first"})
	for i := range 100 {
		h.add(result{Outcome: failed, Revision: revision(fmt.Sprint(i))})
		h.add(result{Outcome: passed, Revision: revision(fmt.Sprint(i, "+edit"))})
	}
	if results := h[job{}]; len(results) != 11 || results[0].Revision != "first" {
		t.Errorf("want the only pass of a commit, five failures and five edits; got %v", results)
	}
}

// Whichever flag the filter uses, it selects every job, and no test whose name is not that of a job.
func TestFilterSelectsTheJobs(t *testing.T) {
	names := rapid.SliceOf(rapid.StringMatching(`Test[AB]{0,3}`))
	rapid.Check(t, func(t *rapid.T) {
		wanted := append(names.Draw(t, "jobs"), "TestA")
		w := work{others: names.Draw(t, "others")}
		for _, name := range wanted {
			w.jobs = append(w.jobs, job{Test: name})
		}
		flag, pattern, _ := strings.Cut(strings.Join(w.filter(), ""), "=")
		for _, name := range slices.Concat(wanted, w.others) {
			runs := regexp.MustCompile(pattern).MatchString(name)
			if flag == "-test.skip" {
				runs = !runs
			}
			if runs != slices.Contains(wanted, name) {
				t.Fatalf("with %v, %s runs: %v", w.filter(), name, runs)
			}
		}
	})
}

func TestSliceFollowsTheCommit(t *testing.T) {
	w := work{stage: stage{slice: 2}}
	for i := range 10 {
		w.jobs = append(w.jobs, job{Test: fmt.Sprint("Test", i)})
	}
	seen := map[job]bool{}
	for i := range 40 {
		commit := revision(fmt.Sprint(i))
		chosen := sliceOf([]work{w}, commit)[0].jobs
		if again := sliceOf([]work{w}, commit)[0].jobs; len(chosen) != 2 || !slices.Equal(chosen, again) {
			t.Fatalf("commit %s chose %v, and then %v", commit, chosen, again)
		}
		for _, j := range chosen {
			seen[j] = true
		}
	}
	if len(seen) != 10 {
		t.Errorf("40 commits ran only %v", seen)
	}
}

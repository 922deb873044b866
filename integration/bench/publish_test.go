package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each case spoils a complete set of results in one way.
func TestWritePublishesOnlySoundResults(t *testing.T) {
	t.Chdir("../..")
	release, err := currentRelease()
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		change  func(*origin) // applies to the second pair
		omit    func(entry) bool
		refusal string
	}{
		"complete":        {},
		"quick":           {change: func(o *origin) { o.Quick = true }, refusal: "-quick"},
		"proxy options":   {change: func(o *origin) { o.ProxyArgs = "--no-tunnels" }, refusal: "-proxy-args"},
		"another release": {change: func(o *origin) { o.Version = "0.1.0" }, refusal: "release 0.1.0"},
		"modified":        {change: func(o *origin) { o.Modified = true }, refusal: "modified tree"},
		"no commit":       {change: func(o *origin) { o.Commit = "" }, refusal: "no commit"},
		"mixed commits":   {change: func(o *origin) { o.Commit = "22222222" }, refusal: "mix commits"},
		"two pairs":       {omit: func(e entry) bool { return e.Case == "partition" && e.Pair == 2 }, refusal: "2 of 3 pairs"},
		"half a pair":     {omit: func(e entry) bool { return e.Side == redisSide && e.Pair == 4 }, refusal: "4 of 5 pairs"},
		"missing row":     {omit: func(e entry) bool { return e.Case == "partition" }, refusal: "0 of 3 pairs"},
		"without Redis":   {omit: func(e entry) bool { return e.Side == redisSide }, refusal: "without Redis"},
	} {
		t.Run(name, func(t *testing.T) {
			const before = "<!-- bench faults -->\nold\n<!-- end faults -->\n"
			dir := t.TempDir()
			var entries []entry
			for _, e := range completeResults(faultsSuite(), origin{Version: release, Commit: "11111111"}) {
				if tc.change != nil && e.Pair == 1 {
					tc.change(&e.origin)
				}
				if tc.omit == nil || !tc.omit(e) {
					entries = append(entries, e)
				}
			}
			storeResults(t, filepath.Join(dir, "faults.jsonl"), entries)
			page := filepath.Join(dir, "page.md")
			if err := os.WriteFile(page, []byte(before), 0o600); err != nil {
				t.Fatal(err)
			}
			err := run(t.Context(), []string{"-out", dir, "-write", page, "report"})
			got, _ := os.ReadFile(page)
			if tc.refusal == "" && (err != nil || !strings.Contains(string(got), "commit `11111111`. Pairs: 3 to 5.")) ||
				tc.refusal != "" && (err == nil || !strings.Contains(err.Error(), tc.refusal) || string(got) != before) {
				t.Errorf("error %v, want %q; the page is\n%s", err, tc.refusal, got)
			}
		})
	}
}

// completeResults has the required pairs of each published case, and one pair of the others.
func completeResults(s suite, from origin) (entries []entry) {
	for _, c := range s.cases(&options{}) {
		for pair := range max(1, publications()[s.name].requiredPairs(c.name)) {
			for _, side := range sides(pair) {
				entries = append(entries, entry{Case: c.name, Side: side, Pair: pair, origin: from})
			}
		}
	}
	return entries
}

func storeResults(t *testing.T, file string, entries []entry) {
	var lines bytes.Buffer
	for _, e := range entries {
		if err := json.NewEncoder(&lines).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(file, lines.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestFiguresPageHasExactlyThePublishedSuites(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/figures.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range suites() {
		published := publications()[s.name].needing(1, s.cases(defaultOptions()))
		if shown := strings.Contains(string(page), "<!-- bench "+s.name+" -->"); shown != (len(published) > 0) {
			t.Errorf("%s has %d published cases; on the page: %t", s.name, len(published), shown)
		}
	}
}

func TestParseVersion(t *testing.T) {
	for text, want := range map[string]origin{
		"vedette 0.3.0 (redis":                            {Version: "0.3.0"},
		"vedette 0.3.0+20261218.b9d31cd3 (redis":          {Version: "0.3.0", Commit: "b9d31cd3"},
		"vedette 0.3.0+20261218.b9d31cd3.modified (redis": {Version: "0.3.0", Commit: "b9d31cd3", Modified: true},
		"unknown command":                                 {},
	} {
		if got := parseVersion(text); got != want {
			t.Errorf("%q: %+v, want %+v", text, got, want)
		}
	}
}

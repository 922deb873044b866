package repository

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/golden"
)

// The README's table quotes the results of make figures.
func TestReadmeQuotesTheFigures(t *testing.T) {
	faults, throughput := benchTable(t, "faults"), benchTable(t, "reference")
	row := func(table [][]string, name string) int {
		for i, cells := range table {
			if strings.HasPrefix(cells[0], name) {
				return i
			}
		}
		t.Fatalf("no figure for %q", name)
		return 0
	}
	pause := func(cell string) string {
		ms, err := strconv.ParseFloat(regexp.MustCompile(`^\d+`).FindString(cell), 64)
		if err != nil {
			t.Fatal(err)
		}
		if m := regexp.MustCompile(`(\d+)\d{3}\)?; no recovery (in .*)`).FindStringSubmatch(cell); m != nil {
			return fmt.Sprintf("a client was still blocked after %s s, %s", m[1], m[2])
		}
		return fmt.Sprintf("%.0f ms", ms)
	}
	const failed, lost = 0, 1
	count := func(cell string, which int) string { return strings.Split(cell, ", ")[which] }

	killed, frozen, planned := faults[row(faults, "Master killed")], faults[row(faults, "Master's host frozen")], faults[row(faults, "Planned")]
	table := "| Measurement | Vedette | Redis |\n| --- | --- | --- |\n"
	add := func(cells ...string) { table += "| " + strings.Join(cells, " | ") + " |\n" }
	add("Master killed: longest pause", pause(killed[1]), pause(killed[4]))
	add("Master killed: errors of ten clients, all runs", count(killed[3], failed), count(killed[5], failed))
	add("Master's host frozen: longest pause", pause(frozen[1]), pause(frozen[4]))
	replica := faults[row(faults, "A replica's host powered off")]
	add("A replica's host lost: longest pause", pause(replica[1]), pause(replica[4]))
	add("Planned failover: longest pause", pause(planned[1]), pause(planned[4]))
	add("Planned failover: acknowledged writes lost, all runs", count(planned[3], lost), count(planned[5], lost))
	peer := "1, without persistence"
	if strings.Contains(benchSection(t, "reference"), "Redis has `appendfsync always`") {
		peer = "1, with `appendfsync always`"
	}
	for _, command := range []string{"SET", "GET"} {
		ratio := throughput[row(throughput, command+" 100 B, 50 connections, pipeline 1")][3]
		add(command+" throughput, 50 connections", strings.Fields(ratio)[0]+" ×", peer)
	}

	readme, err := os.ReadFile("README.md")
	old := regexp.MustCompile(`\| Measurement .*\n(\|.*\n)+`).Find(readme)
	if old == nil {
		t.Fatal("the README has no table of measurements", err)
	}
	if !strings.Contains(string(readme), "medians of five pairs") {
		t.Error("the README misstates the number of pairs")
	}
	golden.Text(t, "README.md", strings.Replace(string(readme), string(old), table, 1))
}

func TestFiguresNameTheirCommitAndPairs(t *testing.T) {
	for _, m := range regexp.MustCompile(`<!-- bench (\w+) -->`).FindAllStringSubmatch(readFile(t, "docs/reference/figures.md"), -1) {
		pairs := cmp.Or(map[string]string{"soak": "1", "faults": "3 to 5", "reference": "3 to 5"}[m[1]], "3")
		if !regexp.MustCompile(", commit `[0-9a-f]+`\\. Pairs: " + pairs + "\\.\n$").MatchString(benchSection(t, m[1])) {
			t.Errorf("the table %s must name its commit and have %s pairs; run make figures", m[1], pairs)
		}
	}
}

// benchSection returns a benchmark suite's published table with its notes.
func benchSection(t *testing.T, suite string) string {
	_, section, _ := strings.Cut(readFile(t, "docs/reference/figures.md"), "<!-- bench "+suite+" -->\n")
	section, _, _ = strings.Cut(section, "<!-- end ")
	return section
}

// benchTable returns the cells of a benchmark suite's published results.
func benchTable(t *testing.T, suite string) (rows [][]string) {
	table, _, _ := strings.Cut(benchSection(t, suite), "\n\n")
	for line := range strings.Lines(table) {
		rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
	}
	return rows
}

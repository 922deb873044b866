package repository

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/golden"
)

// The README's table quotes the results of make bench.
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
		if strings.Contains(cell, "no recovery") {
			return fmt.Sprintf("a client was still blocked when the run ended after %d s", int(ms/1000))
		}
		return fmt.Sprintf("%.0f ms", ms)
	}
	const failed, lost = 0, 1
	count := func(cell string, which int) string { return strings.Split(cell, ", ")[which] }

	killed, frozen, planned := faults[row(faults, "Master killed")], faults[row(faults, "Master's host frozen")], faults[row(faults, "Planned")]
	table := "| Measurement | Vedette | Redis |\n| --- | --- | --- |\n"
	add := func(cells ...string) { table += "| " + strings.Join(cells, " | ") + " |\n" }
	add("Master killed: longest pause", pause(killed[1]), pause(killed[4]))
	add("Master killed: errors of ten clients", count(killed[3], failed), count(killed[5], failed))
	add("Master's host frozen: longest pause", pause(frozen[1]), pause(frozen[4]))
	replica := faults[row(faults, "A replica's host powered off")]
	add("A replica's host lost: longest pause", pause(replica[1]), pause(replica[4]))
	add("Planned failover: longest pause", pause(planned[1]), pause(planned[4]))
	add("Planned failover: acknowledged writes lost", count(planned[3], lost), count(planned[5], lost))
	for _, command := range []string{"SET", "GET"} {
		i := row(throughput, command)
		withTLS, without := strings.Fields(throughput[i][3])[0], strings.Fields(throughput[i+1][3])[0]
		add(command+" throughput, 50 connections", withTLS+" × ("+without+" × without TLS)", "1")
	}

	readme, err := os.ReadFile("README.md")
	old := regexp.MustCompile(`\| Measurement .*\n(\|.*\n)+`).Find(readme)
	if old == nil {
		t.Fatal("the README has no table of measurements", err)
	}
	_, notes, _ := strings.Cut(readFile(t, "docs/reference/figures.md"), "<!-- bench faults -->")
	pairs := regexp.MustCompile(`Pairs: \d+`).FindString(notes)
	if strings.Contains(string(readme), "Each fault row is a single run") != (pairs == "Pairs: 1") {
		t.Errorf("the README misstates the number of runs; the faults suite has %q", pairs)
	}
	golden.Text(t, "README.md", strings.Replace(string(readme), string(old), table, 1))
}

// benchTable returns the cells of a benchmark suite's published results.
func benchTable(t *testing.T, suite string) (rows [][]string) {
	page, err := os.ReadFile("docs/reference/figures.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "<!-- bench "+suite+" -->\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for line := range strings.Lines(table) {
		rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
	}
	return rows
}

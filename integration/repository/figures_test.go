package repository

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/golden"
)

// The positions in a cell of "errors, lost, duplicates".
const failed, lost = 0, 1

func countIn(cell string, position int) string { return strings.Split(cell, ", ")[position] }

// pauseIn returns the median of a cell of pauses, as the README shows it.
func pauseIn(t *testing.T, cell string) string {
	ms, err := strconv.ParseFloat(regexp.MustCompile(`^\d+`).FindString(cell), 64)
	if err != nil {
		t.Fatal(err)
	}
	if m := regexp.MustCompile(`(\d+)\d{3}\)?; no recovery (in .*)`).FindStringSubmatch(cell); m != nil {
		return fmt.Sprintf("a client was still blocked after %s s, %s", m[1], m[2])
	}
	return fmt.Sprintf("%.0f ms", ms)
}

// rowOf returns the cells of the first row whose name has a prefix.
func rowOf(t *testing.T, table [][]string, prefix string) []string {
	for _, cells := range table {
		if strings.HasPrefix(cells[0], prefix) {
			return cells
		}
	}
	t.Fatalf("no figure for %q", prefix)
	return nil
}

// checkReadmeTable compares a table with the one in the README that has the same first cell.
func checkReadmeTable(t *testing.T, table string) {
	firstCell, _, _ := strings.Cut(table, " | ")
	readme := readFile(t, "README.md")
	old := regexp.MustCompile(regexp.QuoteMeta(firstCell) + ` .*\n(\|.*\n)+`).FindString(readme)
	if old == "" {
		t.Fatalf("the README has no table that begins with %q", firstCell)
	}
	golden.Text(t, "README.md", strings.Replace(readme, old, table, 1))
}

// The README's first table quotes the results of make figures on identical Redis servers.
func TestReadmeQuotesTheFiguresOverRedis(t *testing.T) {
	figures := benchTable(t, "overredis")
	table := "| Same Redis servers | Redis Sentinel | Vedette, asynchronous | Vedette, no-loss mode |\n| --- | --- | --- | --- |\n"
	// Each of the three sides has two cells: its measurement and its counts.
	add := func(name, row string, format func(measurement, counts string) string) {
		c := rowOf(t, figures, row)
		c = append(c, "") // the last counts are empty in the row of throughput
		table += fmt.Sprintf("| %s | %s | %s | %s |\n", name, format(c[1], c[2]), format(c[3], c[4]), format(c[5], c[6]))
	}
	pause := func(measurement, _ string) string { return pauseIn(t, measurement) }
	rate := func(measurement, _ string) string { return measurement }
	clientErrors := func(_, counts string) string { return countIn(counts, failed) }
	lostWrites := func(_, counts string) string { return countIn(counts, lost) }
	add("Master killed: longest pause", "Master killed", pause)
	add("Master killed: client errors", "Master killed", clientErrors)
	add("Planned failover: longest pause", "Planned", pause)
	add("Planned failover: acknowledged writes lost", "Planned", lostWrites)
	add("Partition of 6 s: longest pause", "Master and application partitioned for 6 s", pause)
	add("Partition of 6 s: acknowledged writes lost", "Master and application partitioned for 6 s", lostWrites)
	add("SETs per second, 50 connections", "SET 100 B, 50 connections", rate)
	checkReadmeTable(t, table)
}

// The README's second table quotes the results of make figures for the reference deployment.
func TestReadmeQuotesTheFigures(t *testing.T) {
	faults, throughput := benchTable(t, "faults"), benchTable(t, "reference")
	pause := func(cell string) string { return pauseIn(t, cell) }

	killed, frozen, planned := rowOf(t, faults, "Master killed"), rowOf(t, faults, "Master's host frozen"), rowOf(t, faults, "Planned")
	table := "| Measurement | Vedette | Redis |\n| --- | --- | --- |\n"
	add := func(cells ...string) { table += "| " + strings.Join(cells, " | ") + " |\n" }
	add("Master killed: longest pause", pause(killed[1]), pause(killed[4]))
	add("Master killed: errors of ten clients, all runs", countIn(killed[3], failed), countIn(killed[5], failed))
	add("Master's host frozen: longest pause", pause(frozen[1]), pause(frozen[4]))
	replica := rowOf(t, faults, "A replica's host powered off")
	add("A replica's host lost: longest pause", pause(replica[1]), pause(replica[4]))
	add("Planned failover: longest pause", pause(planned[1]), pause(planned[4]))
	add("Planned failover: acknowledged writes lost, all runs", countIn(planned[3], lost), countIn(planned[5], lost))
	peer := "1, without persistence"
	if strings.Contains(benchSection(t, "reference"), "Redis has `appendfsync always`") {
		peer = "1, with `appendfsync always`"
	}
	for _, command := range []string{"SET", "GET"} {
		ratio := rowOf(t, throughput, command+" 100 B, 50 connections, pipeline 1")[3]
		add(command+" throughput, 50 connections", strings.Fields(ratio)[0]+" ×", peer)
	}

	if !strings.Contains(readFile(t, "README.md"), "medians of five pairs") {
		t.Error("the README misstates the number of pairs")
	}
	checkReadmeTable(t, table)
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

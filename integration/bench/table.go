package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// table is a Markdown table under construction.
type table struct {
	head  []string
	rows  [][]string
	notes []string // lines below the table
}

func (t *table) row(cells ...string) { t.rows = append(t.rows, cells) }

// compare adds a row with one metric of a case: Vedette's median, Redis's median and their ratio.
func (t *table) compare(j *journal, name, metric, title string, digits int) {
	t.row(title, formatMedian(j.values(name, vedetteSide, metric), digits), formatMedian(j.values(name, redisSide, metric), digits), formatQuartiles(j.ratios(name, metric), 2))
}

func (t *table) note(format string, args ...any) {
	t.notes = append(t.notes, fmt.Sprintf(format, args...))
}

// markdown renders the table, or a placeholder if it has no rows.
func (t *table) markdown() string {
	if len(t.rows) == 0 {
		return "Nothing measured yet.\n"
	}
	var b strings.Builder
	line := func(cells []string) { b.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	line(t.head)
	line(slices.Repeat([]string{"---"}, len(t.head)))
	for _, r := range t.rows {
		line(r)
	}
	for _, n := range t.notes {
		b.WriteString("\n" + n + "\n")
	}
	return b.String()
}

// quantile returns the q-quantile of values using linear interpolation, or NaN if values is empty.
func quantile(values []float64, q float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	s := slices.Sorted(slices.Values(values))
	at := q * float64(len(s)-1)
	low := int(at)
	high := min(low+1, len(s)-1)
	return s[low] + (at-float64(low))*(s[high]-s[low])
}

func median(values []float64) float64 { return quantile(values, 0.5) }

// formatQuartiles returns "median (Q1–Q3)", or "–" if values is empty.
func formatQuartiles(values []float64, digits int) string {
	if len(values) == 0 {
		return "–"
	}
	if len(values) == 1 {
		return formatNumber(values[0], digits)
	}
	return fmt.Sprintf("%s (%s–%s)", formatNumber(median(values), digits),
		formatNumber(quantile(values, 0.25), digits), formatNumber(quantile(values, 0.75), digits))
}

// formatRange returns "median (min–max)", or "–" if values is empty.
func formatRange(values []float64, digits int) string {
	switch {
	case len(values) == 0:
		return "–"
	case slices.Min(values) == slices.Max(values):
		return formatNumber(values[0], digits)
	}
	return fmt.Sprintf("%s (%s–%s)", formatNumber(median(values), digits),
		formatNumber(slices.Min(values), digits), formatNumber(slices.Max(values), digits))
}

// formatMedian returns the median, or "–" if values is empty.
func formatMedian(values []float64, digits int) string {
	if len(values) == 0 {
		return "–"
	}
	return formatNumber(median(values), digits)
}

func formatNumber(v float64, digits int) string { return strconv.FormatFloat(v, 'f', digits, 64) }

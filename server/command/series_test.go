package command

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TS.REVRANGE with COUNT returns the newest of many buckets, and all series in a query share one result
// limit.
func TestSeriesResultLimitAndRevRange(t *testing.T) {
	w := newCommandHarness(t)
	w.run("TS.ADD a 1 1")
	w.run("TS.ADD a 900000 2")
	if got := w.run("TS.REVRANGE a - + COUNT 2 AGGREGATION sum 1 EMPTY"); got != "*2\r\n*2\r\n:900000\r\n+2\r\n*2\r\n:899999\r\n+0\r\n" {
		t.Errorf("TS.REVRANGE COUNT 2 returned %.100q", got)
	}
	s, err := w.ctx.seriesToRead([]byte("a"))
	if err != nil {
		t.Fatal(err)
	}
	q, err := parseRange([][]byte{[]byte("-"), []byte("+")}, false)
	if err != nil {
		t.Fatal(err)
	}
	left := 3
	if all, err := q.points(&namedSeries{Series: s}, &left); len(all) != 2 || err != nil {
		t.Errorf("%v, %v", all, err)
	}
	if all, err := q.points(&namedSeries{Series: s}, &left); err != errTSResultTooLarge {
		t.Errorf("one sample more than allowed: %v, %v", all, err)
	}
}

// Buckets that end past MaxInt64 are handled, and a query cannot inflate its reply by repeating an
// aggregator.
func TestSeriesLimits(t *testing.T) {
	w := newCommandHarness(t)
	w.run("TS.ADD a 1 1")
	w.run("TS.ADD a 9223372036854775807 3")
	for _, option := range []string{"", " EMPTY"} {
		for line, want := range map[string]string{
			"TS.RANGE a 1 + AGGREGATION last,twa 5000000000000000000":            "[[0 1",
			"TS.REVRANGE a 1 + COUNT 1 AGGREGATION last,twa 5000000000000000000": "[[5000000000000000000 3",
			"TS.REVRANGE a 1 + COUNT 1 AGGREGATION last 5000000000000000000":     "[[5000000000000000000 3]]",
		} {
			if got := formatReply(t, w.run(line+option)); !strings.HasPrefix(got, want) || strings.Count(got, "[") > 3 {
				t.Errorf("%s returned %.200s", line+option, got)
			}
		}
	}
	if got := w.run("TS.RANGE a - + AGGREGATION " + strings.Repeat("avg,", 1000) + "avg 1"); got[0] != '-' {
		t.Errorf("a thousand aggregators: %.100q", got)
	}
}

// In cluster mode, automatic compaction destinations hash to the same slot as their source.
func TestCompactionsStayInTheirSlot(t *testing.T) {
	w := newCommandHarness(t)
	w.ctx.Opt.Cluster = true
	var err error
	if w.ctx.Opt.Defaults.Compactions, err = ParseCompactions("avg:1s:0"); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{"a": "{a}_AVG_1000", "a{b}c": "a{b}c_AVG_1000", "a}": ""} {
		w.run("TS.ADD " + key + " 1000 1")
		if got := formatReply(t, w.run("TS.INFO "+key)); want != "" && !strings.Contains(got, want+`" 1000`) || want == "" && strings.Contains(got, "AVG") {
			t.Errorf("%s has %s", key, got)
		}
	}
}

// TS.REVRANGE with COUNT returns a prefix of the result without COUNT.
func TestSeriesRevRangeCount(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		w := newCommandHarness(t)
		w.run("TS.CREATE a CHUNK_SIZE 48")
		at := 0
		for range rapid.IntRange(0, 200).Draw(r, "samples") {
			at += rapid.SampledFrom([]int{1, 1, 7, 90}).Draw(r, "pause")
			w.run(fmt.Sprintf("TS.ADD a %d %d", at, rapid.IntRange(0, 9).Draw(r, "value")))
		}
		query := fmt.Sprintf("TS.REVRANGE a %d %d", rapid.IntRange(0, 50).Draw(r, "from"), rapid.IntRange(at/2, at+9).Draw(r, "to"))
		for _, option := range []string{" FILTER_BY_VALUE 2 6", " AGGREGATION " + rapid.SampledFrom([]string{"sum", "last", "twa", "first,twa"}).Draw(r, "by") +
			fmt.Sprint(" ", rapid.IntRange(1, 40).Draw(r, "bucket")), " EMPTY"} {
			if rapid.Bool().Draw(r, strings.Fields(option)[0]) && (option != " EMPTY" || strings.Contains(query, "AGG")) {
				query += option
			}
		}
		count := rapid.IntRange(1, 20).Draw(r, "count")
		all, some := formatReply(t, w.run(query)), formatReply(t, w.run(fmt.Sprint(query, " COUNT ", count)))
		points := strings.SplitAfter(strings.Trim(all, "[]"), "] ")
		if len(points) > count {
			points = points[:count]
		}
		if want := strings.TrimRight(strings.Join(points, ""), "] "); strings.Trim(some, "[]") != want {
			r.Fatalf("%s COUNT %d returned\n%s, want\n%s", query, count, some, want)
		}
	})
}

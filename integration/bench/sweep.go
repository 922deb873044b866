package main

import (
	"context"
	"fmt"
)

// sweepTolerance is the share of a shallower pipeline's throughput below which a deeper one is flagged.
// Smaller differences are noise.
const sweepTolerance = 0.9

func sweepShapes() (shapes []shape) {
	add := func(op operation, bytes int, conns []int, depths ...int) {
		for _, n := range conns {
			for _, depth := range depths {
				shapes = append(shapes, shape{op, bytes, n, depth})
			}
		}
	}
	for _, op := range []operation{opSet, opGet} {
		add(op, 100, []int{1, 10, 50}, 1, 10, 100, 1000)
		add(op, 100, []int{500}, 1, 10)
		add(op, 1000, []int{1}, 1, 10, 100, 1000)
		add(op, 20_000, []int{1, 10}, 1, 10, 100)
		add(op, 500_000, []int{1, 4}, 1, 10)
	}
	for _, op := range []operation{opMSet, opMulti, opScript, opQueue, opMixed} {
		add(op, 100, []int{1}, 1, 10, 100, 1000)
		add(op, 100, []int{50}, 1, 10)
	}
	add(opReconnect, 100, []int{1, 50}, 1)
	return shapes
}

func sweepSuite() suite {
	return suite{
		name: "sweep", title: "Traffic shapes", report: reportSweep,
		run:   func(ctx context.Context, b *bench) error { return b.compareShapes(ctx, sweepShapes(), shapeTime/2) },
		cases: func(*options) []benchCase { return shapeCases(sweepShapes()) },
	}
}

func reportSweep(t *table, j *journal, _ []benchCase) {
	var cases []benchCase
	for _, s := range sweepShapes() {
		c := benchCase{s.name(), s.title()}
		if depth := fasterDepth(j, s); depth > 0 {
			c.title += fmt.Sprintf(": **slower than pipeline %d**", depth)
		}
		cases = append(cases, c)
	}
	reportReference(t, j, cases)
	t.note("Requests of several commands come from the counting client. A row is flagged if Vedette reaches less than %v of a shallower pipeline's throughput.", sweepTolerance)
}

// fasterDepth returns a smaller pipeline depth at which Vedette serves s faster, or 0.
func fasterDepth(j *journal, s shape) int {
	rate := func(s shape) float64 { return median(j.values(s.name(), vedetteSide, "rps")) }
	for _, other := range sweepShapes() {
		if other.pipeline < s.pipeline && other == (shape{s.op, s.bytes, s.conns, other.pipeline}) && rate(s) < sweepTolerance*rate(other) {
			return other.pipeline
		}
	}
	return 0
}

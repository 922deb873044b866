package overview

import (
	"slices"
	"time"
)

// Series identifies one measurement in a [History].
type Series int

// The series of a replica set. All but Lag describe its master.
const (
	Throughput  Series = iota // commands per second
	Latency                   // PING round trip, in seconds
	ConnectTime               // time to be served on a new connection, in seconds
	Lag                       // replication lag of the slowest connected replica, in seconds
	Memory                    // used_memory, in bytes
	numSeries
)

const (
	// HistorySpan is how far back a History reaches.
	HistorySpan = time.Hour
	// HistoryStep is longer than the INFO period, so that every step has a sample.
	HistoryStep  = 15 * time.Second
	historySteps = int(HistorySpan / HistoryStep)
)

// History holds the highest value of each series per HistoryStep. It takes about 6 KB. The zero value is
// empty.
type History struct {
	steps [historySteps]historyStep // a ring, indexed by number
}

type historyStep struct {
	number int32 // Unix time in steps; 0 if unused
	values [numSeries]float32
}

// Point is one step of a History.
type Point struct {
	At     time.Time          // start of the step
	Values [numSeries]float32 // by Series; negative if not sampled
}

func stepNumber(t time.Time) int32 { return int32(max(t.Unix(), 0) / int64(HistoryStep/time.Second)) }

// Add records a sample. Negative values, which mean unknown, have no effect.
func (h *History) Add(at time.Time, s Series, value float64) {
	number := stepNumber(at)
	step := &h.steps[int(number)%historySteps]
	if step.number != number {
		step.number = number
		for i := range step.values {
			step.values[i] = -1
		}
	}
	step.values[s] = max(step.values[s], float32(value))
}

// Points returns the steps of the last HistorySpan that have samples, oldest first.
func (h *History) Points(now time.Time) (points []Point) {
	last := stepNumber(now)
	for _, step := range h.steps {
		if step.number > 0 && step.number <= last && int(last-step.number) < historySteps {
			points = append(points, Point{time.Unix(int64(step.number)*int64(HistoryStep/time.Second), 0), step.values})
		}
	}
	slices.SortFunc(points, func(a, b Point) int { return a.At.Compare(b.At) })
	return points
}

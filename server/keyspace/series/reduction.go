package series

import (
	"cmp"
	"slices"
)

// Reduction aggregates the values that several series have for the same time. The zero value is empty.
type Reduction struct {
	blocks []*[reductionBlock]timeBucket // never reallocated, unlike one long slice
	n      int
	index  map[int64]int // timestamp -> bucket index
	next   int           // predicted next index, since series tend to share timestamps
}

const reductionBlock = 64

type timeBucket struct {
	time int64
	bucket
}

func (r *Reduction) at(i int) *timeBucket { return &r.blocks[i/reductionBlock][i%reductionBlock] }

// Add adds the value of one series at a time.
func (r *Reduction) Add(t int64, v float64) {
	i, known := r.next, true
	if i >= r.n || r.at(i).time != t {
		i, known = r.index[t]
	}
	if !known {
		if r.index == nil {
			r.index = make(map[int64]int)
		}
		if i = r.n; i%reductionBlock == 0 {
			r.blocks = append(r.blocks, new([reductionBlock]timeBucket))
		}
		r.index[t], r.at(i).time, r.n = i, t, i+1
	}
	r.at(i).add(v)
	r.next = i + 1
}

// Points returns the results in the order of time.
func (r *Reduction) Points(by Aggregator) []Point {
	all, values := make([]Point, 0, r.n), make([]float64, r.n)
	for i := range r.n {
		var hasValue bool
		if values[i], hasValue = r.at(i).value(by); hasValue {
			all = append(all, Point{r.at(i).time, values[i : i+1]})
		}
	}
	slices.SortFunc(all, func(a, b Point) int { return cmp.Compare(a.Time, b.Time) })
	return all
}

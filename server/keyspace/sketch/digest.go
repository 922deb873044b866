package sketch

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// CompressionMax is how exact a digest can be made.
const CompressionMax = 1 << 20

// WeightMax is the largest number of observations that a digest counts exactly. Beyond it the
// quantiles of neighbouring nodes are equal, and compression no longer joins them.
const WeightMax = 1 << 53

// Digest is a t-digest, which knows about the quantiles of the numbers that were added: a
// merging digest after Dunning and Ertl, "Computing Extremely Accurate Quantiles Using
// t-Digests". A [keyspace.Object].
type Digest struct {
	compression  float64
	min, max     float64
	nodes        []digestNode // those that have been merged, in order, then new ones
	merged       int
	mergedWeight float64
	newWeight    float64
	compressions int64
	lent         bool // somebody else reads nodes
	// view is the digest with all nodes merged, for questions: asking changes nothing, so
	// that a replica, which is not asked, has the same nodes.
	view *Digest
	// before is how much weight lies before each node of a view, and before its end.
	before []float64
}

type digestNode struct{ mean, weight float64 }

// NewDigest returns an empty digest.
func NewDigest(compression float64) *Digest {
	return &Digest{compression: compression, min: math.MaxFloat64, max: -math.MaxFloat64}
}

// Compression is what the digest was made with.
func (d *Digest) Compression() float64 { return d.compression }

// capacity is how many nodes there may be before they are merged.
func (d *Digest) capacity() int { return int(6*d.compression) + 10 }

// Empty reports whether nothing was added.
func (d *Digest) Empty() bool { return len(d.nodes) == 0 }

// Weight returns how many numbers were added.
func (d *Digest) Weight() float64 { return d.mergedWeight + d.newWeight }

// Add adds a number with a weight.
func (d *Digest) Add(value, weight float64) {
	// If compression has left the digest full, compressing again for each number would be quadratic.
	if n := len(d.nodes); n >= d.capacity() && (d.merged < d.capacity() || n >= 2*d.merged) {
		d.compress()
	}
	if d.lent {
		d.nodes, d.lent = slices.Clone(d.nodes), false
	}
	d.view, d.before = nil, nil
	d.nodes = append(d.nodes, digestNode{value, weight})
	d.newWeight += weight
	d.min, d.max = min(d.min, value), max(d.max, value)
}

// Merge adds all that is in another digest.
func (d *Digest) Merge(other *Digest) {
	for _, n := range slices.Clone(other.nodes) {
		d.Add(n.mean, n.weight)
	}
	if !other.Empty() {
		d.min, d.max = min(d.min, other.min), max(d.max, other.max)
	}
}

// joined returns the view.
func (d *Digest) joined() *Digest {
	view := d
	if d.merged < len(d.nodes) {
		if d.view == nil {
			joined := *d
			joined.compress()
			d.view = &joined
		}
		view = d.view
	}
	if view.before == nil {
		view.before = make([]float64, 1, len(view.nodes)+1)
		for i, n := range view.nodes {
			view.before = append(view.before, view.before[i]+n.weight)
		}
	}
	return view
}

// compress sorts the nodes and joins neighbours: few in the middle get most of the weight.
func (d *Digest) compress() {
	nodes := slices.Clone(d.nodes)
	slices.SortStableFunc(nodes, func(a, b digestNode) int { return cmp.Compare(a.mean, b.mean) })
	total := d.Weight()
	share := d.compression / (2 * math.Pi * total * math.Log(total))
	before, last := 0.0, 0
	for _, n := range nodes[1:] {
		joined := nodes[last].weight + n.weight
		q0, q1 := before/total, (before+joined)/total
		if z := joined * share; z <= q0*(1-q0) && z <= q1*(1-q1) {
			nodes[last] = digestNode{joinedMean(nodes[last], n), joined}
			continue
		}
		before += nodes[last].weight
		last++
		nodes[last] = n
	}
	d.nodes, d.lent, d.merged, d.before = nodes[:last+1], false, last+1, nil
	d.mergedWeight, d.newWeight = total, 0
	d.compressions++
}

// joinedMean returns the mean of two nodes, of which a has the smaller one. It does not overflow.
func joinedMean(a, b digestNode) float64 {
	weight := a.weight + b.weight
	if mean := a.mean + (b.mean-a.mean)*b.weight/weight; isFinite(mean) {
		return mean
	}
	return min(max(a.mean*(a.weight/weight)+b.mean*(b.weight/weight), a.mean), b.mean)
}

func isFinite(f float64) bool { return f-f == 0 }

// Min returns the smallest number; not a number if there is none.
func (d *Digest) Min() float64 { return d.orNaN(d.min) }

// Max returns the largest number; not a number if there is none.
func (d *Digest) Max() float64 { return d.orNaN(d.max) }

func (d *Digest) orNaN(f float64) float64 {
	if d.Empty() {
		return math.NaN()
	}
	return f
}

// Quantile returns the number below which a share q of all numbers lies.
func (d *Digest) Quantile(q float64) float64 {
	if d.Empty() {
		return math.NaN()
	}
	return d.At(q * d.Weight())
}

// At returns the number at a place in the order of all, counted from zero.
func (d *Digest) At(index float64) float64 {
	d = d.joined()
	total, first, last := d.Weight(), d.nodes[0], d.nodes[len(d.nodes)-1]
	switch {
	case index < 1:
		return d.min
	case first.weight > 1 && index < first.weight/2:
		return d.min + (index-1)/(first.weight/2-1)*(first.mean-d.min)
	case index > total-1:
		return d.max
	case last.weight > 1 && total-index <= last.weight/2:
		return d.max - (total-index-1)/(last.weight/2-1)*(d.max-last.mean)
	}
	middle := func(i int) float64 { return d.before[i] + d.nodes[i].weight/2 }
	i := sort.Search(len(d.nodes), func(i int) bool { return middle(i) > index })
	if i == 0 || i == len(d.nodes) {
		return d.max
	}
	return between(d.nodes[i-1], d.nodes[i], index-middle(i-1), middle(i)-index)
}

// between returns the number that is some weight behind the middle of a node and some before
// that of the next. A node of one number is that number for half of its weight on each side.
func between(left, right digestNode, behind, ahead float64) float64 {
	if left.weight == 1 {
		if behind < 0.5 {
			return left.mean
		}
		behind -= 0.5
	}
	if right.weight == 1 {
		if ahead <= 0.5 {
			return right.mean
		}
		ahead -= 0.5
	}
	mean := (left.mean*ahead + right.mean*behind) / (ahead + behind)
	if !isFinite(mean) {
		mean = joinedMean(digestNode{left.mean, ahead}, digestNode{right.mean, behind})
	}
	return min(max(mean, left.mean), right.mean)
}

// Below returns how many numbers are smaller than x, with half of those that are equal.
func (d *Digest) Below(x float64) float64 {
	d = d.joined()
	total, first, last := d.Weight(), d.nodes[0], d.nodes[len(d.nodes)-1]
	switch {
	case x < d.min:
		return 0
	case x > d.max:
		return total
	case x < first.mean:
		return d.beyond(x-d.min, first.mean-d.min, first.weight)
	case x > last.mean:
		return total - d.beyond(d.max-x, d.max-last.mean, last.weight)
	}
	from := sort.Search(len(d.nodes), func(i int) bool { return d.nodes[i].mean >= x })
	to := sort.Search(len(d.nodes), func(i int) bool { return d.nodes[i].mean > x })
	if from < to { // some are x
		return (d.before[from] + d.before[to]) / 2
	}
	return d.before[from-1] + weightTo(d.nodes[from-1], d.nodes[from], x)
}

// beyond returns the weight between an end of all numbers and a place in the outer half of the
// last node.
func (d *Digest) beyond(distance, span, weight float64) float64 {
	if distance == 0 {
		return 0.5
	}
	return 1 + distance/span*(weight/2-1)
}

// weightTo returns the weight from the beginning of left up to x, which lies between the means.
func weightTo(left, right digestNode, x float64) float64 {
	from, to := left.weight/2, left.weight+right.weight/2
	if left.weight == 1 {
		from = 1
	}
	if right.weight == 1 {
		to = left.weight
	}
	return from + (to-from)*(x-left.mean)/(right.mean-left.mean)
}

// TrimmedMean returns the mean of the numbers between two quantiles.
func (d *Digest) TrimmedMean(low, high float64) float64 {
	if d.Empty() {
		return math.NaN()
	}
	d = d.joined()
	from, to := math.Floor(low*d.Weight()), math.Ceil(high*d.Weight())
	before, sum, weight := 0.0, 0.0, 0.0
	for _, n := range d.nodes {
		if part := min(before+n.weight, to) - max(before, from); part > 0 {
			sum += n.mean * part
			weight += part
		}
		before += n.weight
	}
	return sum / weight
}

// DigestInfo is what TDIGEST.INFO tells.
type DigestInfo struct {
	Compression, Capacity, Merged, Unmerged int64
	MergedWeight, UnmergedWeight            int64
	Observations, Compressions, Memory      int64
}

// Info describes the digest.
func (d *Digest) Info() DigestInfo {
	return DigestInfo{
		Compression: int64(d.compression), Capacity: int64(d.capacity()), Merged: int64(d.merged),
		Unmerged: int64(len(d.nodes) - d.merged), MergedWeight: int64(d.mergedWeight), UnmergedWeight: int64(d.newWeight),
		Observations: int64(d.Weight()), Compressions: d.compressions, Memory: d.MemoryUsage(0),
	}
}

// DigestParts is a digest as files have it.
type DigestParts struct {
	Compression, Min, Max             float64
	Capacity, Merged, Unmerged, Times int64 // Times: how often nodes were merged
	MergedWeight, UnmergedWeight      float64
	Means, Weights                    []float64
}

// Parts returns the digest as files have it.
func (d *Digest) Parts() DigestParts {
	p := DigestParts{Compression: d.compression, Min: d.min, Max: d.max, Capacity: int64(d.capacity()), Merged: int64(d.merged),
		Unmerged: int64(len(d.nodes) - d.merged), Times: d.compressions, MergedWeight: d.mergedWeight, UnmergedWeight: d.newWeight}
	for _, n := range d.nodes {
		p.Means, p.Weights = append(p.Means, n.mean), append(p.Weights, n.weight)
	}
	return p
}

// ReadDigest returns the digest that a file has.
func ReadDigest(p *DigestParts) (*Digest, error) {
	n := len(p.Means)
	if !(p.Compression >= 1 && p.Compression <= CompressionMax) || len(p.Weights) != n || p.Merged < 0 || p.Unmerged < 0 ||
		p.Merged > int64(n) || p.Unmerged != int64(n)-p.Merged || !isFinite(p.Min) || !isFinite(p.Max) || math.IsNaN(p.MergedWeight+p.UnmergedWeight) {
		return nil, errData
	}
	d := &Digest{compression: p.Compression, min: p.Min, max: p.Max, merged: int(p.Merged), mergedWeight: p.MergedWeight,
		newWeight: p.UnmergedWeight, compressions: p.Times, nodes: make([]digestNode, n)}
	for i := range d.nodes {
		if !(p.Weights[i] > 0) {
			return nil, errData
		}
		d.nodes[i] = digestNode{p.Means[i], p.Weights[i]}
		if !isFinite(p.Means[i]) { // older versions let means overflow: the previous node is the best estimate
			if d.nodes[i].mean = p.Min; i > 0 {
				d.nodes[i].mean = d.nodes[i-1].mean
			}
		}
	}
	return d, nil
}

// Kind implements [keyspace.Object].
func (d *Digest) Kind() keyspace.Kind { return keyspace.Digest }

// Encoding implements [keyspace.Object].
func (d *Digest) Encoding() keyspace.Encoding { return keyspace.Raw }

// Len implements [keyspace.Object].
func (d *Digest) Len() int { return len(d.nodes) }

// MemoryUsage implements [keyspace.Object].
func (d *Digest) MemoryUsage(int) int64 {
	total := 120 + int64(cap(d.nodes))*16 + int64(cap(d.before))*8
	if d.view != nil {
		total += d.view.MemoryUsage(0)
	}
	return total
}

// FreeEffort implements [keyspace.Object].
func (d *Digest) FreeEffort() int { return 1 }

// Freeze implements [keyspace.Object].
func (d *Digest) Freeze() keyspace.Object {
	d.lent = true
	f := *d
	return &f
}

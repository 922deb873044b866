package sketch

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// CompressionMax is the largest t-digest compression parameter.
const CompressionMax = 1 << 20

// WeightMax is the largest number of observations that a digest counts exactly. Beyond it, adjacent
// centroids have equal quantiles and compression no longer merges them.
const WeightMax = 1 << 53

// Digest is a merging t-digest, which estimates quantiles; see Dunning and Ertl, "Computing Extremely
// Accurate Quantiles Using t-Digests". It implements [keyspace.Object].
type Digest struct {
	compression    float64
	min, max       float64
	centroids      []centroid // sorted merged centroids, followed by unmerged ones
	merged         int
	mergedWeight   float64
	unmergedWeight float64
	compressions   int64
	shared         bool // a snapshot shares the centroids slice
	// view caches a fully merged copy for queries. Queries must not compress the digest itself, or it
	// would diverge from replicas, which do not see them.
	view *Digest
	// cumWeight[i] is the total weight of the centroids before i. It is computed only for a fully
	// merged digest.
	cumWeight []float64
}

type centroid struct{ mean, weight float64 }

// NewDigest returns an empty digest.
func NewDigest(compression float64) *Digest {
	return &Digest{compression: compression, min: math.MaxFloat64, max: -math.MaxFloat64}
}

// Compression returns the compression parameter.
func (d *Digest) Compression() float64 { return d.compression }

// capacity returns the number of centroids that triggers compression.
func (d *Digest) capacity() int { return int(6*d.compression) + 10 }

// Empty reports whether nothing was added.
func (d *Digest) Empty() bool { return len(d.centroids) == 0 }

// Weight returns the number of observations.
func (d *Digest) Weight() float64 { return d.mergedWeight + d.unmergedWeight }

// Add adds an observation with the given weight.
func (d *Digest) Add(value, weight float64) {
	// Compress when the digest is full. If the last compression left it full, wait until the centroids
	// have doubled: compressing on every Add would take quadratic time.
	if n := len(d.centroids); n >= d.capacity() && (d.merged < d.capacity() || n >= 2*d.merged) {
		d.compress()
	}
	if d.shared {
		d.centroids, d.shared = slices.Clone(d.centroids), false
	}
	d.view, d.cumWeight = nil, nil
	d.centroids = append(d.centroids, centroid{value, weight})
	d.unmergedWeight += weight
	d.min, d.max = min(d.min, value), max(d.max, value)
}

// Merge adds the centroids of other to d.
func (d *Digest) Merge(other *Digest) {
	for _, n := range slices.Clone(other.centroids) {
		d.Add(n.mean, n.weight)
	}
	if !other.Empty() {
		d.min, d.max = min(d.min, other.min), max(d.max, other.max)
	}
}

// mergedView returns a fully merged version of d with cumWeight computed.
func (d *Digest) mergedView() *Digest {
	view := d
	if d.merged < len(d.centroids) {
		if d.view == nil {
			joined := *d
			joined.compress()
			d.view = &joined
		}
		view = d.view
	}
	if view.cumWeight == nil {
		view.cumWeight = make([]float64, 1, len(view.centroids)+1)
		for i, n := range view.centroids {
			view.cumWeight = append(view.cumWeight, view.cumWeight[i]+n.weight)
		}
	}
	return view
}

// compress sorts the centroids and merges neighbors, allowing larger centroids near the median than in
// the tails.
func (d *Digest) compress() {
	nodes := slices.Clone(d.centroids)
	slices.SortStableFunc(nodes, func(a, b centroid) int { return cmp.Compare(a.mean, b.mean) })
	total := d.Weight()
	share := d.compression / (2 * math.Pi * total * math.Log(total))
	before, last := 0.0, 0
	for _, n := range nodes[1:] {
		joined := nodes[last].weight + n.weight
		q0, q1 := before/total, (before+joined)/total
		if z := joined * share; z <= q0*(1-q0) && z <= q1*(1-q1) {
			nodes[last] = centroid{mergedMean(nodes[last], n), joined}
			continue
		}
		before += nodes[last].weight
		last++
		nodes[last] = n
	}
	d.centroids, d.shared, d.merged, d.cumWeight = nodes[:last+1], false, last+1, nil
	d.mergedWeight, d.unmergedWeight = total, 0
	d.compressions++
}

// mergedMean returns the weighted mean of two centroids without overflowing. It requires a.mean <=
// b.mean.
func mergedMean(a, b centroid) float64 {
	weight := a.weight + b.weight
	if mean := a.mean + (b.mean-a.mean)*b.weight/weight; isFinite(mean) {
		return mean
	}
	return min(max(a.mean*(a.weight/weight)+b.mean*(b.weight/weight), a.mean), b.mean)
}

func isFinite(f float64) bool { return f-f == 0 }

// Min returns the smallest observation, or NaN if the digest is empty.
func (d *Digest) Min() float64 { return d.orNaN(d.min) }

// Max returns the largest observation, or NaN if the digest is empty.
func (d *Digest) Max() float64 { return d.orNaN(d.max) }

func (d *Digest) orNaN(f float64) float64 {
	if d.Empty() {
		return math.NaN()
	}
	return f
}

// Quantile estimates the q-quantile, or returns NaN if the digest is empty.
func (d *Digest) Quantile(q float64) float64 {
	if d.Empty() {
		return math.NaN()
	}
	return d.At(q * d.Weight())
}

// At estimates the value at a zero-based rank.
func (d *Digest) At(index float64) float64 {
	d = d.mergedView()
	total, first, last := d.Weight(), d.centroids[0], d.centroids[len(d.centroids)-1]
	switch {
	case index < 1:
		return d.min
	case first.weight > 1 && index < first.weight/2:
		return d.min + (index-1)/(first.weight/2-1)*(first.mean-d.min)
	case index > total-1, index == total-1 && last.weight == 2: // the next case would divide 0 by 0
		return d.max
	case last.weight > 1 && total-index <= last.weight/2:
		return d.max - (total-index-1)/(last.weight/2-1)*(d.max-last.mean)
	}
	middle := func(i int) float64 { return d.cumWeight[i] + d.centroids[i].weight/2 }
	i := sort.Search(len(d.centroids), func(i int) bool { return middle(i) > index })
	if i == 0 || i == len(d.centroids) {
		return d.max
	}
	return interpolate(d.centroids[i-1], d.centroids[i], index-middle(i-1), middle(i)-index)
}

// interpolate estimates the value between two adjacent centroids, given the distances in weight from
// their centers. A singleton centroid is exact within 0.5 of its center.
func interpolate(left, right centroid, leftDist, rightDist float64) float64 {
	if left.weight == 1 {
		if leftDist < 0.5 {
			return left.mean
		}
		leftDist -= 0.5
	}
	if right.weight == 1 {
		if rightDist <= 0.5 {
			return right.mean
		}
		rightDist -= 0.5
	}
	mean := (left.mean*rightDist + right.mean*leftDist) / (rightDist + leftDist)
	if !isFinite(mean) {
		mean = mergedMean(centroid{left.mean, rightDist}, centroid{right.mean, leftDist})
	}
	return min(max(mean, left.mean), right.mean)
}

// Below estimates the number of observations less than x, plus half of those equal to x.
func (d *Digest) Below(x float64) float64 {
	d = d.mergedView()
	total, first, last := d.Weight(), d.centroids[0], d.centroids[len(d.centroids)-1]
	switch {
	case x < d.min:
		return 0
	case x > d.max:
		return total
	case x < first.mean:
		return d.tailWeight(x-d.min, first.mean-d.min, first.weight)
	case x > last.mean:
		return total - d.tailWeight(d.max-x, d.max-last.mean, last.weight)
	}
	from := sort.Search(len(d.centroids), func(i int) bool { return d.centroids[i].mean >= x })
	to := sort.Search(len(d.centroids), func(i int) bool { return d.centroids[i].mean > x })
	if from < to { // some centroids have mean x
		return (d.cumWeight[from] + d.cumWeight[to]) / 2
	}
	return d.cumWeight[from-1] + weightTo(d.centroids[from-1], d.centroids[from], x)
}

// tailWeight estimates the weight between the minimum or maximum and a point at the given distance from
// it. span is the distance to the mean of the outermost centroid.
func (d *Digest) tailWeight(distance, span, weight float64) float64 {
	if distance == 0 {
		return 0.5
	}
	return 1 + distance/span*(weight/2-1)
}

// weightTo estimates the weight from the start of centroid left up to x, which is between the two
// means.
func weightTo(left, right centroid, x float64) float64 {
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
	d = d.mergedView()
	from, to := math.Floor(low*d.Weight()), math.Ceil(high*d.Weight())
	before, sum, weight := 0.0, 0.0, 0.0
	for _, n := range d.centroids {
		if part := min(before+n.weight, to) - max(before, from); part > 0 {
			sum += n.mean * part
			weight += part
		}
		before += n.weight
	}
	return sum / weight
}

// DigestInfo holds the fields of the TDIGEST.INFO reply.
type DigestInfo struct {
	Compression, Capacity, Merged, Unmerged int64
	MergedWeight, UnmergedWeight            int64
	Observations, Compressions, Memory      int64
}

// Info describes the digest.
func (d *Digest) Info() DigestInfo {
	return DigestInfo{
		Compression: int64(d.compression), Capacity: int64(d.capacity()), Merged: int64(d.merged),
		Unmerged: int64(len(d.centroids) - d.merged), MergedWeight: int64(d.mergedWeight), UnmergedWeight: int64(d.unmergedWeight),
		Observations: int64(d.Weight()), Compressions: d.compressions, Memory: d.MemoryUsage(0),
	}
}

// DigestParts is the RDB representation of a digest.
type DigestParts struct {
	Compression, Min, Max             float64
	Capacity, Merged, Unmerged, Times int64 // Times is the number of compressions
	MergedWeight, UnmergedWeight      float64
	Means, Weights                    []float64
}

// Parts returns the RDB representation of the digest.
func (d *Digest) Parts() DigestParts {
	p := DigestParts{Compression: d.compression, Min: d.min, Max: d.max, Capacity: int64(d.capacity()), Merged: int64(d.merged),
		Unmerged: int64(len(d.centroids) - d.merged), Times: d.compressions, MergedWeight: d.mergedWeight, UnmergedWeight: d.unmergedWeight}
	for _, n := range d.centroids {
		p.Means, p.Weights = append(p.Means, n.mean), append(p.Weights, n.weight)
	}
	return p
}

// ReadDigest validates and builds a digest from its RDB representation.
func ReadDigest(p *DigestParts) (*Digest, error) {
	n := len(p.Means)
	if !(p.Compression >= 1 && p.Compression <= CompressionMax) || len(p.Weights) != n || p.Merged < 0 || p.Unmerged < 0 ||
		p.Merged > int64(n) || p.Unmerged != int64(n)-p.Merged || !isFinite(p.Min) || !isFinite(p.Max) || math.IsNaN(p.MergedWeight+p.UnmergedWeight) {
		return nil, errData
	}
	d := &Digest{compression: p.Compression, min: p.Min, max: p.Max, merged: int(p.Merged), mergedWeight: p.MergedWeight,
		unmergedWeight: p.UnmergedWeight, compressions: p.Times, centroids: make([]centroid, n)}
	for i := range d.centroids {
		if !(p.Weights[i] > 0) {
			return nil, errData
		}
		d.centroids[i] = centroid{p.Means[i], p.Weights[i]}
		// Files from older versions may contain means that overflowed. Replace such a mean with the
		// previous centroid's, which is the best estimate.
		if !isFinite(p.Means[i]) {
			if d.centroids[i].mean = p.Min; i > 0 {
				d.centroids[i].mean = d.centroids[i-1].mean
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
func (d *Digest) Len() int { return len(d.centroids) }

// MemoryUsage implements [keyspace.Object].
func (d *Digest) MemoryUsage(int) int64 {
	total := 120 + int64(cap(d.centroids))*16 + int64(cap(d.cumWeight))*8
	if d.view != nil {
		total += d.view.MemoryUsage(0)
	}
	return total
}

// FreeEffort implements [keyspace.Object].
func (d *Digest) FreeEffort() int { return 1 }

// Freeze implements [keyspace.Object].
func (d *Digest) Freeze() keyspace.Object {
	d.shared = true
	f := *d
	return &f
}

package vector

import "math"

// Request describes a nearest neighbor search. Results are owners: caller-defined IDs, such as document
// IDs, that may have several vectors. An owner's distance is that of its nearest vector.
type Request struct {
	K       int     // number of results, or 0 for a range search
	Radius  float64 // used if K is 0
	Epsilon float64 // a range search explores the graph up to Radius*(1+Epsilon)
	EF      int     // candidate list size of a graph search, at least K
	Exact   bool    // compare with every vector
	Shared  bool    // an owner (such as a document) may have several vectors
	// AllOwned promises that Owner accepts every vector present when the search starts. A graph search
	// then calls Owner only for its results.
	AllOwned bool

	// Owner maps a vector to the ID to report for it, such as its document's. It returns false to
	// exclude the vector.
	Owner func(id uint32) (owner uint32, ok bool)
	// Only, if not nil, restricts the search to the vector IDs it supplies. Each call appends a batch;
	// an empty batch marks the end.
	Only func(ids []uint32) []uint32
	// Found receives the results. A KNN search reports each owner once, farthest first. A range search
	// is unordered and may repeat an owner.
	Found func(owner uint32, distance float64)
}

// Query is a resumable search. The index may be modified while the query is suspended.
type Query struct {
	r         Request
	d         *Dense
	x         *Index   // nil when searching a Dense, where IDs are slots
	w         *scratch // borrowed from d until the search ends
	row       []byte
	phase     phase
	cursor    int // scans run downward; slots >= cursor are done
	maxVisits int // limit on visited graph nodes; 0 for unlimited
	inRange   int // vectors found within the radius
	spent     int // bytes compared since the last check of the time budget
	// bySlot is set while graph search candidates are identified by vector slot, not yet by
	// Request.Owner's IDs; see Request.AllOwned.
	bySlot  bool
	changes int // d.changes when the search last ran
	swaps   int
}

type phase uint8

const (
	scanUnlinked phase = iota // compare with the vectors that are not in the graph yet
	walkGraph
	mergeBeam // merge the graph search's candidates into the results
	scanAll
	scanListed
	report
	finished
)

const (
	// yieldBytes is the vector data compared between checks of the time budget: about 50 µs of work.
	yieldBytes = 1 << 20
	// scanRows is the maximum batch size of a scan.
	scanRows = 1024
	// maxResumeResults limits the results for which resume builds a deduplication map in one
	// uninterruptible step. Larger searches maintain that map from the start.
	maxResumeResults = 1 << 14
	// comparesPerCandidate estimates a graph search's comparisons per unit of EF. If the graph has
	// fewer vectors than it would compare, a scan is both faster and exact.
	comparesPerCandidate = 16
	// A range search switches to a scan once more than 1/rangeScanRatio of the vectors match.
	rangeScanRatio = 8
)

// Search starts a search for the neighbors of vector, which must have Size bytes.
func (x *Index) Search(vector []byte, r Request) *Query {
	r.Exact = r.Exact || x.saved != nil
	q := x.d.search(x.d.query(vector), r)
	q.x = x
	return q
}

func (d *Dense) search(row []byte, r Request) *Query {
	r.EF = max(r.EF, r.K, SearchEF)
	r.Shared = r.Shared || r.EF > maxResumeResults
	q := &Query{r: r, d: d, w: d.getScratch(), row: row, cursor: d.n, changes: d.changes, swaps: d.swaps}
	d.scratch = nil
	q.w.results.reset(r.K)
	if r.K == 0 {
		q.w.results.bound = float32(r.Radius)
		// Accept every vector: rounding can put a cosine distance above its maximum of 2.
		if d.Metric == Cosine && r.Radius >= 2 {
			q.w.results.bound = float32(math.Inf(1))
		}
	}
	switch {
	case r.Only != nil:
		q.phase = scanListed
	case d.Flat || r.Exact || d.linked/comparesPerCandidate < r.EF:
		q.phase = scanAll
	}
	if r.Shared {
		q.w.results.allowRepeats()
	}
	return q
}

// Step runs the search until it completes or more returns false, and reports whether it completed.
func (q *Query) Step(more func() bool) (done bool) {
	if q.phase != finished && q.changes != q.d.changes {
		q.resume()
	}
	for q.phase != finished {
		switch q.phase {
		case scanUnlinked:
			if q.scan(q.d.linked) {
				q.beginWalk()
			}
		case walkGraph:
			q.walk()
		case mergeBeam:
			q.merge()
		case scanAll:
			if q.scan(0) {
				q.phase = report
			}
		case scanListed:
			q.scanListed()
		case report:
			q.report()
		}
		if q.spent >= yieldBytes && q.phase != finished {
			if q.spent = 0; !more() {
				q.resolveOwners() // slots may change while the search is suspended
				return false
			}
		}
	}
	return true
}

// resume handles mutations made while the query was suspended. A removal only moves vectors to lower
// slots, so a downward scan misses none but may see one twice. A graph search just takes a different
// path.
func (q *Query) resume() {
	q.changes, q.r.Shared = q.d.changes, true
	q.w.results.allowRepeats()
	q.w.beam.allowRepeats()
	q.w.reserve(q.d.n)
	if q.cursor = min(q.cursor, q.d.n); q.swaps != q.d.swaps && q.phase < scanListed {
		q.swaps = q.d.swaps
		q.beginScan()
	}
}

// beginScan falls back from the graph search to a full scan.
func (q *Query) beginScan() {
	q.w.results.allowRepeats()
	q.phase, q.cursor, q.bySlot = scanAll, q.d.n, false
}

// scan compares the next batch of slots and reports whether the cursor had already reached floor.
func (q *Query) scan(floor int) (done bool) {
	if q.cursor <= floor {
		return true
	}
	from := max(floor, q.cursor-min(scanRows, yieldBytes/q.d.width+1))
	// Interleave the slots so that each of the kernel's four lanes reads its own sequential range. This
	// is 25% faster than comparing adjacent rows.
	slots, part := q.w.slots[:0], (q.cursor-from)/batchRows
	for p := from; p < from+part; p++ {
		slots = append(slots, uint32(p), uint32(p+part), uint32(p+2*part), uint32(p+3*part))
	}
	for p := from + batchRows*part; p < q.cursor; p++ {
		slots = append(slots, uint32(p))
	}
	q.w.slots, q.cursor = slots, from
	q.compare(slots)
	return false
}

func (q *Query) scanListed() {
	ids := q.r.Only(q.w.slots[:0])
	if q.w.slots = ids; len(ids) == 0 {
		q.phase = report
	}
	slots := ids[:0]
	for _, id := range ids {
		if p, ok := q.x.slots[id]; ok {
			slots = append(slots, p)
		}
	}
	q.compare(slots)
}

// compare computes the distances for slots and adds the qualifying ones to the results.
func (q *Query) compare(slots []uint32) {
	q.spent += len(slots) * (q.d.width + compareBytes)
	results := &q.w.results
	for i, dist := range q.d.distances(q.w, q.row, slots) {
		if dist > results.bound {
			continue
		}
		if owner, ok := q.owner(slots[i]); ok && q.r.K > 0 {
			results.offer(rankAt(q.exact(dist, slots[i]), owner))
		} else if ok {
			q.reportWithin(owner, q.exact(dist, slots[i]))
		}
	}
}

func (q *Query) owner(p uint32) (owner uint32, ok bool) {
	if q.x != nil {
		p = *q.x.ids.first(p)
	}
	if q.r.Owner == nil {
		return p, true
	}
	return q.r.Owner(p)
}

// exact returns the distance to slot p at the full precision of the element type.
func (q *Query) exact(dist float32, p uint32) float64 {
	if q.d.exact != nil {
		return q.d.exact(q.row, q.d.bytes.at(p))
	}
	return float64(dist)
}

func (q *Query) reportWithin(owner uint32, distance float64) {
	if distance = q.d.clamp(distance); distance <= q.r.Radius {
		q.inRange++
		q.r.Found(owner, distance)
	}
}

func (q *Query) beginWalk() {
	w := q.w
	q.phase, w.next = walkGraph, w.next[:0]
	if w.beam.reset(q.r.EF); q.r.Shared {
		w.beam.allowRepeats()
	}
	// Defer the Owner calls only for a small EF, because resolveOwners makes them all without yielding
	// to other clients.
	q.bySlot = q.r.AllOwned && !q.r.Shared && q.r.K > 0 && q.r.EF <= scanRows
	if q.d.linked > 0 {
		start := q.d.descend(w, q.row, 0)
		w.markVisited(start.slot())
		q.admit(start.distance(), start.slot())
	}
}

// walk advances the layer-0 beam search by up to yieldBytes of work. It expands candidates that are
// among the nearest EF or within the radius, even if the filter excludes them from the results.
func (q *Query) walk() {
	d, w := q.d, q.w
	reach := float32(math.Inf(-1))
	if q.r.K == 0 {
		reach = float32(q.r.Radius * (1 + q.r.Epsilon))
	}
	for q.spent < yieldBytes {
		if len(w.next) == 0 || q.maxVisits > 0 && len(w.visited) >= q.maxVisits || w.next[0].distance() > max(w.beam.bound, reach) {
			q.endWalk()
			return
		}
		if q.inRange > d.n/rangeScanRatio {
			q.beginScan()
			return
		}
		p := w.next.pop().slot()
		if int(p) >= d.linked {
			continue // removed while the search was suspended
		}
		fresh := d.visitNeighbors(w, p, 0)
		if len(w.next) > 0 && int(w.next[0].slot()) < d.linked {
			prefetchLinks(d.base.at(w.next[0].slot()))
		}
		q.spent += (len(fresh) + 1) * (d.width + compareBytes)
		for i, dist := range d.distances(w, q.row, fresh) {
			if !(dist > w.beam.bound) || dist <= reach {
				q.admit(dist, fresh[i])
			}
		}
	}
}

func (q *Query) admit(dist float32, p uint32) {
	owner, ok := p, true
	if !q.bySlot {
		owner, ok = q.owner(p)
	}
	if !ok {
		q.w.next.push(makeCandidate(dist, p))
		return
	}
	distance := q.exact(dist, p)
	if q.r.K == 0 {
		q.reportWithin(owner, distance)
	}
	e, beam := rankAt(distance, owner), &q.w.beam
	if q.r.K > 0 && dist == beam.bound && beam.len() == beam.limit && e.before(beam.heap[0]) == 0 {
		// Skip a tie with the worst candidate, or the search would visit all duplicates of a vector.
		return
	}
	if q.w.next.push(makeCandidate(dist, p)); q.w.next[0].slot() == p {
		prefetchLinks(q.d.base.at(p))
	}
	beam.offer(e)
}

// resolveOwners converts the graph search's candidates from vector slots to the IDs that Request.Owner
// returns.
func (q *Query) resolveOwners() {
	if !q.bySlot {
		return
	}
	beam := &q.w.beam
	entries := beam.heap
	q.bySlot = false
	beam.reset(beam.limit)
	for _, e := range entries { // safe in place: the new heap never overtakes the read position
		if owner, ok := q.owner(e.owner); ok {
			beam.offer(ranked{e.key, owner})
		}
	}
}

// endWalk falls back to a full scan if the graph search ran out of candidates before finding EF
// distinct results. Part of the graph may be unreachable, as happens with many duplicate vectors.
func (q *Query) endWalk() {
	switch {
	case q.w.beam.len() < q.r.EF && (q.maxVisits == 0 || len(q.w.visited) < q.maxVisits):
		q.beginScan()
	case q.r.K == 0:
		q.phase = report
	default:
		q.phase = mergeBeam
	}
}

// rankBytes is the cost of ranking or reporting one result, expressed as the vector bytes that could be
// compared in the same time.
const rankBytes = 4096

func (q *Query) merge() {
	beam := &q.w.beam
	for ; len(beam.heap) > 0 && q.spent < yieldBytes; q.spent += rankBytes {
		// The heap may hold superseded distances for a result. They are harmless: offer keeps only the
		// smallest.
		last := len(beam.heap) - 1
		e, ok := beam.heap[last], true
		if beam.heap = beam.heap[:last]; float32(e.distance()) > q.w.results.bound {
			continue
		}
		if q.bySlot {
			e.owner, ok = q.owner(e.owner)
		}
		if ok {
			q.w.results.offer(e)
		}
	}
	if len(beam.heap) == 0 {
		q.phase = report
	}
}

func (q *Query) report() {
	w := q.w
	for ; len(w.results.heap) > 0 && q.spent < yieldBytes; q.spent += rankBytes {
		e := w.results.pop()
		q.r.Found(e.owner, q.d.clamp(e.distance()))
	}
	if len(w.results.heap) == 0 {
		w.clearVisited()
		w.beam.reset(0)
		w.results.reset(0)
		q.phase, q.d.scratch = finished, w
	}
}

// matches runs the search to completion and returns the results, nearest first.
func (q *Query) matches() []Match {
	found := make([]Match, 0, q.r.K)
	q.r.Found = func(id uint32, distance float64) { found = append(found, Match{id, distance}) }
	q.Step(func() bool { return true })
	sortMatches(found)
	return found
}

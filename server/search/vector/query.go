package vector

import "math"

// Request describes a search for the owners of the nearest vectors. An owner is a number of the
// caller's, such as a document; its distance is that of its nearest vector.
type Request struct {
	K       int     // how many owners; 0: all within Radius
	Radius  float64 // with K 0
	Epsilon float64 // the graph is followed this share beyond Radius
	EF      int     // candidates that a graph search keeps, K at least
	Exact   bool    // compare with every vector
	Shared  bool    // an owner may have several vectors
	// AllOwned says that Owner accepts every vector that is there when the search begins. A graph search
	// then looks up the owners of its results only.
	AllOwned bool

	// Owner returns the owner of a vector, and false if it must not be returned.
	Owner func(id uint32) (owner uint32, ok bool)
	// Only, if it is not nil, lists the vectors to compare with. Each call appends some of them;
	// the last call appends none.
	Only func(ids []uint32) []uint32
	// Found receives the results. With K they come once each, the farthest first. Those within a
	// radius come in no order, and an owner may repeat.
	Found func(owner uint32, distance float64)
}

// Query is a search that can be suspended. The vectors may change while it is.
type Query struct {
	r       Request
	d       *Dense
	x       *Index // nil: the ids are places
	w       *work  // taken from d until the search ends
	row     []byte
	phase   phase
	cursor  int  // a scan has compared the places from here on
	most    int  // places that the graph search may look at; 0: all
	inRange int  // vectors found within the radius
	spent   int  // bytes compared since more was last called
	byPlace bool // the beam has places instead of owners: see Request.AllOwned
	changes int  // d.changes when the search last ran
	swaps   int
}

type phase uint8

const (
	scanUnlinked phase = iota // compare with the vectors that are not in the graph yet
	walkGraph
	mergeBeam // move the graph's results to the others
	scanAll
	scanListed
	report
	finished
)

const (
	// yieldBytes is how much a search compares between two calls of more: about 50 µs.
	yieldBytes = 1 << 20
	// scanRows is how many vectors a scan compares in one batch at most.
	scanRows = 1024
	// resumedMost is how many results resume may have to index by owner in one step. Larger searches do
	// that from the start.
	resumedMost = 1 << 14
	// looksPerCandidate is about how many vectors a graph search compares for each candidate that it
	// keeps. With fewer vectors than that, a scan is faster, and exact.
	looksPerCandidate = 16
	// rangeShare: if more than one vector in so many lies within the radius, a scan is faster.
	rangeShare = 8
)

// Search begins a search for the neighbours of a vector of Size bytes.
func (x *Index) Search(vector []byte, r Request) *Query {
	r.Exact = r.Exact || x.saved != nil
	q := x.d.search(x.d.query(vector), r)
	q.x = x
	return q
}

func (d *Dense) search(row []byte, r Request) *Query {
	r.EF = max(r.EF, r.K, SearchEF)
	r.Shared = r.Shared || r.EF > resumedMost
	q := &Query{r: r, d: d, w: d.lend(), row: row, cursor: d.n, changes: d.changes, swaps: d.swaps}
	d.work = nil
	q.w.results.reset(r.K)
	if r.K == 0 {
		q.w.results.bound = float32(r.Radius)
		if d.Metric == Cosine && r.Radius >= 2 { // see clamp
			q.w.results.bound = float32(math.Inf(1))
		}
	}
	switch {
	case r.Only != nil:
		q.phase = scanListed
	case d.Flat || r.Exact || d.linked/looksPerCandidate < r.EF:
		q.phase = scanAll
	}
	if r.Shared {
		q.w.results.allowRepeats()
	}
	return q
}

// Step continues until the search is complete (true) or more, which is called periodically, returns
// false.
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
				q.resolveOwners() // places are valid only until the next change
				return false
			}
		}
	}
	return true
}

// resume adapts to changes. A removal only moves vectors to lower places, so a scan, which goes
// down, misses none, but may meet one twice. A graph search merely takes a different path.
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

// beginScan abandons the graph, and compares with every vector.
func (q *Query) beginScan() {
	q.w.results.allowRepeats()
	q.phase, q.cursor, q.byPlace = scanAll, q.d.n, false
}

// scan compares the next batch of places, and reports whether it had already reached floor.
func (q *Query) scan(floor int) (done bool) {
	if q.cursor <= floor {
		return true
	}
	from := max(floor, q.cursor-min(scanRows, yieldBytes/q.d.width+1))
	// Each of the rows that are compared together reads its own part sequentially, which is a
	// quarter faster than reading adjacent rows.
	places, part := q.w.places[:0], (q.cursor-from)/batchRows
	for p := from; p < from+part; p++ {
		places = append(places, uint32(p), uint32(p+part), uint32(p+2*part), uint32(p+3*part))
	}
	for p := from + batchRows*part; p < q.cursor; p++ {
		places = append(places, uint32(p))
	}
	q.w.places, q.cursor = places, from
	q.compare(places)
	return false
}

func (q *Query) scanListed() {
	ids := q.r.Only(q.w.places[:0])
	if q.w.places = ids; len(ids) == 0 {
		q.phase = report
	}
	places := ids[:0]
	for _, id := range ids {
		if p, ok := q.x.places[id]; ok {
			places = append(places, p)
		}
	}
	q.compare(places)
}

// compare offers places as results.
func (q *Query) compare(places []uint32) {
	q.spent += len(places) * (q.d.width + compareBytes)
	results := &q.w.results
	for i, far := range q.d.distances(q.w, q.row, places) {
		if far > results.bound {
			continue
		}
		if owner, ok := q.owner(places[i]); ok && q.r.K > 0 {
			results.offer(rankAt(q.exact(far, places[i]), owner))
		} else if ok {
			q.reportWithin(owner, q.exact(far, places[i]))
		}
	}
}

func (q *Query) owner(p uint32) (owner uint32, ok bool) {
	if q.x != nil {
		p = *q.x.numbers.first(p)
	}
	if q.r.Owner == nil {
		return p, true
	}
	return q.r.Owner(p)
}

// exact returns the distance of a place with the precision of the vectors' type.
func (q *Query) exact(far float32, p uint32) float64 {
	if q.d.exact != nil {
		return q.d.exact(q.row, q.d.bytes.at(p))
	}
	return float64(far)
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
	q.byPlace = q.r.AllOwned && !q.r.Shared && q.r.K > 0 && q.r.EF <= scanRows // resolveOwners is one step
	if q.d.linked > 0 {
		start := q.d.descend(w, q.row, 0)
		w.see(start.place())
		q.admit(start.distance(), start.place())
	}
}

// walk searches layer 0 for up to yieldBytes. It follows the candidates that are among the nearest
// EF or within the radius, including those that must not be returned.
func (q *Query) walk() {
	d, w := q.d, q.w
	reach := float32(math.Inf(-1))
	if q.r.K == 0 {
		reach = float32(q.r.Radius * (1 + q.r.Epsilon))
	}
	for q.spent < yieldBytes {
		if len(w.next) == 0 || q.most > 0 && len(w.visited) >= q.most || w.next[0].distance() > max(w.beam.bound, reach) {
			q.endWalk()
			return
		}
		if q.inRange > d.n/rangeShare {
			q.beginScan()
			return
		}
		p := w.next.pop().place()
		if int(p) >= d.linked {
			continue // removed while the search was suspended
		}
		fresh := d.unseen(w, p, 0)
		if len(w.next) > 0 && int(w.next[0].place()) < d.linked {
			prefetchLinks(d.base.at(w.next[0].place()))
		}
		q.spent += (len(fresh) + 1) * (d.width + compareBytes)
		for i, far := range d.distances(w, q.row, fresh) {
			if !(far > w.beam.bound) || far <= reach {
				q.admit(far, fresh[i])
			}
		}
	}
}

func (q *Query) admit(far float32, p uint32) {
	owner, ok := p, true
	if !q.byPlace {
		owner, ok = q.owner(p)
	}
	if !ok {
		q.w.next.push(nearAt(far, p))
		return
	}
	distance := q.exact(far, p)
	if q.r.K == 0 {
		q.reportWithin(owner, distance)
	}
	e, beam := rankAt(distance, owner), &q.w.beam
	if q.r.K > 0 && far == beam.bound && beam.len() == beam.limit && e.before(beam.heap[0]) == 0 {
		return // otherwise the search would visit all copies of a vector
	}
	if q.w.next.push(nearAt(far, p)); q.w.next[0].place() == p {
		prefetchLinks(q.d.base.at(p))
	}
	beam.offer(e)
}

// resolveOwners replaces the places in the beam with their owners.
func (q *Query) resolveOwners() {
	if !q.byPlace {
		return
	}
	beam := &q.w.beam
	entries := beam.heap
	q.byPlace = false
	beam.reset(beam.limit)
	for _, e := range entries { // the heap grows behind the entry that is read
		if owner, ok := q.owner(e.owner); ok {
			beam.offer(ranked{e.key, owner})
		}
	}
}

// endWalk falls back to a scan if the search ran out of candidates before it had EF owners: the
// others may be unreachable, as happens among many equal vectors.
func (q *Query) endWalk() {
	switch {
	case q.w.beam.len() < q.r.EF && (q.most == 0 || len(q.w.visited) < q.most):
		q.beginScan()
	case q.r.K == 0:
		q.phase = report
	default:
		q.phase = mergeBeam
	}
}

// rankBytes is the cost of ranking or reporting one result, in bytes compared.
const rankBytes = 4096

func (q *Query) merge() {
	beam := &q.w.beam
	for ; len(beam.heap) > 0 && q.spent < yieldBytes; q.spent += rankBytes {
		last := len(beam.heap) - 1 // outdated entries lose against the current ones
		e, ok := beam.heap[last], true
		if beam.heap = beam.heap[:last]; float32(e.distance()) > q.w.results.bound {
			continue
		}
		if q.byPlace {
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
		w.forget()
		w.beam.reset(0)
		w.results.reset(0)
		q.phase, q.d.work = finished, w
	}
}

// matches runs a search to its end, and returns the results, the nearest first.
func (q *Query) matches() []Match {
	found := make([]Match, 0, q.r.K)
	q.r.Found = func(id uint32, distance float64) { found = append(found, Match{id, distance}) }
	q.Step(func() bool { return true })
	sortMatches(found)
	return found
}

package search

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
)

// Distributed queries: each shard computes a partial result, and a coordinator merges them.

// AsShard configures a search, before its first step, to return every hit that could be on the
// requested page of the merged result. It returns k for a KNN query (otherwise -1) and the sort
// direction of the keys from [Search.Rank].
func (s *Search) AsShard() (nearest int, descending bool) {
	o := &s.o
	nearest = -1
	if o.Count > 0 {
		o.Count += o.Offset
	}
	if n := s.q.nearest; n != nil {
		if nearest = n.k; o.Count > 0 && (o.near != n || o.Desc) {
			o.Count = n.k // any local neighbor may be among the global k nearest
		}
	}
	o.Offset, s.hits.limit = 0, o.Count
	return nearest, o.Desc || o.By < 0 && o.near == nil
}

// Rank returns a hit's sort key and, for a KNN query, its distance.
func (s *Search) Rank(h *Hit) (by Sort, distance float64) {
	if by = h.Sort; s.o.By < 0 && s.o.near == nil {
		by = Sort{There: true, Number: h.Score}
	}
	if n := s.q.nearest; n != nil {
		distance = n.distances[h.id]
	}
	return by, distance
}

// Internal columns that shards send to the coordinator.
const (
	distanceColumn  = "\x00distance"
	candidateColumn = "\x00candidate" // FT.HYBRID: which search (0 or 1), key, and score or distance
)

// shardSteps returns the number of leading per-row steps, which can be pushed down to the shards. It is
// 0 for a KNN query, whose rows are known only after the merge.
func (a *Aggregation) shardSteps() int {
	n := 0
	for ; n < len(a.steps) && a.docSearch.q.nearest == nil; n++ {
		if _, ok := a.steps[n].(*applyStep); !ok {
			break
		}
	}
	return n
}

// AsShard configures the aggregation, after Begin, to compute one shard's partial result. Rows then
// returns nothing; on completion, the returned function yields the encoded rows for
// [Aggregation.AsCoordinator].
func (a *Aggregation) AsShard() (rows func() [][]byte) {
	n, export := a.shardSteps(), &exportStep{a: a}
	steps := slices.Clone(a.steps[:n])
	if nearest := a.docSearch.q.nearest; nearest != nil {
		take := a.docSearch.o.Each
		a.docSearch.o.Each = func(key []byte, h *Hit) {
			export.extra = []Cell{TextCell(distanceColumn), NumberCell(nearest.distances[h.id])}
			take(key, h)
		}
	} else if n < len(a.steps) {
		// Sort or limit on the shard to send fewer rows. The coordinator repeats the step after
		// merging.
		switch next := a.steps[n].(type) {
		case *sortStep:
			steps = append(steps, next)
		case *limitStep:
			steps = append(steps, &limitStep{count: next.offset + next.count})
		}
	}
	a.steps, a.Cursor = append(steps, export), false
	return func() [][]byte { return export.batches }
}

// AsCoordinator configures the aggregation, after Begin, to consume the shards' rows instead of
// searching.
func (a *Aggregation) AsCoordinator(rows [][]byte) {
	steps := []step{a.importRows(rows)}
	if n := a.docSearch.q.nearest; n != nil {
		by := a.column(distanceColumn)
		steps = append(steps, &sortStep{a: a, by: []int{by}, desc: []bool{false}, limit: n.k}, &dropStep{column: by})
	}
	a.steps, a.searchDone = append(steps, a.steps[a.shardSteps():]...), true
}

// AsShard is [Aggregation.AsShard] for FT.HYBRID. The rows are the hits of both searches.
func (h *Hybrid) AsShard() (rows func() [][]byte) {
	export := &exportStep{a: h.Aggregation}
	h.steps, h.export = h.steps[:1], func(i int, c candidate) {
		export.extra = []Cell{TextCell(candidateColumn), ListCell(NumberCell(float64(i)), TextCell(c.key), NumberCell(c.value))}
		export.push(h.loadRow([]byte(c.key)))
	}
	return func() [][]byte { return export.batches }
}

// AsCoordinator is [Aggregation.AsCoordinator] for FT.HYBRID.
func (h *Hybrid) AsCoordinator(rows [][]byte) {
	h.steps, h.searchDone = append([]step{h.importRows(rows), &fuseStep{fusion: fusion{h: h}}}, h.steps[1:]...), true
}

// fuseStep is the second step on an FT.HYBRID coordinator. It keeps the globally best hits of each
// search and fuses them.
type fuseStep struct {
	fusion
	sorted bool
}

func (s *fuseStep) push(row []Cell) ([]Cell, bool) {
	at := s.h.column(candidateColumn)
	c := row[at].list
	i := int(c[0].number)
	s.lists[i] = append(s.lists[i], candidate{c[1].text, c[2].number, setCell(row, at, Cell{})})
	return nil, false
}

func (s *fuseStep) flush(more func() bool) (rows paged[[]Cell], done bool) {
	if !s.sorted {
		window, text, near := int(s.h.window), s.lists[0], s.lists[1]
		slices.SortStableFunc(text, func(a, b candidate) int { return cmp.Compare(b.value, a.value) })
		slices.SortStableFunc(near, func(a, b candidate) int { return cmp.Compare(a.value, b.value) })
		s.lists, s.sorted = [2][]candidate{text[:min(len(text), window)], near[:min(len(near), cmp.Or(s.h.near.k, window))]}, true
	}
	return rows, s.fuse(more, 2)
}

// dropStep removes a column.
type dropStep struct {
	streamingStep
	column int
}

func (s *dropStep) push(row []Cell) ([]Cell, bool) { return setCell(row, s.column, Cell{}), true }

// exportStep serializes rows for the coordinator. Each row is a list cell of alternating names and
// values.
type exportStep struct {
	streamingStep
	a       *Aggregation
	extra   []Cell // additional name-value pairs for the next row
	batches [][]byte
}

// batchBytes is the size at which a new batch of rows is started.
const batchBytes = 64 << 10

func (s *exportStep) push(row []Cell) ([]Cell, bool) {
	if n := len(s.batches); n == 0 || len(s.batches[n-1]) >= batchBytes {
		s.batches = append(s.batches, nil)
	}
	cells := slices.Clone(s.extra)
	for i, c := range row {
		if c.There() {
			cells = append(cells, TextCell(s.a.columns[i]), c)
		}
	}
	batch := &s.batches[len(s.batches)-1]
	before := len(*batch)
	*batch = ListCell(cells...).appendTo(*batch)
	s.a.bufferedBytes += len(*batch) - before
	return nil, false
}

func (c Cell) appendTo(b []byte) []byte {
	b = append(b, byte(c.kind))
	switch c.kind {
	case numberCell:
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(c.number))
	case textCell:
		b = append(binary.AppendUvarint(b, uint64(len(c.text))), c.text...)
	case listCell:
		b = binary.AppendUvarint(b, uint64(len(c.list)))
		for _, one := range c.list {
			b = one.appendTo(b)
		}
	}
	return b
}

// readCell decodes what appendTo has written on another node of the cluster.
func readCell(b []byte) (c Cell, rest []byte) {
	c.kind, b = cellKind(b[0]), b[1:]
	switch c.kind {
	case numberCell:
		c.number, b = math.Float64frombits(binary.LittleEndian.Uint64(b)), b[8:]
	case textCell:
		n, size := binary.Uvarint(b)
		c.text, b = string(b[size:][:n]), b[size:][n:]
	case listCell:
		n, size := binary.Uvarint(b)
		c.list, b = make([]Cell, min(n, uint64(len(b)))), b[size:]
		for i := range c.list {
			c.list[i], b = readCell(b)
		}
	}
	return c, b
}

// importStep is the first step on a coordinator. It decodes the shards' rows and feeds them to the
// remaining steps.
type importStep struct {
	a       *Aggregation
	batches [][]byte
}

func (a *Aggregation) importRows(batches [][]byte) *importStep {
	for _, b := range batches {
		a.bufferedBytes += len(b)
	}
	return &importStep{a: a, batches: batches}
}

func (s *importStep) push(row []Cell) ([]Cell, bool) { return row, true }

func (s *importStep) flush(more func() bool) (rows paged[[]Cell], done bool) {
	for len(s.batches) > 0 {
		cells, rest := readCell(s.batches[0])
		s.a.bufferedBytes -= len(s.batches[0]) - len(rest)
		if s.batches[0] = rest; len(rest) == 0 {
			s.batches[0], s.batches = nil, s.batches[1:]
		}
		var row []Cell
		for pair := range slices.Chunk(cells.list, 2) {
			row = setCell(row, s.a.column(pair[0].text), pair[1])
		}
		if s.a.push(1, row); !more() {
			return rows, false
		}
	}
	return rows, true
}

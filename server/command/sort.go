package command

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/list"
	"github.com/vedette-ha/vedette/server/keyspace/zset"
)

// SortCommands returns SORT and SORT_RO. See https://redis.io/docs/latest/commands/sort/
func SortCommands() []Row {
	return []Row{
		{Name: "SORT", Run: func(c *Ctx) error { return cmdSort(c, true) }},
		{Name: "SORT_RO", Run: func(c *Ctx) error { return cmdSort(c, false) }},
	}
}

var errSortNumber = resp.NewError("ERR One or more scores can't be converted into double")

// sortQuery holds the options and state of one SORT command.
type sortQuery struct {
	by          []byte // BY pattern; nil sorts by the elements themselves
	gets        [][]byte
	dst         []byte
	offset      int64
	count       int64 // LIMIT count; negative returns all items
	desc, alpha bool
	noSort      bool // the BY pattern has no "*", so sorting is skipped
	breakTies   bool // order items of equal weight by element
	badWeight   bool
	start, end  int // the range of items to return
}

// sortItem is an element and its sort key.
type sortItem struct {
	elem   []byte
	number float64
	text   []byte // sort key with ALPHA and BY; nil if the BY key is missing
}

// SORT key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]]
// [ASC | DESC] [ALPHA] [STORE destination] (also SORT_RO, without STORE)
func cmdSort(c *Ctx, mayStore bool) error {
	s := sortQuery{count: -1}
	if err := s.parse(c, c.Args[2:], mayStore); err != nil {
		return err
	}
	e, exists := c.Read(c.Args[1])
	items, err := s.load(c, e, exists)
	if err != nil {
		return err
	}
	if !s.noSort {
		s.loadWeights(c, items)
		s.sortItems(items)
	}
	if s.badWeight {
		return errSortNumber
	}
	items = items[s.start:s.end]
	if s.dst != nil {
		return s.store(c, items)
	}
	s.reply(c, items)
	return nil
}

// parse parses the options.
func (s *sortQuery) parse(c *Ctx, args [][]byte, mayStore bool) error {
	for len(args) > 0 {
		used := 2
		switch word, more := args[0], len(args)-1; {
		case resp.Is(word, "ASC"):
			s.desc, used = false, 1
		case resp.Is(word, "DESC"):
			s.desc, used = true, 1
		case resp.Is(word, "ALPHA"):
			s.alpha, used = true, 1
		case resp.Is(word, "LIMIT") && more >= 2:
			var ok1, ok2 bool
			s.offset, ok1 = resp.ParseInt(args[1])
			s.count, ok2 = resp.ParseInt(args[2])
			if !ok1 || !ok2 {
				return resp.ErrNotInteger
			}
			used = 3
		case resp.Is(word, "STORE") && more >= 1 && mayStore:
			s.dst = args[1]
		case resp.Is(word, "BY") && more >= 1:
			s.by = args[1]
			s.noSort = s.noSort || !hasStar(s.by)
			if hasStar(s.by) && c.Opt.Cluster {
				return resp.Errorf("ERR BY option of SORT denied in Cluster mode.")
			}
			if hasStar(s.by) && !c.Host.ReadsAll(c) {
				return resp.Errorf("ERR BY option of SORT denied due to insufficient ACL permissions.")
			}
		case resp.Is(word, "GET") && more >= 1:
			if c.Opt.Cluster {
				return resp.Errorf("ERR GET option of SORT denied in Cluster mode.")
			}
			if !c.Host.ReadsAll(c) {
				return resp.Errorf("ERR GET option of SORT denied due to insufficient ACL permissions.")
			}
			s.gets = append(s.gets, args[1])
		default:
			return resp.ErrSyntax
		}
		args = args[used:]
	}
	return nil
}

// load copies the elements to be sorted. Copies are needed because BY and GET lookups can expire keys
// and so modify the keyspace.
func (s *sortQuery) load(c *Ctx, e keyspace.Entry, exists bool) ([]*sortItem, error) {
	if !exists {
		return nil, nil
	}
	var all elementBuffer
	switch e.Kind() {
	case keyspace.List:
		n := listLen(e)
		from, count := s.applyLimit(n, true)
		if s.desc && s.noSort {
			all.addList(e, n-1-from, count, true)
		} else {
			all.addList(e, from, count, false)
		}
	case keyspace.Set:
		v := setOf(e, true)
		s.breakTies = true
		if s.noSort && (s.dst != nil || c.InScript) {
			// Sets are unordered, but STORE and scripts need a deterministic result, so sort
			// lexicographically.
			s.noSort, s.alpha, s.by = false, true, nil
		}
		s.applyLimit(v.len(), false)
		v.each(func(m member) bool {
			all.add(m)
			return true
		})
	case keyspace.ZSet:
		v, err := c.unpackForSort(e)
		if err != nil {
			return nil, err
		}
		s.breakTies = true
		from, count := s.applyLimit(v.Len(), true)
		all.addZSet(v, from, count, s.desc && s.noSort)
	default:
		return nil, resp.ErrWrongType
	}
	return all.items(), nil
}

// applyLimit converts LIMIT to the range of the n elements to return, and returns the range to load.
// That is all elements, unless the collection is ordered and sorting is skipped.
func (s *sortQuery) applyLimit(n int, ordered bool) (from, count int) {
	total := int64(n)
	start := min(max(s.offset, 0), total)
	end := total
	if s.count >= 0 {
		end = min(start+min(s.count, total), total)
	}
	s.start, s.end = int(start), int(end)
	if !ordered || !s.noSort {
		return 0, n
	}
	from, count = s.start, s.end-s.start
	s.start, s.end = 0, count
	return from, count
}

// unpackForSort converts the sorted set in e to the skiplist encoding and returns it. Redis's SORT does
// the same, which is visible in OBJECT ENCODING.
func (c *Ctx) unpackForSort(e keyspace.Entry) (zset.View, error) {
	v := zset.ViewOf(e)
	if v.Packed() == nil {
		return v, nil
	}
	set := zset.Unpack(v.Packed())
	if err := c.StoreObject(c.Args[1], set); err != nil {
		return zset.View{}, err
	}
	return zset.ViewSet(set), nil
}

// loadWeights computes the sort key of each item.
func (s *sortQuery) loadWeights(c *Ctx, items []*sortItem) {
	by := parseKeyPattern(s.by)
	for _, it := range items {
		weight := it.elem
		if s.by != nil {
			var ok bool
			if weight, ok = c.lookupPattern(&by, it.elem); !ok {
				continue
			}
		}
		switch {
		case !s.alpha:
			n, ok := sortNumber(weight)
			it.number = n
			s.badWeight = s.badWeight || !ok
		case s.by != nil:
			it.text = append(make([]byte, 0, len(weight)), weight...)
		}
	}
}

// sortItems sorts the items. Only a list sorted with ALPHA and BY needs a stable sort; in all other
// cases, items that compare equal are identical.
func (s *sortQuery) sortItems(items []*sortItem) {
	if s.alpha && s.by != nil && !s.breakTies {
		slices.SortStableFunc(items, s.compare)
		return
	}
	if s.end <= maxPartialSort && len(items) > 4*s.end {
		s.partialSort(items)
		return
	}
	slices.SortFunc(items, s.compare)
}

// maxPartialSort is the largest LIMIT offset+count for which partialSort is used.
const maxPartialSort = 64

// partialSort puts the first s.end items in sorted order at the front of items. The rest of the slice
// is unspecified.
func (s *sortQuery) partialSort(items []*sortItem) {
	best := make([]*sortItem, 0, maxPartialSort+1)
	for _, it := range items {
		if n := len(best); n == s.end && (n == 0 || s.compare(it, best[n-1]) >= 0) {
			continue
		}
		at, _ := slices.BinarySearchFunc(best, it, s.compare)
		best = slices.Insert(best, at, it)
		best = best[:min(len(best), s.end)]
	}
	copy(items, best)
}

// compare orders by number or text; elements without a weight come first.
func (s *sortQuery) compare(a, b *sortItem) int {
	var order int
	switch {
	case !s.alpha && a.number < b.number:
		order = -1
	case !s.alpha && a.number > b.number:
		order = 1
	case s.alpha && s.by != nil:
		order = compareTexts(a.text, b.text)
		if order == 0 && s.breakTies {
			order = bytes.Compare(a.elem, b.elem)
		}
	default:
		order = bytes.Compare(a.elem, b.elem)
	}
	if s.desc {
		return -order
	}
	return order
}

func compareTexts(a, b []byte) int {
	switch {
	case a == nil && b == nil:
		return 0
	case a == nil:
		return -1
	case b == nil:
		return 1
	}
	return bytes.Compare(a, b)
}

// reply writes the items, or the values of their GET patterns.
func (s *sortQuery) reply(c *Ctx, items []*sortItem) {
	c.Out.Array(len(items) * max(len(s.gets), 1))
	gets := s.parseGets()
	for _, it := range items {
		if len(gets) == 0 {
			c.Out.Bulk(it.elem)
		}
		for i := range gets {
			val, ok := c.lookupPattern(&gets[i], it.elem)
			c.bulkOrNull(val, ok)
		}
	}
}

func (s *sortQuery) parseGets() []keyPattern {
	gets := make([]keyPattern, len(s.gets))
	for i, p := range s.gets {
		gets[i] = parseKeyPattern(p)
	}
	return gets
}

// store stores the items, or the values of their GET patterns, as a list at the destination key.
func (s *sortQuery) store(c *Ctx, items []*sortItem) error {
	n := len(items) * max(len(s.gets), 1)
	if n == 0 {
		return c.storeEmptyResult(s.dst)
	}
	l := list.New(sortStoreFill)
	c.configureList(l)
	for _, el := range s.results(c, items) {
		l.Push(el, false)
	}
	l.Shrink(c.Opt.ListMaxSize, true)
	if err := c.replaceList(s.dst, l); err != nil {
		return err
	}
	c.Changed(List, "sortstore", s.dst)
	c.AddDirty(n - 1)
	c.Out.Int(int64(n))
	return nil
}

// sortStoreFill is the quicklist fill factor (8 KiB nodes) that Redis uses for SORT STORE, regardless
// of list-max-listpack-size.
const sortStoreFill = -2

// results returns the elements of the list to store.
func (s *sortQuery) results(c *Ctx, items []*sortItem) (elems [][]byte) {
	gets := s.parseGets()
	for _, it := range items {
		if len(gets) == 0 {
			elems = append(elems, it.elem)
		}
		for i := range gets {
			val, ok := c.lookupPattern(&gets[i], it.elem)
			if !ok {
				val = nil // stored as an empty element
			}
			elems = append(elems, bytes.Clone(val))
		}
	}
	return elems
}

// replaceList stores l at key, overwriting a value of any type.
func (c *Ctx) replaceList(key []byte, l *list.List) error {
	isNew, oldKind := c.isNew(c.DB, key), c.kindBefore(c.DB, key)
	var err error
	if l.Packed() && l.Bytes() <= maxListBlobBytes {
		err = c.DB.SetBlob(key, keyspace.List, keyspace.Listpack, l.Listpack(), keyspace.SetOpt{})
	} else {
		err = c.DB.SetObject(key, l, keyspace.SetOpt{})
	}
	if err == nil && isNew {
		c.Host.Notify(NewKey, "new", key, c.DBIndex)
	}
	if err == nil {
		c.notifyOverwritten(c.DB, key, oldKind)
	}
	return err
}

// elementBuffer holds copies of elements, concatenated in one buffer.
type elementBuffer struct {
	text []byte
	ends []int
}

func (l *elementBuffer) add(e listpack.Element) {
	l.text = e.Append(l.text)
	l.ends = append(l.ends, len(l.text))
}

// addList adds n elements of a list, starting at index i.
func (l *elementBuffer) addList(e keyspace.Entry, i, n int, backwards bool) {
	if n <= 0 {
		return
	}
	it := viewList(e).Iter(i, backwards)
	for range n {
		elem, _ := it.Next()
		l.add(elem)
	}
}

// addZSet adds n members of a sorted set, starting at rank from. With backwards, ranks count from the
// highest score.
func (l *elementBuffer) addZSet(v zset.View, from, n int, backwards bool) {
	if backwards {
		from = v.Len() - 1 - from
	}
	it, ok := v.From(from)
	for ; n > 0 && ok; n-- {
		l.add(it.Element())
		if backwards {
			ok = it.Prev()
		} else {
			ok = it.Next()
		}
	}
}

func (l *elementBuffer) items() []*sortItem {
	all := make([]sortItem, len(l.ends))
	items := make([]*sortItem, len(l.ends))
	from := 0
	for i, to := range l.ends {
		all[i].elem = l.text[from:to:to]
		items[i] = &all[i]
		from = to
	}
	return items
}

package command

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/set"
)

// readSets looks up the sets at keys, treating missing keys as empty sets and counting them in missing.
// The result is valid until the keyspace changes.
func (c *Ctx) readSets(keys [][]byte) (sets []setValue, missing int, err error) {
	for _, key := range keys {
		if _, _, err := c.ReadKind(key, keyspace.Set); err != nil {
			return nil, 0, err
		}
	}
	sets = make([]setValue, len(keys)) // second pass: a lookup can invalidate earlier entries
	for i, key := range keys {
		e, exists := c.DB.Peek(key)
		if !exists {
			missing++
			continue
		}
		sets[i] = setOf(e, exists)
	}
	return sets, missing, nil
}

// same reports whether v and w refer to the same stored set.
func (v *setValue) same(w *setValue) bool {
	if v.big != nil || w.big != nil {
		return v.big == w.big
	}
	return len(v.blob) > 0 && len(w.blob) > 0 && &v.blob[0] == &w.blob[0]
}

// writeSet replies with all members.
func (c *Ctx) writeSet(v *setValue) {
	c.Out.Set(v.len())
	c.writeMembers(v)
}

func (c *Ctx) writeMembers(v *setValue) {
	if v.enc == keyspace.Listpack && v.blob != nil {
		c.writeElements(v.blob, listpack.First(v.blob), v.len(), false)
		return
	}
	v.each(func(m member) bool {
		c.writeElement(m)
		return true
	})
}

// writeFound writes a set reply with the members that find passes to its callback.
func (c *Ctx) writeFound(find func(found func(member))) {
	n, at := 0, len(c.Out.Buf)
	find(func(m member) {
		c.writeElement(m)
		n++
	})
	c.Out.SetBefore(at, n)
}

// storeResult stores v at the destination key and replies with its cardinality.
func (c *Ctx) storeResult(key []byte, v *setValue, event string) error {
	if v.len() == 0 {
		return c.storeEmptyResult(key)
	}
	isNew, oldKind := c.isNew(c.DB, key), c.kindBefore(c.DB, key)
	var err error
	if v.enc == keyspace.Hashtable {
		err = c.DB.SetObject(key, v.big, keyspace.SetOpt{})
	} else {
		err = c.DB.SetBlob(key, keyspace.Set, v.enc, v.blob, keyspace.SetOpt{})
		c.Scratch = v.blob
	}
	if err != nil {
		return err
	}
	if isNew {
		c.Host.Notify(NewKey, "new", key, c.DBIndex)
	}
	c.notifyOverwritten(c.DB, key, oldKind)
	c.Changed(Set, event, key)
	c.Out.Int(int64(v.len()))
	return nil
}

// SINTER key [key ...]
func cmdSInter(c *Ctx) error {
	sets, missing, err := c.readSets(c.Args[1:])
	switch {
	case err != nil:
		return err
	case missing > 0:
		c.Out.Set(0)
	case len(sets) == 1:
		c.writeSet(&sets[0])
	default:
		c.writeFound(func(found func(member)) {
			intersect(sets, func(m member) bool {
				found(m)
				return true
			})
		})
	}
	return nil
}

// intersect visits the members common to all sets until visit returns false. It sorts sets by size in
// place, then looks up each member of the smallest set in the others.
func intersect(sets []setValue, visit func(member) bool) {
	slices.SortStableFunc(sets, func(a, b setValue) int { return cmp.Compare(a.len(), b.len()) })
	first := &sets[0]
	others := slices.DeleteFunc(sets[1:], func(v setValue) bool { return v.same(first) })
	first.each(func(m member) bool {
		for i := range others {
			if !others[i].has(m) {
				return true
			}
		}
		return visit(m)
	})
}

// SINTERCARD numkeys key [key ...] [LIMIT limit]
func cmdSInterCard(c *Ctx) error {
	keys, limit, err := parseInterCard(c.Args)
	if err != nil {
		return err
	}
	sets, missing, err := c.readSets(keys)
	if err != nil {
		return err
	}
	n := 0
	if missing == 0 {
		intersect(sets, func(member) bool {
			n++
			return n != limit
		})
	}
	c.Out.Int(int64(n))
	return nil
}

// parseInterCard parses the arguments of SINTERCARD. A limit of 0 means unlimited.
func parseInterCard(args [][]byte) (keys [][]byte, limit int, err error) {
	n, ok := resp.ParseInt(args[1])
	if !ok || n < 1 {
		return nil, 0, resp.Errorf("ERR numkeys should be greater than 0")
	}
	if n > int64(len(args)-2) {
		return nil, 0, resp.Errorf("ERR Number of keys can't be greater than number of args")
	}
	keys, options := args[2:2+n], args[2+n:]
	for ; len(options) > 0; options = options[2:] {
		if len(options) < 2 || !resp.Is(options[0], "LIMIT") {
			return nil, 0, resp.ErrSyntax
		}
		v, ok := resp.ParseInt(options[1])
		if !ok || v < 0 {
			return nil, 0, resp.Errorf("ERR LIMIT can't be negative")
		}
		limit = int(v)
	}
	return keys, limit, nil
}

// SINTERSTORE destination key [key ...]
func cmdSInterStore(c *Ctx) error {
	sets, missing, err := c.readSets(c.Args[2:])
	if err != nil {
		return err
	}
	var result setValue
	if missing == 0 {
		result = c.intersection(sets)
	}
	return c.storeResult(c.Args[1], &result, "sinterstore")
}

// intersection returns the intersection of sets, with the encoding that Redis would use. The result
// starts as an intset if the smallest input is one, and as a listpack otherwise. It is converted to an
// intset at the end if all members are integers.
func (c *Ctx) intersection(sets []setValue) setValue {
	var result setValue
	onlyInts := true
	intersect(sets, func(m member) bool {
		if result.blob == nil && result.big == nil {
			result = c.emptyLike(&sets[0])
		}
		if onlyInts && !m.IsInt {
			_, onlyInts = resp.ParseInt(m.Str)
		}
		result.insertNew(c.Opt, m)
		return true
	})
	if onlyInts && result.len() > 0 {
		result.convertToIntset(c.Opt)
	}
	return result
}

// emptyLike returns an empty intset if v is an intset, otherwise an empty listpack.
func (c *Ctx) emptyLike(v *setValue) setValue {
	if v.enc == keyspace.Intset {
		return c.emptyIntset()
	}
	return c.emptyListpack()
}

// SUNION key [key ...]
func cmdSUnion(c *Ctx) error {
	sets, _, err := c.readSets(c.Args[1:])
	if err != nil {
		return err
	}
	switch {
	case len(sets) == 1:
		c.writeSet(&sets[0])
	case onlyIntsets(sets):
		union := c.union(sets)
		c.writeSet(&union)
	default:
		c.writeFound(func(found func(member)) { visitUnion(sets, found) })
	}
	return nil
}

// onlyIntsets reports whether all non-empty sets are intsets, in which case Redis replies in ascending
// order.
func onlyIntsets(sets []setValue) bool {
	return !slices.ContainsFunc(sets, func(v setValue) bool { return v.len() > 0 && v.enc != keyspace.Intset })
}

// union returns the union of sets as a new set.
func (c *Ctx) union(sets []setValue) setValue {
	all := c.emptyIntset()
	for i := range sets {
		sets[i].each(func(m member) bool {
			all.add(c.Opt, m)
			return true
		})
	}
	return all
}

// visitUnion visits each member of the union of sets exactly once.
func visitUnion(sets []setValue, visit func(member)) {
	if dedupByLookup(sets) {
		for i := range sets {
			sets[i].each(func(m member) bool {
				if !inAny(sets[:i], m) {
					visit(m)
				}
				return true
			})
		}
		return
	}
	seen := set.New()
	for i := range sets {
		sets[i].each(func(m member) bool {
			var buf [20]byte
			if seen.Add(m.Bytes(buf[:])) {
				visit(m)
			}
			return true
		})
	}
}

// dedupByLookup reports whether it is cheaper to detect duplicates by probing the input sets than by
// building a set of seen members.
func dedupByLookup(sets []setValue) bool {
	const maxSets = 4
	return len(sets) <= maxSets && !slices.ContainsFunc(sets, func(v setValue) bool { return v.enc == keyspace.Listpack })
}

func inAny(sets []setValue, m member) bool {
	for i := range sets {
		if sets[i].has(m) {
			return true
		}
	}
	return false
}

// SUNIONSTORE destination key [key ...]
func cmdSUnionStore(c *Ctx) error {
	sets, _, err := c.readSets(c.Args[2:])
	if err != nil {
		return err
	}
	all := c.union(sets)
	return c.storeResult(c.Args[1], &all, "sunionstore")
}

// SDIFF key [key ...]
func cmdSDiff(c *Ctx) error {
	sets, _, err := c.readSets(c.Args[1:])
	if err != nil {
		return err
	}
	if diffByLookup(sets) {
		c.writeFound(func(found func(member)) { subtract(sets, found) })
		return nil
	}
	rest := c.emptyIntset()
	if !onlyIntsets(sets) {
		rest = setValue{enc: keyspace.Hashtable, big: set.New()}
	}
	rest.diffByRemoval(c.Opt, sets)
	c.writeSet(&rest)
	return nil
}

// SDIFFSTORE destination key [key ...]
func cmdSDiffStore(c *Ctx) error {
	sets, _, err := c.readSets(c.Args[2:])
	if err != nil {
		return err
	}
	rest := c.emptyIntset()
	if diffByLookup(sets) {
		subtract(sets, func(m member) { rest.insertNew(c.Opt, m) })
	} else {
		rest.diffByRemoval(c.Opt, sets)
	}
	return c.storeResult(c.Args[1], &rest, "sdiffstore")
}

// diffByLookup chooses the set difference algorithm as Redis does. It returns true to look up each
// member of the first set in the others, and false to remove the other sets' members from a copy of the
// first. The lookup cost is halved because lookups often stop early.
func diffByLookup(sets []setValue) bool {
	lookUp, remove := 0, 0
	for i := range sets {
		if i > 0 && sets[i].same(&sets[0]) {
			return true
		}
		if n := sets[i].len(); n > 0 {
			lookUp += sets[0].len()
			remove += n
		}
	}
	return lookUp/2 <= remove
}

// subtract visits the members of the first set that are in none of the others. It sorts the others
// largest first, to find matches sooner.
func subtract(sets []setValue, visit func(member)) {
	first, others := &sets[0], sets[1:]
	if slices.ContainsFunc(others, func(v setValue) bool { return v.same(first) }) {
		return
	}
	slices.SortStableFunc(others, func(a, b setValue) int { return cmp.Compare(b.len(), a.len()) })
	first.each(func(m member) bool {
		if !inAny(others, m) {
			visit(m)
		}
		return true
	})
}

// diffByRemoval copies the first set into the empty set v, then removes the members of the other sets.
func (v *setValue) diffByRemoval(o *Options, sets []setValue) {
	for i := range sets {
		sets[i].each(func(m member) bool {
			if i == 0 {
				v.insertNew(o, m)
			} else {
				v.remove(m)
			}
			return true
		})
		if v.len() == 0 {
			return
		}
	}
}

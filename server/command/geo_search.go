package command

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/keyspace/zset"
)

// geoVariant describes the syntax of one of the geo search commands.
type geoVariant struct {
	search      bool // GEOSEARCH: options give the center and shape
	store       bool // GEOSEARCHSTORE
	allowsStore bool // accepts STORE key and STOREDIST key
	byMember    bool // the center is an existing member

	fixedArgs int // number of arguments before the options
}

// geoQuery is a parsed geo search: the source set, the search area and the output options.
type geoQuery struct {
	source    zset.View
	exists    bool
	shape     geohash.Shape
	unit      float64 // length of the query's distance unit in meters
	hasFrom   bool
	hasMember bool
	hasShape  bool

	withDist, withHash, withCoord bool

	sort  int   // 1: nearest first, -1: farthest first, 0: unsorted
	count int64 // COUNT limit; 0 returns all matches
	any   bool  // ANY: stop after count matches, even if nearer ones exist

	isStore   bool
	storeKey  []byte
	storeDist bool // distances become scores
}

var (
	errNoMember    = resp.Errorf("ERR could not decode requested zset member")
	errCount       = resp.Errorf("ERR COUNT must be > 0")
	errAnyCount    = resp.Errorf("ERR the ANY argument requires COUNT argument")
	errRadius      = resp.Errorf("ERR need numeric radius")
	errRadiusNeg   = resp.Errorf("ERR radius cannot be negative")
	errWidth       = resp.Errorf("ERR need numeric width")
	errHeight      = resp.Errorf("ERR need numeric height")
	errVertexCount = resp.Errorf("ERR invalid number of vertices")
	errVertices    = resp.Errorf("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices")
	errPolygonCost = resp.Errorf("ERR BYPOLYGON would take too long: use fewer vertices or a smaller area")
	errBoxNeg      = resp.Errorf("ERR height or width cannot be negative")
)

// geoSearch implements:
//
//	GEOSEARCH key FROMMEMBER member | FROMLONLAT longitude latitude
//	  BYRADIUS radius unit | BYBOX width height unit [ASC | DESC] [COUNT count [ANY]]
//	  [WITHCOORD] [WITHDIST] [WITHHASH]
//	GEOSEARCH key BYPOLYGON count longitude latitude ..., then the same options
//	GEOSEARCHSTORE destination source, then the same without WITH…, [STOREDIST]
//	GEORADIUS key longitude latitude radius unit [WITHCOORD] [WITHDIST] [WITHHASH]
//	  [COUNT count [ANY]] [ASC | DESC] [STORE key | STOREDIST key]
//	GEORADIUSBYMEMBER key member radius unit, then the same
func (c *Ctx) geoSearch(f *geoVariant) error {
	q := geoQuery{unit: 1}
	source := c.Args[1]
	if f.store {
		source, q.storeKey, q.isStore = c.Args[2], c.Args[1], true
	}
	var err error
	if q.source, q.exists, err = c.readZSet(source); err != nil {
		return err
	}
	if err := q.parseFixed(c.Args, f); err != nil {
		return err
	}
	if err := q.parseOptions(c.Args[f.fixedArgs:], f); err != nil {
		return err
	}
	if err := q.check(c, f); err != nil {
		return err
	}
	if !q.withinBudget(c) {
		return errPolygonCost
	}
	found := q.run()
	if q.isStore {
		return q.storeResult(c, found, f)
	}
	q.reply(c, found)
	return nil
}

// parseFixed parses the positional arguments of GEORADIUS and GEORADIUSBYMEMBER.
func (q *geoQuery) parseFixed(args [][]byte, f *geoVariant) error {
	var err error
	switch {
	case f.search, f.byMember && !q.exists:
		return nil
	case f.byMember:
		if err := q.fromMember(args[2]); err != nil {
			return err
		}
		return q.byRadius(args[3:])
	}
	if q.shape.Center, err = parsePoint(args[2:]); err != nil {
		return err
	}
	return q.byRadius(args[4:])
}

func (q *geoQuery) fromMember(member []byte) error {
	p, ok := memberPoint(q.source, member)
	if !ok {
		return errNoMember
	}
	q.shape.Center = p
	return nil
}

func (q *geoQuery) byRadius(args [][]byte) error {
	r, ok := resp.ParseFloat(args[0])
	switch {
	case !ok:
		return errRadius
	case r < 0:
		return errRadiusNeg
	}
	var err error
	q.unit, err = parseUnit(args[1])
	q.shape.Box, q.shape.Radius = false, r*q.unit
	return err
}

func (q *geoQuery) byBox(args [][]byte) error {
	w, ok1 := resp.ParseFloat(args[0])
	if !ok1 {
		return errWidth
	}
	h, ok2 := resp.ParseFloat(args[1])
	switch {
	case !ok2:
		return errHeight
	case w < 0 || h < 0:
		return errBoxNeg
	}
	var err error
	q.unit, err = parseUnit(args[2])
	q.shape.Box, q.shape.Width, q.shape.Height = true, w*q.unit, h*q.unit
	return err
}

// byPolygon parses "count longitude latitude ...". It returns the number of arguments consumed,
// including BYPOLYGON itself.
func (q *geoQuery) byPolygon(args [][]byte) (int, error) {
	n, ok := resp.ParseInt(args[0])
	if !ok {
		return 0, errVertexCount
	} else if n < 3 || n > int64(len(args)-1)/2 {
		return 0, errVertices
	}
	vertices := make([]geohash.Point, n)
	for i := range vertices {
		var err error
		if vertices[i], err = parsePoint(args[1+2*i:]); err != nil {
			return 0, err
		}
	}
	q.shape = geohash.Polygon(vertices)
	return 2 + 2*len(vertices), nil
}

// withinBudget charges a polygon search (candidates times edges) to the command's work budget, and
// reports whether the search may run.
func (q *geoQuery) withinBudget(c *Ctx) bool {
	if q.shape.Vertices == nil || !q.exists {
		return true
	}
	candidates := 0
	for _, r := range q.shape.Cover(nil) {
		candidates += q.source.SeekScore(float64(r.Max), false) - q.source.SeekScore(float64(r.Min), false)
	}
	return c.spend(candidates * len(q.shape.Vertices))
}

// parseOptions parses the options that command variant f supports.
func (q *geoQuery) parseOptions(args [][]byte, f *geoVariant) error {
	for len(args) > 0 {
		n, err := q.parseFlag(args[0], f), error(nil)
		if n == 0 {
			n, err = q.parseOption(args, f)
		}
		if n == 0 && f.search && err == nil {
			n, err = q.parseArea(args)
		}
		switch {
		case err != nil:
			return err
		case n == 0:
			return resp.ErrSyntax
		}
		args = args[n:]
	}
	return nil
}

// parseFlag parses an option without a value. It returns the number of arguments consumed, 0 or 1.
func (q *geoQuery) parseFlag(arg []byte, f *geoVariant) int {
	switch {
	case resp.Is(arg, "WITHDIST"):
		q.withDist = true
	case resp.Is(arg, "WITHHASH"):
		q.withHash = true
	case resp.Is(arg, "WITHCOORD"):
		q.withCoord = true
	case resp.Is(arg, "ANY"):
		q.any = true
	case resp.Is(arg, "ASC"):
		q.sort = 1
	case resp.Is(arg, "DESC"):
		q.sort = -1
	case f.store && resp.Is(arg, "STOREDIST"):
		q.storeDist = true
	default:
		return 0
	}
	return 1
}

// parseOption parses an option with one value. It returns the number of arguments consumed, 0 or 2.
func (q *geoQuery) parseOption(args [][]byte, f *geoVariant) (int, error) {
	switch {
	case len(args) < 2:
		return 0, nil
	case resp.Is(args[0], "COUNT"):
		n, ok := resp.ParseInt(args[1])
		if !ok {
			return 0, resp.ErrNotInteger
		}
		if n <= 0 {
			return 0, errCount
		}
		q.count = n
	case f.allowsStore && resp.Is(args[0], "STORE"):
		q.storeKey, q.isStore, q.storeDist = args[1], true, false
	case f.allowsStore && resp.Is(args[0], "STOREDIST"):
		q.storeKey, q.isStore, q.storeDist = args[1], true, true
	default:
		return 0, nil
	}
	return 2, nil
}

// parseArea parses a GEOSEARCH center or shape option, and returns the number of arguments consumed.
func (q *geoQuery) parseArea(args [][]byte) (n int, err error) {
	switch {
	case q.shape.Vertices != nil:
	case len(args) > 1 && resp.Is(args[0], "BYPOLYGON") && !q.hasFrom && !q.hasShape:
		q.hasFrom, q.hasShape = true, true
		return q.byPolygon(args[1:])
	case len(args) > 1 && resp.Is(args[0], "FROMMEMBER") && (!q.hasFrom || q.hasMember):
		q.hasFrom, q.hasMember = true, true
		if !q.exists {
			return 2, nil
		}
		return 2, q.fromMember(args[1])
	case len(args) > 2 && resp.Is(args[0], "FROMLONLAT") && !q.hasMember:
		q.hasFrom = true
		q.shape.Center, err = parsePoint(args[1:])
		return 3, err
	case len(args) > 2 && resp.Is(args[0], "BYRADIUS") && (!q.hasShape || !q.shape.Box):
		q.hasShape = true
		return 3, q.byRadius(args[1:])
	case len(args) > 3 && resp.Is(args[0], "BYBOX") && (!q.hasShape || q.shape.Box):
		q.hasShape = true
		return 4, q.byBox(args[1:])
	}
	return 0, nil
}

// check rejects invalid combinations of options.
func (q *geoQuery) check(c *Ctx, f *geoVariant) error {
	name := "STORE option in GEORADIUS"
	if f.store {
		name = "GEOSEARCHSTORE"
	}
	switch {
	case q.isStore && (q.withDist || q.withHash || q.withCoord):
		return resp.Errorf("ERR %s is not compatible with WITHDIST, WITHHASH and WITHCOORD options", name)
	case f.search && !q.hasFrom:
		return resp.Errorf("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for %s", c.Args[0])
	case f.search && !q.hasShape:
		return resp.Errorf("ERR exactly one of BYRADIUS and BYBOX can be specified for %s", c.Args[0])
	case q.any && q.count == 0:
		return errAnyCount
	}
	return nil
}

// geoResult is a member that matched a geo search.
type geoResult struct {
	member   listpack.Element
	score    float64
	point    geohash.Point
	distance float64 // in meters
}

// run executes the search and returns the matches, sorted and limited as requested.
func (q *geoQuery) run() []geoResult {
	if !q.exists {
		return nil
	}
	var limit int64
	if q.any {
		limit = q.count
	}
	var found []geoResult
	var ranges [9]geohash.Range
	for _, r := range q.shape.Cover(ranges[:0]) {
		found = q.searchRange(found, r, limit)
		if limit > 0 && int64(len(found)) >= limit {
			break
		}
	}
	order := q.sort
	if order == 0 && q.count > 0 && !q.any {
		order = 1 // COUNT without ANY implies ASC
	}
	if order != 0 {
		slices.SortStableFunc(found, func(a, b geoResult) int { return order * cmp.Compare(a.distance, b.distance) })
	}
	if q.count > 0 && int64(len(found)) > q.count {
		found = found[:q.count]
	}
	return found
}

// searchRange appends the members in geohash range r that lie inside the shape. If limit is positive,
// it stops at limit results.
func (q *geoQuery) searchRange(found []geoResult, r geohash.Range, limit int64) []geoResult {
	from := q.source.SeekScore(float64(r.Min), false)
	for it, more := q.source.From(from); more; more = it.Next() {
		score := it.Score()
		if score >= float64(r.Max) {
			break
		}
		point := geohash.Decode(scoreToGeohash(score))
		distance, ok := q.shape.Contains(point)
		if !ok {
			continue
		}
		found = append(found, geoResult{it.Element(), score, point, distance})
		if limit > 0 && int64(len(found)) >= limit {
			break
		}
	}
	return found
}

func (q *geoQuery) reply(c *Ctx, found []geoResult) {
	options := bit.Of(q.withDist) + bit.Of(q.withHash) + bit.Of(q.withCoord)
	c.Out.Array(len(found))
	for i := range found {
		p := &found[i]
		if options > 0 {
			c.Out.Array(1 + options)
		}
		c.writeElement(p.member)
		if q.withDist {
			c.writeDistance(p.distance / q.unit)
		}
		if q.withHash {
			c.Out.Int(int64(p.score))
		}
		if q.withCoord {
			c.writePoint(p.point)
		}
	}
}

// storeResult stores the matches as a sorted set at the destination key.
func (q *geoQuery) storeResult(c *Ctx, found []geoResult, f *geoVariant) error {
	var s scoredSet
	for i := range found {
		score := found[i].score
		if q.storeDist {
			score = found[i].distance / q.unit
		}
		s.add(found[i].member, score)
	}
	s.sort()
	z := c.newZSet(c.Scratch[:0], len(s.members), s.longest, s.total)
	for _, m := range s.members {
		z.append(m.text, m.score)
	}
	event := "georadiusstore"
	if f.search {
		event = "geosearchstore"
	}
	if err := c.replaceZSet(q.storeKey, &z, event); err != nil {
		return err
	}
	c.AddDirty(max(len(found)-1, 0))
	if q.shape.Vertices != nil {
		c.zsetEffect(q.storeKey)
	}
	return nil
}

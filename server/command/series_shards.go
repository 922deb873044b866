package command

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/internal/fanout"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// TS.MRANGE with GROUPBY in a cluster. Each shard replies with the points of its series, and the
// coordinator reduces them in the order of their keys, as a single node does. See package fanout.

// pointBytes is an exported point: its time and its value.
const pointBytes = 16

// exportMembers replies with the key, the group and the points of each series that is in a group.
func (c *Ctx) exportMembers(found []namedSeries, g *seriesGroup, q *seriesRange, left *int) error {
	found = slices.DeleteFunc(found, func(s namedSeries) bool { _, has := s.Value(g.label); return !has })
	c.Out.Array(3 * len(found))
	var points []byte
	for _, s := range found {
		points = points[:0]
		if err := q.eachOfMember(&s, left, func(t int64, v float64) {
			points = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(points, uint64(t)), math.Float64bits(v))
		}); err != nil {
			return err
		}
		group, _ := s.Value(g.label)
		c.Out.BulkString(s.key)
		c.Out.BulkString(group)
		c.Out.Bulk(points)
	}
	return nil
}

// mergeGroups replies with the groups of the series that the shards have exported.
func (c *Ctx) mergeGroups(replies []fanout.Reply, g *seriesGroup, q *seriesRange, shown *shownLabels) error {
	return c.replyAside(func(c *Ctx) error {
		var found []namedSeries
		for _, r := range replies {
			for member := range slices.Chunk(r.Value.Array, 3) {
				s := series.New(series.Options{}, []series.Label{{Name: g.label, Value: member[1].Text()}})
				found = append(found, namedSeries{key: member[0].Text(), Series: s, exported: member[2].Str})
			}
		}
		slices.SortFunc(found, func(a, b namedSeries) int { return strings.Compare(a.key, b.key) })
		left := answerMax
		return c.seriesGroups(found, g, q, shown, &left)
	})
}

// eachOfMember visits the points that a series contributes to its group, and reduces left by their number.
func (q *seriesRange) eachOfMember(s *namedSeries, left *int, visit func(t int64, v float64)) error {
	for p := range slices.Chunk(s.exported, pointBytes) {
		visit(int64(binary.LittleEndian.Uint64(p)), math.Float64frombits(binary.LittleEndian.Uint64(p[8:])))
		*left--
	}
	add := func(p series.Point) bool {
		visit(p.Time, p.Values[0])
		*left--
		return *left >= 0
	}
	s.Range(&q.Query, add)
	if p, open := q.latestPoint(s); open {
		add(p)
	}
	if *left < 0 {
		return errTSAnswer
	}
	return nil
}

// owned reports whether a key counts for this node: it is not in a slot that a migration is still
// importing, or has already handed over.
func (c *Ctx) owned(key []byte) bool {
	hidden := c.DB.HiddenKeys()
	return hidden == nil || !hidden(key)
}

// replyAside has reply write in the background, if the session can wait. reply may use only the Out of its Ctx.
func (c *Ctx) replyAside(reply func(*Ctx) error) error {
	if c.Host.Aside(c, func(out *resp.Writer) {
		if err := reply(&Ctx{Out: out}); err != nil {
			out.Buf = nil
			out.Error(err.Error())
		}
	}) {
		return nil
	}
	return reply(c)
}

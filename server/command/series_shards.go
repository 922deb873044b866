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

// pointBytes is the encoded size of an exported point: an 8-byte timestamp and an 8-byte value.
const pointBytes = 16

// exportMembers writes a shard's reply to TS.MRANGE GROUPBY: the key, the group and the points of each
// series that is in a group.
func (c *Ctx) exportMembers(found []namedSeries, g *seriesGroup, q *seriesRange, remaining *int) error {
	found = slices.DeleteFunc(found, func(s namedSeries) bool { _, has := s.Value(g.label); return !has })
	c.Out.Array(3 * len(found))
	var points []byte
	for _, s := range found {
		points = points[:0]
		if err := q.eachMemberPoint(&s, remaining, func(t int64, v float64) {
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

// mergeGroups writes the coordinator's reply to TS.MRANGE GROUPBY, reducing the series that the shards
// sent with exportMembers.
func (c *Ctx) mergeGroups(replies []fanout.Reply, g *seriesGroup, q *seriesRange, selected *labelSelection) error {
	return c.replyInBackground(func(c *Ctx) error {
		var found []namedSeries
		for _, r := range replies {
			for member := range slices.Chunk(r.Value.Array, 3) {
				s := series.New(series.Options{}, []series.Label{{Name: g.label, Value: member[1].Text()}})
				found = append(found, namedSeries{key: member[0].Text(), Series: s, exported: member[2].Str})
			}
		}
		slices.SortFunc(found, func(a, b namedSeries) int { return strings.Compare(a.key, b.key) })
		remaining := maxResultValues
		return c.seriesGroups(found, g, q, selected, &remaining)
	})
}

// eachMemberPoint visits the points that a series contributes to its group, and subtracts their number
// from *remaining.
func (q *seriesRange) eachMemberPoint(s *namedSeries, remaining *int, visit func(t int64, v float64)) error {
	for p := range slices.Chunk(s.exported, pointBytes) {
		visit(int64(binary.LittleEndian.Uint64(p)), math.Float64frombits(binary.LittleEndian.Uint64(p[8:])))
		*remaining--
	}
	add := func(p series.Point) bool {
		visit(p.Time, p.Values[0])
		*remaining--
		return *remaining >= 0
	}
	s.Range(&q.Query, add)
	if p, open := q.latestPoint(s); open {
		add(p)
	}
	if *remaining < 0 {
		return errTSResultTooLarge
	}
	return nil
}

// ownsKey reports whether this node owns key. It returns false for slots that are still being imported
// or have already been migrated away.
func (c *Ctx) ownsKey(key []byte) bool {
	hidden := c.DB.HiddenKeys()
	return hidden == nil || !hidden(key)
}

// replyInBackground runs reply on a background goroutine if the client can block, and inline otherwise.
// reply may use only Ctx.Out.
func (c *Ctx) replyInBackground(reply func(*Ctx) error) error {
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

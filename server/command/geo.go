package command

import (
	"math"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/zset"
)

// GeoCommands returns the geospatial commands. See https://redis.io/docs/latest/commands/?group=geo
//
// A geospatial index is a sorted set whose scores are geohashes.
func GeoCommands() []Row {
	return []Row{
		{Name: "GEOADD", Run: cmdGeoAdd},
		{Name: "GEODIST", Run: cmdGeoDist},
		{Name: "GEOHASH", Run: cmdGeoHash},
		{Name: "GEOPOS", Run: cmdGeoPos},
		{Name: "GEORADIUS", Run: func(c *Ctx) error { return c.geoSearch(&geoVariant{fixedArgs: 6, allowsStore: true}) }},
		{Name: "GEORADIUS_RO", Run: func(c *Ctx) error { return c.geoSearch(&geoVariant{fixedArgs: 6}) }},
		{Name: "GEORADIUSBYMEMBER", Run: func(c *Ctx) error { return c.geoSearch(&geoVariant{byMember: true, fixedArgs: 5, allowsStore: true}) }},
		{Name: "GEORADIUSBYMEMBER_RO", Run: func(c *Ctx) error { return c.geoSearch(&geoVariant{byMember: true, fixedArgs: 5}) }},
		{Name: "GEOSEARCH", Run: func(c *Ctx) error { return c.geoSearch(&geoVariant{search: true, fixedArgs: 2}) }},
		{Name: "GEOSEARCHSTORE", Run: func(c *Ctx) error { return c.geoSearch(&geoVariant{search: true, store: true, fixedArgs: 3}) }},
	}
}

var wordZADD = []byte("zadd") // lower case, as Redis propagates it

// GEOADD key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]
func cmdGeoAdd(c *Ctx) error {
	var o zaddOptions
	triples := c.Args[2:]
	for len(triples) > 0 && (resp.Is(triples[0], "NX") || resp.Is(triples[0], "XX") || resp.Is(triples[0], "CH")) {
		o.parseFlag(triples[0])
		triples = triples[1:]
	}
	if len(triples) == 0 || len(triples)%3 != 0 || o.nx && o.xx {
		return resp.ErrSyntax
	}
	prefixLen := len(c.Args) - len(triples)
	args := append(make([][]byte, 0, prefixLen+len(triples)/3*2), wordZADD)
	args = append(args, c.Args[1:prefixLen]...)
	for ; len(triples) > 0; triples = triples[3:] {
		p, err := parsePoint(triples)
		if err != nil {
			return err
		}
		args = append(args, strconv.AppendUint(nil, geohash.Encode(p), 10), triples[2])
	}
	c.Args = args
	if err := c.zadd(false); err != nil {
		return err
	}
	if c.Dirty() > 0 {
		c.Effect(args...)
	}
	return nil
}

// parsePoint parses a longitude and a latitude.
func parsePoint(args [][]byte) (p geohash.Point, err error) {
	var ok1, ok2 bool
	p.Lon, ok1 = resp.ParseFloat(args[0])
	p.Lat, ok2 = resp.ParseFloat(args[1])
	switch {
	case !ok1 || !ok2:
		return p, resp.ErrNotFloat
	case !p.Valid():
		return p, resp.Errorf("ERR invalid longitude,latitude pair %s,%s", formatSixDecimals(p.Lon), formatSixDecimals(p.Lat))
	}
	return p, nil
}

func formatSixDecimals(f float64) string {
	if math.IsInf(f, 0) {
		return string(resp.AppendDouble(nil, f))
	}
	return strconv.FormatFloat(f, 'f', 6, 64)
}

var errUnit = resp.Errorf("ERR unsupported unit provided. please use M, KM, FT, MI")

// parseUnit returns a unit's length in meters.
func parseUnit(arg []byte) (float64, error) {
	switch {
	case resp.Is(arg, "M"):
		return 1, nil
	case resp.Is(arg, "KM"):
		return 1000, nil
	case resp.Is(arg, "FT"):
		return 0.3048, nil
	case resp.Is(arg, "MI"):
		return 1609.34, nil
	}
	return 0, errUnit
}

// memberPoint returns the coordinates of member, and whether it exists.
func memberPoint(v zset.View, member []byte) (geohash.Point, bool) {
	score, ok := v.Score(member)
	return geohash.Decode(scoreToGeohash(score)), ok
}

// scoreToGeohash converts a score to a geohash. Scores can be arbitrary floats; out-of-range values
// convert as a C cast does on x86.
func scoreToGeohash(score float64) uint64 {
	switch {
	case score >= 1<<64:
		return 0
	case score < -1<<63:
		return 1 << 63
	case score < 0:
		return uint64(int64(score))
	}
	return uint64(score)
}

// GEODIST key member1 member2 [M | KM | FT | MI]
func cmdGeoDist(c *Ctx) error {
	unit := 1.0
	var err error
	switch {
	case len(c.Args) == 5:
		if unit, err = parseUnit(c.Args[4]); err != nil {
			return err
		}
	case len(c.Args) > 5:
		return resp.ErrSyntax
	}
	v, _, err := c.readZSet(c.Args[1])
	if err != nil {
		return err
	}
	a, ok1 := memberPoint(v, c.Args[2])
	b, ok2 := memberPoint(v, c.Args[3])
	if !ok1 || !ok2 {
		c.Out.Null()
		return nil
	}
	c.writeDistance(geohash.Distance(a, b) / unit)
	return nil
}

func (c *Ctx) writeDistance(d float64) {
	var text [32]byte
	c.Out.Bulk(strconv.AppendFloat(text[:0], d, 'f', 4, 64))
}

// GEOHASH key [member ...]
func cmdGeoHash(c *Ctx) error {
	return c.replyMemberPoints(c.Out.Null, func(p geohash.Point) {
		var text [16]byte
		c.Out.Bulk(geohash.AppendText(text[:0], p))
	})
}

// GEOPOS key [member ...]
func cmdGeoPos(c *Ctx) error { return c.replyMemberPoints(c.Out.NullArray, c.writePoint) }

// replyMemberPoints replies with one array element per requested member, written by reply if the member
// exists and by replyMissing otherwise.
func (c *Ctx) replyMemberPoints(replyMissing func(), reply func(geohash.Point)) error {
	v, _, err := c.readZSet(c.Args[1])
	if err != nil {
		return err
	}
	c.Out.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		if p, ok := memberPoint(v, member); ok {
			reply(p)
		} else {
			replyMissing()
		}
	}
	return nil
}

func (c *Ctx) writePoint(p geohash.Point) {
	c.Out.Array(2)
	c.writeCoordinate(p.Lon)
	c.writeCoordinate(p.Lat)
}

// writeCoordinate writes a double with up to 17 decimal places.
func (c *Ctx) writeCoordinate(f float64) {
	var scratch [40]byte
	text := strconv.AppendFloat(scratch[:0], f, 'f', 17, 64)
	for text[len(text)-1] == '0' {
		text = text[:len(text)-1]
	}
	if text[len(text)-1] == '.' {
		text = text[:len(text)-1]
	}
	if string(text) == "-0" {
		text = text[1:]
	}
	if !c.Out.RESP3 {
		c.Out.Bulk(text)
		return
	}
	c.Out.Raw(append(append([]byte{','}, text...), '\r', '\n'))
}

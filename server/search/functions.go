package search

import (
	"math"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// function is a built-in function of the expression language.
type function struct {
	minArgs, maxArgs int
	call             func(a []Cell) Cell
}

func functions() map[string]function {
	number := func(f func(float64) float64) function {
		return function{1, 1, func(a []Cell) Cell {
			if !a[0].There() {
				return Cell{}
			}
			return NumberCell(f(a[0].float()))
		}}
	}
	text := func(f func(string) string) function {
		return function{1, 1, func(a []Cell) Cell { return TextCell(f(a[0].String())) }}
	}
	timeFunc := func(f func(time.Time) int64) function {
		return function{1, 1, func(a []Cell) Cell { return NumberCell(float64(f(cellTime(a[0])))) }}
	}
	truncFunc := func(unit string) function {
		return timeFunc(func(t time.Time) int64 { return truncateTime(t, unit).Unix() })
	}
	return map[string]function{
		"log": number(math.Log), "log2": number(math.Log2), "exp": number(math.Exp), "sqrt": number(math.Sqrt),
		"abs": number(math.Abs), "ceil": number(math.Ceil), "floor": number(math.Floor),
		"upper": text(strings.ToUpper), "lower": text(strings.ToLower), "to_str": text(func(s string) string { return s }),
		"to_number":  number(func(n float64) float64 { return n }),
		"strlen":     {1, 1, func(a []Cell) Cell { return NumberCell(float64(len(a[0].String()))) }},
		"exists":     {1, 1, func(a []Cell) Cell { return boolCell(a[0].There()) }},
		"startswith": {2, 2, func(a []Cell) Cell { return boolCell(strings.HasPrefix(a[0].String(), a[1].String())) }},
		"contains":   {2, 2, func(a []Cell) Cell { return NumberCell(float64(strings.Count(a[0].String(), a[1].String()))) }},
		"substr":     {3, 3, substr},
		"split":      {1, 3, split},
		"format":     {1, 64, format},
		"case": {3, 3, func(a []Cell) Cell {
			if a[0].isTrue() {
				return a[1]
			}
			return a[2]
		}},
		"geodistance": {2, 4, geoDistance},
		"timefmt":     {1, 2, func(a []Cell) Cell { return TextCell(strftime(cellTime(a[0]), a[1:])) }},
		"parsetime":   {2, 2, parseTime},
		"minute":      truncFunc("minute"), "hour": truncFunc("hour"), "day": truncFunc("day"), "month": truncFunc("month"),
		"year":        timeFunc(func(t time.Time) int64 { return int64(t.Year()) }),
		"dayofweek":   timeFunc(func(t time.Time) int64 { return int64(t.Weekday()) }),
		"dayofmonth":  timeFunc(func(t time.Time) int64 { return int64(t.Day()) }),
		"dayofyear":   timeFunc(func(t time.Time) int64 { return int64(t.YearDay() - 1) }),
		"monthofyear": timeFunc(func(t time.Time) int64 { return int64(t.Month()) - 1 }),
	}
}

// cellTime interprets c as a Unix time in seconds.
func cellTime(c Cell) time.Time {
	n := c.float()
	if n != n || math.Abs(n) > 1e11 {
		n = 0
	}
	return time.Unix(int64(n), 0).UTC()
}

func truncateTime(t time.Time, unit string) time.Time {
	day, hour, minute := t.Day(), t.Hour(), t.Minute()
	switch unit {
	case "month":
		day, hour, minute = 1, 0, 0
	case "day":
		hour, minute = 0, 0
	case "hour":
		minute = 0
	}
	return time.Date(t.Year(), t.Month(), day, hour, minute, 0, 0, time.UTC)
}

func substr(a []Cell) Cell {
	s := a[0].String()
	from, n := clampOffset(a[1].float(), len(s)), clampOffset(a[2].float(), len(s))
	if from < 0 {
		from += len(s)
	}
	if n < 0 || n > len(s)-from {
		n = len(s) - from
	}
	return TextCell(s[from : from+n])
}

// clampOffset converts f to an integer in [-size, size]. NaN becomes 0.
func clampOffset(f float64, size int) int {
	if f != f {
		return 0
	}
	return int(max(min(f, float64(size)), -float64(size)))
}

func split(a []Cell) Cell {
	separators, strip := ",", " "
	if len(a) > 1 {
		separators = a[1].String()
	}
	if len(a) > 2 {
		strip = a[2].String()
	}
	if len(a[0].text) > maxSplitBytes {
		return Cell{kind: oversizedCell}
	}
	all := Cell{kind: listCell}
	stripped := runeSet(strip)
	for part := range strings.FieldsFuncSeq(a[0].String(), runeSet(separators)) {
		all.list = append(all.list, TextCell(strings.TrimFunc(part, stripped)))
	}
	return all
}

// runeSet returns a constant-time membership test for the given characters.
func runeSet(characters string) func(rune) bool {
	if len(characters) <= 16 {
		return func(r rune) bool { return strings.ContainsRune(characters, r) }
	}
	set := map[rune]bool{}
	for _, r := range characters {
		set[r] = true
	}
	return func(r rune) bool { return set[r] }
}

// format substitutes its arguments for the %s placeholders in a[0].
func format(a []Cell) Cell {
	parts := strings.Split(a[0].String(), "%s")
	size := len(a[0].text)
	for i := 1; i < min(len(a), len(parts)); i++ {
		size += len(a[i].text)
	}
	if size > maxRowBytes {
		return Cell{kind: oversizedCell}
	}
	var b strings.Builder
	for i, part := range parts {
		if i > 0 && i < len(a) {
			b.WriteString(a[i].String())
		}
		b.WriteString(strings.ReplaceAll(part, "%%", "%"))
	}
	return TextCell(b.String())
}

// geoDistance returns the distance in meters between two points, each given as a "lon,lat" string or as
// two numbers.
func geoDistance(a []Cell) Cell {
	var all []geohash.Point
	for len(a) > 0 {
		if p, ok := ParsePoint([]byte(a[0].String())); ok {
			all, a = append(all, p), a[1:]
		} else if len(a) > 1 {
			all, a = append(all, geohash.Point{Lon: a[0].float(), Lat: a[1].float()}), a[2:]
		} else {
			break
		}
	}
	if len(all) != 2 || !all[0].Valid() || !all[1].Valid() {
		return Cell{}
	}
	return NumberCell(math.Round(geohash.Distance(all[0], all[1])*100) / 100)
}

// layouts translates the strftime directives that have an equivalent in Go time layouts.
var layouts = strings.NewReplacer("%Y", "2006", "%m", "01", "%d", "02", "%H", "15", "%M", "04", "%S", "05", "%y", "06", "%b", "Jan",
	"%B", "January", "%a", "Mon", "%A", "Monday", "%I", "03", "%p", "PM", "%Z", "UTC", "%z", "-0700", "%F", "2006-01-02", "%T", "15:04:05",
	"%j", "002", "%e", "_2", "%%", "%")

func strftime(t time.Time, layout []Cell) string {
	if len(layout) == 0 {
		return t.Format("2006-01-02T15:04:05Z")
	}
	return t.Format(layouts.Replace(layout[0].String()))
}

func parseTime(a []Cell) Cell {
	t, err := time.Parse(layouts.Replace(a[1].String()), a[0].String())
	if err != nil {
		return Cell{}
	}
	return NumberCell(float64(t.Unix()))
}

package search

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// field parses an @ clause: one or more field names and the condition on them.
func (p *parser) field() *node {
	at := p.pos
	p.pos++
	if p.o.Dialect < 2 && p.skipUnknownField() {
		return p.newNode(node{op: opNone, at: at})
	}
	fields := []int{p.fieldName()}
	for p.pos < len(p.text) && p.text[p.pos] == '|' {
		p.pos++
		p.accept("@")
		fields = append(fields, p.fieldName())
	}
	f := &p.ix.Fields[fields[0]]
	if !p.acceptPunct(":") {
		return p.comparison(fields[0], at)
	}
	switch c := p.peek(); {
	case c == '[':
		return p.brackets(fields[0], at)
	case c == '{' && f.Type == Tag:
		return p.tags(fields[0])
	case c == '{':
		p.failf("The field %s is not a TAG field", f.Name)
	}
	for _, i := range fields {
		if p.ix.Fields[i].Type != Text {
			p.failf("The field %s has type %s and does not support text queries", p.ix.Fields[i].Name, p.ix.Fields[i].Type)
		}
	}
	return p.operand(fields)
}

// skipUnknownField skips a clause on a field that is not in the schema, and reports whether it did.
func (p *parser) skipUnknownField() bool {
	from := p.pos
	if p.ix.Field(p.name()) >= 0 {
		p.pos = from
		return false
	}
	if p.acceptPunct(":"); p.atSequenceEnd() {
		return true
	}
	end := map[byte]byte{'[': ']', '{': '}'}[p.peek()]
	if end == 0 {
		p.operand(nil)
		return true
	}
	for ; p.pos < len(p.text) && p.text[p.pos] != end; p.pos++ {
		if p.text[p.pos] == '\\' {
			p.pos++
		}
	}
	p.pos = min(p.pos+1, len(p.text))
	return true
}

// comparison parses ==, !=, >, >=, < or <= followed by a number.
func (p *parser) comparison(i, at int) *node {
	if p.ix.Fields[i].Type != Numeric {
		p.fail("")
	}
	n := p.newNode(node{op: opRange, at: at, fields: []int{i}, low: math.Inf(-1), high: math.Inf(1)})
	for _, symbol := range []string{"==", "!=", ">=", "<=", ">", "<"} {
		if !p.acceptPunct(symbol) {
			continue
		}
		v := p.number()
		switch symbol {
		case "==", "!=":
			n.low, n.high = v, v
		case ">=":
			n.low = v
		case "<=":
			n.high = v
		case ">":
			n.low = math.Nextafter(v, math.Inf(1))
		case "<":
			n.high = math.Nextafter(v, math.Inf(-1))
		}
		if symbol == "!=" {
			n = p.newNode(node{op: opNot, at: at, children: []*node{n}})
		}
		return n
	}
	p.fail("")
	return nil
}

// acceptPunct is like accept, but skips only whitespace, so it can match punctuation that is normally
// ignored.
func (p *parser) acceptPunct(symbol string) bool {
	for p.pos < len(p.text) && p.text[p.pos] <= ' ' {
		p.pos++
	}
	if !bytes.HasPrefix(p.text[p.pos:], []byte(symbol)) {
		return false
	}
	p.pos += len(symbol)
	return true
}

// brackets parses a bracketed numeric range, geo radius, vector range or shape predicate.
func (p *parser) brackets(i, at int) *node {
	p.expect("[")
	f := &p.ix.Fields[i]
	n := p.newNode(node{at: at, fields: []int{i}})
	switch f.Type {
	case Numeric:
		n.op = opRange
		n.low = p.bound(math.Inf(1))
		if n.high = n.low; p.peekInBrackets() != ']' {
			n.high = p.bound(math.Inf(-1))
		}
	case Geo:
		n.op, n.area = opGeo, p.geoRadius()
	case Vector:
		n.op, n.near = opVectorRange, p.vectorRange(i)
		p.q.yields = append(p.q.yields, n.near)
	case GeoShape:
		n.op = opShape
		p.shapePredicate(n)
	default:
		p.failf("The field %s has type %s and does not support range queries", f.Name, f.Type)
	}
	if p.peekInBrackets() != ']' {
		p.fail("")
	}
	p.pos++
	return n
}

// peekInBrackets is like peek, but skips only whitespace and commas.
func (p *parser) peekInBrackets() byte {
	for p.pos < len(p.text) && (p.text[p.pos] <= ' ' || p.text[p.pos] == ',') {
		p.pos++
	}
	if p.pos == len(p.text) {
		return 0
	}
	return p.text[p.pos]
}

// bound parses a range bound. An exclusive bound, prefixed with "(", is made inclusive by moving it to
// the adjacent float64 toward the value inward.
func (p *parser) bound(inward float64) float64 {
	if p.peekInBrackets() == '(' {
		p.pos++
		return math.Nextafter(p.number(), inward)
	}
	return p.number()
}

// Meters returns the length of a GEO distance unit in meters and reports whether the unit is valid.
func Meters(unit string) (float64, bool) {
	m, ok := map[string]float64{"m": 1, "km": 1000, "mi": 1609.34, "ft": 0.3048}[strings.ToLower(unit)]
	return m, ok
}

func (p *parser) geoRadius() *geohash.Shape {
	lon, _ := p.number(), p.peekInBrackets()
	lat, _ := p.number(), p.peekInBrackets()
	radius, _ := p.number(), p.peekInBrackets()
	from := p.pos
	unit, ok := Meters(p.bareToken())
	s := &geohash.Shape{Center: geohash.Point{Lon: lon, Lat: lat}, Radius: radius * unit}
	if !ok || radius < 0 || !s.Center.Valid() {
		p.pos = from
		p.fail("Invalid GeoFilter")
	}
	return s
}

// vectorRange parses "VECTOR_RANGE radius $vector".
func (p *parser) vectorRange(i int) *vectorClause {
	if !strings.EqualFold(p.bareToken(), "VECTOR_RANGE") {
		p.fail("")
	}
	n := &vectorClause{field: i, radius: p.number()}
	if n.radius < 0 {
		p.fail("Error parsing vector similarity query: negative radius")
	}
	n.vector = p.vector(i)
	return n
}

// vector parses a vector parameter and checks its size against field i.
func (p *parser) vector(i int) []byte {
	if p.peekInBrackets() != '$' {
		p.fail("Expecting a vector as parameter")
	}
	v := p.param()
	if want := p.ix.Fields[i].Vector.Size(); len(v) != want {
		p.failf("Error parsing vector similarity query: query vector blob size (%d) does not match index's expected size (%d).", len(v), want)
	}
	return v
}

// knn parses the [KNN k @field $vector …] clause that follows a filter.
func (p *parser) knn() {
	p.expect("[")
	if !strings.EqualFold(p.bareToken(), "KNN") {
		p.fail("")
	}
	n := &vectorClause{}
	k := p.number()
	if k < 1 || k > 1e6 || k != math.Trunc(k) {
		p.fail("Error parsing vector similarity query: KNN takes a number from 1 to 1000000")
	}
	n.k = int(k)
	p.expect("@")
	if n.field = p.fieldName(); p.ix.Fields[n.field].Type != Vector {
		p.fail("Expecting a VECTOR field")
	}
	n.vector = p.vector(n.field)
	n.name = "__" + p.ix.Fields[n.field].Name + "_score"
	for p.peekInBrackets() != ']' {
		switch option := strings.ToUpper(p.bareToken()); option {
		case "AS":
			n.name = p.bareToken()
		case "EF_RUNTIME", "SEARCH_WINDOW_SIZE":
			n.ef = p.positive(option)
		case "BATCH_SIZE", "SEARCH_BUFFER_CAPACITY":
			p.positive(option)
		case "HYBRID_POLICY", "USE_SEARCH_HISTORY":
			p.bareToken()
		case "EPSILON":
			n.epsilon = p.number()
		default:
			p.fail("Error parsing vector similarity parameters: Invalid option")
		}
	}
	p.pos++
	p.q.nearest = n
	p.q.yields = append(p.q.yields, n)
	if p.attributesFollow() {
		p.attributes(&node{near: n})
	}
}

func (p *parser) positive(name string) int {
	n := p.number()
	if n < 1 || n > 1e6 || n != math.Trunc(n) {
		p.failf("Invalid value for %s", name)
	}
	return int(n)
}

// attributesFollow reports whether => { comes next.
func (p *parser) attributesFollow() bool {
	p.skip()
	rest := strings.TrimPrefix(string(p.text[p.pos:min(len(p.text), p.pos+64)]), "=>")
	return len(rest) < min(len(p.text)-p.pos, 64) && strings.HasPrefix(strings.TrimLeft(rest, " \t\n"), "{")
}

// attributes parses =>{$name: value; …} and applies the attributes to n.
func (p *parser) attributes(n *node) {
	p.accept("=>")
	p.expect("{")
	for !p.acceptPunct("}") {
		if !p.acceptPunct("$") { // accept would skip the $ in dialect 1
			p.fail("")
		}
		from := p.pos
		name := strings.ToLower(p.name())
		p.acceptPunct(":")
		value := p.bareToken()
		if err := n.attribute(name, value); err != nil {
			p.pos = from
			p.fail(err.Error())
		}
		for p.pos < len(p.text) && (p.text[p.pos] <= ' ' || p.text[p.pos] == ';') {
			p.pos++
		}
	}
}

func (n *node) attribute(name, value string) error {
	number, err := strconv.ParseFloat(value, 64)
	on := strings.EqualFold(value, "true") || value == "1"
	invalid := fmt.Errorf("Invalid value (%.32s) for `%s`", value, name)
	switch name {
	case "weight":
		if n.weight = number; err != nil || number < 0 {
			return invalid
		}
	case "slop":
		if err != nil || number < -1 || number > 1e6 {
			return invalid
		}
		n.slop = int(number)
	case "inorder":
		n.inOrder = on
	case "phonetic":
		n.each(func(n *node) { n.noPhonetic = !on })
	case "yield_distance_as", "epsilon", "ef_runtime", "search_window_size":
		if n.near == nil {
			return fmt.Errorf("Invalid attribute `%s`", name)
		}
		switch name {
		case "yield_distance_as":
			n.near.name = value
		case "epsilon":
			n.near.epsilon = number
		case "ef_runtime", "search_window_size":
			n.near.ef = int(number)
		}
	default:
		return fmt.Errorf("Invalid attribute `%s`", name)
	}
	return nil
}

package search

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// field reads what stands behind @: names, and what their values must be.
func (p *parser) field() *node {
	at := p.at
	p.at++
	if p.o.Dialect < 2 && p.unknownField() {
		return p.node(node{op: opNone, at: at})
	}
	fields := []int{p.fieldName()}
	for p.at < len(p.text) && p.text[p.at] == '|' {
		p.at++
		p.take("@")
		fields = append(fields, p.fieldName())
	}
	f := &p.ix.Fields[fields[0]]
	if !p.takeSign(":") {
		return p.comparison(fields[0], at)
	}
	switch c := p.peek(); {
	case c == '[':
		return p.brackets(fields[0], at)
	case c == '{' && f.Type == Tag:
		return p.tags(fields[0])
	case c == '{':
		p.failf("The field %s is no TAG", f.Name)
	}
	for _, i := range fields {
		if p.ix.Fields[i].Type != Text {
			p.failf("The field %s is a %s and takes no words", p.ix.Fields[i].Name, p.ix.Fields[i].Type)
		}
	}
	return p.operand(fields)
}

// unknownField passes over a field that there is not, with its value, and reports whether it did.
func (p *parser) unknownField() bool {
	from := p.at
	if p.ix.Field(p.name()) >= 0 {
		p.at = from
		return false
	}
	if p.takeSign(":"); p.ends() {
		return true
	}
	end := map[byte]byte{'[': ']', '{': '}'}[p.peek()]
	if end == 0 {
		p.operand(nil)
		return true
	}
	for ; p.at < len(p.text) && p.text[p.at] != end; p.at++ {
		if p.text[p.at] == '\\' {
			p.at++
		}
	}
	p.at = min(p.at+1, len(p.text))
	return true
}

// comparison reads ==, !=, >, >=, < or <= and a number.
func (p *parser) comparison(i, at int) *node {
	if p.ix.Fields[i].Type != Numeric {
		p.fail("")
	}
	n := p.node(node{op: opRange, at: at, fields: []int{i}, low: math.Inf(-1), high: math.Inf(1)})
	for _, sign := range []string{"==", "!=", ">=", "<=", ">", "<"} {
		if !p.takeSign(sign) {
			continue
		}
		v := p.number()
		switch sign {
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
		if sign == "!=" {
			n = p.node(node{op: opNot, at: at, kids: []*node{n}})
		}
		return n
	}
	p.fail("")
	return nil
}

// takeSign is take for a sign that has no meaning elsewhere.
func (p *parser) takeSign(sign string) bool {
	for p.at < len(p.text) && p.text[p.at] <= ' ' {
		p.at++
	}
	if !bytes.HasPrefix(p.text[p.at:], []byte(sign)) {
		return false
	}
	p.at += len(sign)
	return true
}

// brackets reads a range of numbers, a circle on earth, or the vicinity of a vector.
func (p *parser) brackets(i, at int) *node {
	p.expect("[")
	f := &p.ix.Fields[i]
	n := p.node(node{at: at, fields: []int{i}})
	switch f.Type {
	case Numeric:
		n.op = opRange
		n.low = p.limit(math.Inf(1))
		if n.high = n.low; p.peekIn() != ']' {
			n.high = p.limit(math.Inf(-1))
		}
	case Geo:
		n.op, n.area = opGeo, p.circle()
	case Vector:
		n.op, n.near = opNear, p.vicinity(i)
		p.q.yields = append(p.q.yields, n.near)
	case GeoShape:
		n.op = opShape
		p.area(n)
	default:
		p.failf("The field %s is a %s and has no ranges", f.Name, f.Type)
	}
	if p.peekIn() != ']' {
		p.fail("")
	}
	p.at++
	return n
}

// peekIn is peek within brackets, where only spaces and commas mean nothing.
func (p *parser) peekIn() byte {
	for p.at < len(p.text) && (p.text[p.at] <= ' ' || p.text[p.at] == ',') {
		p.at++
	}
	if p.at == len(p.text) {
		return 0
	}
	return p.text[p.at]
}

// limit reads one end of a range; behind ( it lies outside, and the next number towards inward is
// the end.
func (p *parser) limit(inward float64) float64 {
	if p.peekIn() == '(' {
		p.at++
		return math.Nextafter(p.number(), inward)
	}
	return p.number()
}

// Meters returns how long a unit of GEO commands is; false if there is no such.
func Meters(unit string) (float64, bool) {
	m, ok := map[string]float64{"m": 1, "km": 1000, "mi": 1609.34, "ft": 0.3048}[strings.ToLower(unit)]
	return m, ok
}

func (p *parser) circle() *geohash.Shape {
	lon, _ := p.number(), p.peekIn()
	lat, _ := p.number(), p.peekIn()
	radius, _ := p.number(), p.peekIn()
	from := p.at
	unit, ok := Meters(p.bare())
	s := &geohash.Shape{Center: geohash.Point{Lon: lon, Lat: lat}, Radius: radius * unit}
	if !ok || radius < 0 || !s.Center.Valid() {
		p.at = from
		p.fail("Invalid GeoFilter")
	}
	return s
}

// vicinity reads VECTOR_RANGE radius $vector.
func (p *parser) vicinity(i int) *near {
	if !strings.EqualFold(p.bare(), "VECTOR_RANGE") {
		p.fail("")
	}
	n := &near{field: i, radius: p.number()}
	if n.radius < 0 {
		p.fail("Error parsing vector similarity query: negative radius")
	}
	n.vector = p.vector(i)
	return n
}

// vector reads $name, which must have as many bytes as the vectors of a field.
func (p *parser) vector(i int) []byte {
	if p.peekIn() != '$' {
		p.fail("Expecting a vector as parameter")
	}
	v := p.param()
	if want := p.ix.Fields[i].Vector.Size(); len(v) != want {
		p.failf("Error parsing vector similarity query: query vector blob size (%d) does not match index's expected size (%d).", len(v), want)
	}
	return v
}

// nearest reads [KNN k @field $vector …], which stands behind a filter.
func (p *parser) nearest() {
	p.expect("[")
	if !strings.EqualFold(p.bare(), "KNN") {
		p.fail("")
	}
	n := &near{}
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
	for p.peekIn() != ']' {
		switch option := strings.ToUpper(p.bare()); option {
		case "AS":
			n.name = p.bare()
		case "EF_RUNTIME", "SEARCH_WINDOW_SIZE":
			n.ef = p.positive(option)
		case "BATCH_SIZE", "SEARCH_BUFFER_CAPACITY":
			p.positive(option)
		case "HYBRID_POLICY", "USE_SEARCH_HISTORY":
			p.bare()
		case "EPSILON":
			n.epsilon = p.number()
		default:
			p.fail("Error parsing vector similarity parameters: Invalid option")
		}
	}
	p.at++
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
	rest := strings.TrimPrefix(string(p.text[p.at:min(len(p.text), p.at+64)]), "=>")
	return len(rest) < min(len(p.text)-p.at, 64) && strings.HasPrefix(strings.TrimLeft(rest, " \t\n"), "{")
}

// attributes reads =>{$name: value; …}, which are about n.
func (p *parser) attributes(n *node) {
	p.take("=>")
	p.expect("{")
	for !p.takeSign("}") {
		if !p.takeSign("$") { // which dialect 1 skips elsewhere
			p.fail("")
		}
		from := p.at
		name := strings.ToLower(p.name())
		p.takeSign(":")
		value := p.bare()
		if err := n.attribute(name, value); err != nil {
			p.at = from
			p.fail(err.Error())
		}
		for p.at < len(p.text) && (p.text[p.at] <= ' ' || p.text[p.at] == ';') {
			p.at++
		}
	}
}

func (n *node) attribute(name, value string) error {
	number, err := strconv.ParseFloat(value, 64)
	on := strings.EqualFold(value, "true") || value == "1"
	wrong := fmt.Errorf("Invalid value (%.32s) for `%s`", value, name)
	switch name {
	case "weight":
		if n.weight = number; err != nil || number < 0 {
			return wrong
		}
	case "slop":
		if err != nil || number < -1 || number > 1e6 {
			return wrong
		}
		n.slop = int(number)
	case "inorder":
		n.inOrder = on
	case "phonetic":
		n.each(func(n *node) { n.noSound = !on })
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

package shape

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Shape size limits. Comparing two shapes of maximum size takes a few milliseconds.
const (
	maxVertices = 500
	maxRings    = 100
)

// Parse parses well-known text (WKT): POINT (x y) or POLYGON ((x y, x y, ...), ...), where rings after
// the first are holes. Unless flat is set, x is a longitude and y a latitude.
func Parse(text string, flat bool) (*Shape, error) {
	p := &parser{rest: text, s: &Shape{flat: flat}}
	kind := strings.ToUpper(p.word())
	var err error
	switch kind {
	case "POINT":
		err = p.ring(1, 1)
	case "POLYGON":
		err = p.polygon()
	default:
		err = fmt.Errorf("a shape must be a POINT or a POLYGON, not %.32q", kind)
	}
	if err == nil && p.peek() != 0 {
		err = p.unexpected()
	}
	if err == nil {
		err = p.s.finalize()
	}
	if err != nil {
		return nil, err
	}
	return p.s, nil
}

type parser struct {
	rest     string
	s        *Shape
	vertices int
}

// peek skips whitespace and returns the next byte, or 0 at the end of input.
func (p *parser) peek() byte {
	if p.rest = strings.TrimLeft(p.rest, " \t\r\n"); p.rest == "" {
		return 0
	}
	return p.rest[0]
}

// word consumes input up to the next whitespace, parenthesis or comma.
func (p *parser) word() string {
	p.peek()
	end := strings.IndexAny(p.rest, " \t\r\n(),")
	if end < 0 {
		end = len(p.rest)
	}
	w := p.rest[:end]
	p.rest = p.rest[end:]
	return w
}

func (p *parser) accept(c byte) bool {
	if p.peek() != c {
		return false
	}
	p.rest = p.rest[1:]
	return true
}

func (p *parser) unexpected() error {
	return fmt.Errorf("WKT syntax error near %.32q: expected a shape such as POLYGON ((1 1, 1 2, 2 1, 1 1))", p.rest)
}

func (p *parser) polygon() error {
	if !p.accept('(') {
		return p.unexpected()
	}
	for more := true; more; more = p.accept(',') {
		if len(p.s.rings) == maxRings {
			return fmt.Errorf("a polygon can have at most %d holes", maxRings-1)
		}
		if err := p.ring(3, maxVertices); err != nil {
			return err
		}
	}
	if !p.accept(')') {
		return p.unexpected()
	}
	return nil
}

// ring parses a parenthesized list of points. A polygon ring must end with its first point.
func (p *parser) ring(minLen, maxLen int) error {
	if !p.accept('(') {
		return p.unexpected()
	}
	var ring []vec
	for more := true; more; more = p.accept(',') {
		x, err1 := strconv.ParseFloat(p.word(), 64)
		y, err2 := strconv.ParseFloat(p.word(), 64)
		if err1 != nil || err2 != nil || math.Abs(x) > maxCoordinate || math.Abs(y) > maxCoordinate || x != x || y != y {
			return p.unexpected()
		}
		v, err := p.s.toVec(x, y)
		if err != nil {
			return err
		}
		if len(ring) == 0 || ring[len(ring)-1] != v {
			ring = append(ring, v)
		}
		if p.vertices++; p.vertices > maxLen+maxRings {
			return fmt.Errorf("a shape can have at most %d vertices", maxLen)
		}
	}
	if !p.accept(')') {
		return p.unexpected()
	}
	if n := len(ring); minLen > 1 && n > 1 {
		if ring[0] != ring[n-1] {
			return fmt.Errorf("a ring must end at its starting point")
		}
		ring = ring[:n-1]
	}
	if len(ring) < minLen || len(ring) > maxLen {
		return fmt.Errorf("a ring must have between %d and %d vertices", minLen, maxLen)
	}
	p.s.rings = append(p.s.rings, ring)
	return nil
}

// maxCoordinate limits planar coordinates so that their squares stay accurate.
const maxCoordinate = 1e9

// toVec converts coordinates to the vector representation.
func (s *Shape) toVec(x, y float64) (vec, error) {
	if s.flat {
		return vec{x, y, 1}, nil
	}
	if math.Abs(x) > 180 || math.Abs(y) > 90 {
		return vec{}, fmt.Errorf("longitude must be from -180 to 180 and latitude from -90 to 90: %v %v", x, y)
	}
	sinX, cosX := math.Sincos(x * math.Pi / 180)
	sinY, cosY := math.Sincos(y * math.Pi / 180)
	return vec{cosY * cosX, cosY * sinX, sinY}, nil
}

// finalize computes the center and bounding box from the rings.
func (s *Shape) finalize() error {
	if s.center = (vec{0, 0, 1}); !s.flat {
		s.center = vec{}
		for _, v := range s.rings[0] {
			for i := range v {
				s.center[i] += v[i]
			}
		}
		for i := range s.rings[0] {
			if s.center.dot(&s.rings[0][i]) <= epsilon {
				return fmt.Errorf("a polygon must be smaller than a hemisphere")
			}
		}
	}
	s.computeBox()
	return nil
}

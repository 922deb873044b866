package shape

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// The most that a shape may have. To compare two of the largest takes some milliseconds.
const (
	cornersMost = 500
	ringsMost   = 100
)

// Parse reads a shape as well-known text: POINT (x y), or POLYGON ((x y, x y, ...), ...), where rings after
// the first are holes. Unless it is flat, x is a longitude and y a latitude.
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
		err = fmt.Errorf("a shape is a POINT or a POLYGON, not %.32q", kind)
	}
	if err == nil && p.next() != 0 {
		err = p.unexpected()
	}
	if err == nil {
		err = p.s.place()
	}
	if err != nil {
		return nil, err
	}
	return p.s, nil
}

type parser struct {
	rest    string
	s       *Shape
	corners int
}

// next returns the character that comes next, behind spaces; 0 at the end.
func (p *parser) next() byte {
	if p.rest = strings.TrimLeft(p.rest, " \t\r\n"); p.rest == "" {
		return 0
	}
	return p.rest[0]
}

// word reads up to a space or a sign.
func (p *parser) word() string {
	p.next()
	end := strings.IndexAny(p.rest, " \t\r\n(),")
	if end < 0 {
		end = len(p.rest)
	}
	w := p.rest[:end]
	p.rest = p.rest[end:]
	return w
}

func (p *parser) take(sign byte) bool {
	if p.next() != sign {
		return false
	}
	p.rest = p.rest[1:]
	return true
}

func (p *parser) unexpected() error {
	return fmt.Errorf("a shape is written as POLYGON ((1 1, 1 2, 2 1, 1 1)): not understood from %.32q on", p.rest)
}

func (p *parser) polygon() error {
	if !p.take('(') {
		return p.unexpected()
	}
	for more := true; more; more = p.take(',') {
		if len(p.s.rings) == ringsMost {
			return fmt.Errorf("a polygon has at most %d holes", ringsMost-1)
		}
		if err := p.ring(3, cornersMost); err != nil {
			return err
		}
	}
	if !p.take(')') {
		return p.unexpected()
	}
	return nil
}

// ring reads places in parentheses. The last one of a polygon is the first again.
func (p *parser) ring(least, most int) error {
	if !p.take('(') {
		return p.unexpected()
	}
	var ring []vec
	for more := true; more; more = p.take(',') {
		x, err1 := strconv.ParseFloat(p.word(), 64)
		y, err2 := strconv.ParseFloat(p.word(), 64)
		if err1 != nil || err2 != nil || math.Abs(x) > numberMost || math.Abs(y) > numberMost || x != x || y != y {
			return p.unexpected()
		}
		v, err := p.s.at(x, y)
		if err != nil {
			return err
		}
		if len(ring) == 0 || ring[len(ring)-1] != v {
			ring = append(ring, v)
		}
		if p.corners++; p.corners > most+ringsMost {
			return fmt.Errorf("a shape has at most %d corners", most)
		}
	}
	if !p.take(')') {
		return p.unexpected()
	}
	if n := len(ring); least > 1 && n > 1 {
		if ring[0] != ring[n-1] {
			return fmt.Errorf("a ring ends where it begins")
		}
		ring = ring[:n-1]
	}
	if len(ring) < least || len(ring) > most {
		return fmt.Errorf("a ring has %d corners at least, and %d at most", least, most)
	}
	p.s.rings = append(p.s.rings, ring)
	return nil
}

// numberMost is the largest number on a plane whose square is computed well.
const numberMost = 1e9

// at returns the vector of a place.
func (s *Shape) at(x, y float64) (vec, error) {
	if s.flat {
		return vec{x, y, 1}, nil
	}
	if math.Abs(x) > 180 || math.Abs(y) > 90 {
		return vec{}, fmt.Errorf("a place has a longitude from -180 to 180 and a latitude from -90 to 90: %v %v", x, y)
	}
	sinX, cosX := math.Sincos(x * math.Pi / 180)
	sinY, cosY := math.Sincos(y * math.Pi / 180)
	return vec{cosY * cosX, cosY * sinX, sinY}, nil
}

// place computes what follows from the rings.
func (s *Shape) place() error {
	if s.centre = (vec{0, 0, 1}); !s.flat {
		s.centre = vec{}
		for _, v := range s.rings[0] {
			for i := range v {
				s.centre[i] += v[i]
			}
		}
		for i := range s.rings[0] {
			if s.centre.dot(&s.rings[0][i]) <= touch {
				return fmt.Errorf("a polygon is smaller than half of the earth")
			}
		}
	}
	s.surround()
	return nil
}

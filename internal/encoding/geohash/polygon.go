package geohash

import "math"

// Polygon returns the shape with these vertices, at least three. Its edges are straight in
// longitude and latitude. Its center, from which distances are measured, is the mean of the
// vertices on the sphere.
func Polygon(vertices []Point) Shape {
	var x, y, z float64
	for _, v := range vertices {
		lon, lat := radians(v.Lon), radians(v.Lat)
		x, y, z = x+float64(cos(lat)*cos(lon)), y+float64(cos(lat)*sin(lon)), z+sin(lat)
	}
	lat := degrees(math.Atan2(z, math.Hypot(x, y)))
	s := Shape{Center: Point{degrees(math.Atan2(y, x)), min(max(lat, LatMin), LatMax)}, Vertices: vertices}
	for _, v := range vertices {
		s.Radius = max(s.Radius, Distance(s.Center, v))
	}
	return s
}

// inPolygon reports whether a ray from p to the east crosses an odd number of edges.
func (s *Shape) inPolygon(p Point) (inside bool) {
	a := s.Vertices[len(s.Vertices)-1]
	for _, b := range s.Vertices {
		if (a.Lat > p.Lat) != (b.Lat > p.Lat) && p.Lon < (a.Lon-b.Lon)*(p.Lat-b.Lat)/(a.Lat-b.Lat)+b.Lon {
			inside = !inside
		}
		a = b
	}
	return inside
}

// polygonBounds returns the bounding box of the vertices and the center.
func (s *Shape) polygonBounds() area {
	b := area{lonMin: s.Center.Lon, lonMax: s.Center.Lon, latMin: s.Center.Lat, latMax: s.Center.Lat}
	for _, v := range s.Vertices {
		b = area{lonMin: min(b.lonMin, v.Lon), lonMax: max(b.lonMax, v.Lon), latMin: min(b.latMin, v.Lat), latMax: max(b.latMax, v.Lat)}
	}
	return b
}

// neighborsCover reports whether c and its neighbors cover b without wrapping around.
func (c cell) neighborsCover(b area) bool {
	a := c.area()
	width, height := a.lonMax-a.lonMin, a.latMax-a.latMin
	return a.lonMin-width <= b.lonMin && b.lonMax <= a.lonMax+width && a.latMin-height <= b.latMin && b.latMax <= a.latMax+height
}

// Package geohash implements the geometry for the GEO commands: it encodes points as 52-bit geohashes,
// computes distances, and finds the hash ranges that cover a search area.
//
// A geohash interleaves the bits of latitude and longitude (a Z-order curve), so nearby points usually
// have close hashes. As in Redis, latitudes are limited to the Web Mercator range. All functions are
// pure and order their floating-point operations as Redis does, so results are bit-identical.
package geohash

// The ranges of coordinates, in degrees.
const (
	LonMin, LonMax = -180.0, 180.0
	LatMin, LatMax = -85.05112878, 85.05112878
)

// StepMax is the number of bits per coordinate in a full 52-bit hash.
const StepMax = 26

// Point is a geographic position, in degrees.
type Point struct{ Lon, Lat float64 }

// Valid reports whether p is within the encodable range.
func (p Point) Valid() bool {
	return p.Lon >= LonMin && p.Lon <= LonMax && p.Lat >= LatMin && p.Lat <= LatMax
}

// Encode returns the geohash of p, which must be valid.
func Encode(p Point) uint64 { return encode(p, StepMax, LatMin, LatMax).bits }

// Decode returns the center of the cell that hash identifies.
func Decode(hash uint64) Point {
	a := cell{hash, StepMax}.area()
	return Point{
		Lon: min(max((a.lonMin+a.lonMax)/2, LonMin), LonMax),
		Lat: min(max((a.latMin+a.latMax)/2, LatMin), LatMax),
	}
}

// textLen is the length of a geohash as text.
const textLen = 11

// AppendText appends the standard 11-character base32 geohash of p, which uses the latitude range -90
// to 90. The last character is always 0, because 52 bits do not fill it.
func AppendText(dst []byte, p Point) []byte {
	const alphabet = "0123456789bcdefghjkmnpqrstuvwxyz"
	bits := encode(p, StepMax, -90, 90).bits
	for i := 1; i < textLen; i++ {
		dst = append(dst, alphabet[bits>>(2*StepMax-5*i)&31])
	}
	return append(dst, alphabet[0])
}

// cell is a geohash with step bits per coordinate, which identifies a rectangular area. The odd bits
// hold the longitude.
type cell struct {
	bits uint64
	step int
}

func encode(p Point, step int, latMin, latMax float64) cell {
	lat := (p.Lat - latMin) / (latMax - latMin)
	lon := (p.Lon - LonMin) / (LonMax - LonMin)
	size := float64(uint64(1) << step)
	return cell{spread(uint32(lat*size)) | spread(uint32(lon*size))<<1, step}
}

// spread moves bit i of v to bit 2i.
func spread(v uint32) uint64 {
	x := uint64(v)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & 0x0f0f0f0f0f0f0f0f
	x = (x | x<<2) & 0x3333333333333333
	return (x | x<<1) & evenBits
}

// gather extracts the even bits of x. It is the inverse of spread.
func gather(x uint64) uint32 {
	x &= evenBits
	x = (x | x>>1) & 0x3333333333333333
	x = (x | x>>2) & 0x0f0f0f0f0f0f0f0f
	x = (x | x>>4) & 0x00ff00ff00ff00ff
	x = (x | x>>8) & 0x0000ffff0000ffff
	return uint32(x | x>>16)
}

const (
	evenBits = 0x5555555555555555
	oddBits  = 0xaaaaaaaaaaaaaaaa
)

// area is a bounding box, in degrees.
type area struct{ lonMin, lonMax, latMin, latMax float64 }

func (c cell) area() area {
	lat, lon := float64(gather(c.bits)), float64(gather(c.bits>>1))
	size := float64(uint64(1) << c.step)
	// The conversions keep compilers from fusing multiplication and addition.
	return area{
		lonMin: LonMin + float64(lon/size*(LonMax-LonMin)),
		lonMax: LonMin + float64((lon+1)/size*(LonMax-LonMin)),
		latMin: LatMin + float64(lat/size*(LatMax-LatMin)),
		latMax: LatMin + float64((lat+1)/size*(LatMax-LatMin)),
	}
}

// move returns the neighboring cell at offset (east, north), each -1, 0 or 1. It wraps around at the
// ends of the coordinate ranges.
func (c cell) move(east, north int) cell {
	unused := 64 - 2*c.step
	lon := shift(c.bits&oddBits, evenBits>>unused, oddBits>>unused, east)
	lat := shift(c.bits&evenBits, oddBits>>unused, evenBits>>unused, north)
	return cell{lon | lat, c.step}
}

// shift adds by to the interleaved coordinate v. mask selects its bits, and gaps the bits in between,
// through which the carry must propagate. If by is 0, v is not masked, because a coordinate at the
// upper limit may have one extra bit.
func shift(v, gaps, mask uint64, by int) uint64 {
	switch by {
	case 0:
		return v
	case 1:
		v += gaps + 1
	case -1:
		v = (v | gaps) - (gaps + 1)
	}
	return v & mask
}

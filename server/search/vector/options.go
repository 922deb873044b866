package vector

import "errors"

// Type is how the numbers of a vector come, little endian.
type Type uint8

// The types of numbers.
const (
	Float32 Type = iota
	Float64
	BFloat16
	Float16
	Int8
	Uint8
)

// Size returns the bytes of a number.
func (t Type) Size() int {
	return [...]int{Float32: 4, Float64: 8, BFloat16: 2, Float16: 2, Int8: 1, Uint8: 1}[t]
}

// Metric says what near means. A small distance is near.
type Metric uint8

// The metrics.
const (
	L2           Metric = iota // the square of the Euclidean distance
	InnerProduct               // 1 − the dot product
	Cosine                     // 1 − the cosine
)

// Storage is how exactly vectors are stored.
type Storage uint8

// The ways to store vectors. Q8 is for floats, Binary for numbers of Float32 by Cosine.
const (
	Exact  Storage = iota
	Q8             // a byte for each number
	Binary         // a bit for each number
)

// The limits and defaults of [Options].
const (
	DimMax    = 1 << 16
	LinksMax  = 4096
	Links     = 16
	BuildEF   = 200
	LayersMax = 16 // above layer 0
)

// Options are those of an index. They stay what they are.
type Options struct {
	Dim     int // how many numbers a vector has
	Type    Type
	Metric  Metric
	Storage Storage
	Flat    bool // there is no graph: every search looks at all vectors
	Links   int  // M: of a vector in a layer, twice as many in layer 0; 0: Links
	BuildEF int  // the candidates for links that are looked at; 0: BuildEF
}

var errOptions = errors.New("vector: options out of range")

func (o *Options) complete() error {
	if o.Links == 0 {
		o.Links = Links
	}
	if o.BuildEF == 0 {
		o.BuildEF = BuildEF
	}
	if o.Dim < 1 || o.Dim > DimMax || o.Links < 2 || o.Links > LinksMax || o.BuildEF < 1 || o.Type > Uint8 || o.Metric > Cosine ||
		o.Storage > Binary || o.Storage == Q8 && o.Type >= Int8 || o.Storage == Binary && (o.Type != Float32 || o.Metric != Cosine) {
		return errOptions
	}
	return nil
}

package vector

import "errors"

// Type is the element type of a vector. Elements are little-endian.
type Type uint8

// Element types.
const (
	Float32 Type = iota
	Float64
	BFloat16
	Float16
	Int8
	Uint8
)

// Size returns the size of one element in bytes.
func (t Type) Size() int {
	return [...]int{Float32: 4, Float64: 8, BFloat16: 2, Float16: 2, Int8: 1, Uint8: 1}[t]
}

// Metric is a distance function. Smaller distances mean more similar vectors.
type Metric uint8

// Distance metrics.
const (
	L2           Metric = iota // the square of the Euclidean distance
	InnerProduct               // 1 − the dot product
	Cosine                     // 1 − the cosine
)

// Storage is the quantization applied to stored vectors.
type Storage uint8

// Quantization modes. Q8 requires a floating-point type; Binary requires Float32 and Cosine.
const (
	Exact  Storage = iota
	Q8             // 8 bits per component
	Binary         // 1 bit per component
)

// The limits and defaults of [Options].
const (
	DimMax    = 1 << 16
	LinksMax  = 4096
	Links     = 16
	BuildEF   = 200
	LayersMax = 16 // maximum number of HNSW layers above layer 0
)

// Options configure an index and cannot be changed later.
type Options struct {
	Dim     int // number of dimensions
	Type    Type
	Metric  Metric
	Storage Storage
	Flat    bool // build no graph; every search is brute force
	Links   int  // HNSW M: links per node and layer, doubled in layer 0; 0 for the default
	BuildEF int  // candidate list size during insertion; 0 for the default
}

var errOptions = errors.New("vector: options out of range")

func (o *Options) normalize() error {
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

package search

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// VectorSpec is what FT.CREATE says of a VECTOR.
type VectorSpec struct {
	vector.Options
	ef        int // EF_RUNTIME
	epsilon   float64
	algorithm string // this, TYPE and DISTANCE_METRIC as given
	typed     string
	metric    string
	reduced   int // REDUCE
}

// The algorithms. All graphs are alike here: SVS-VAMANA has names of its own for their options, and
// may store a byte for each number.
const (
	flat   = "FLAT"
	hnsw   = "HNSW"
	vamana = "SVS-VAMANA"
)

// Size is how many bytes a vector has.
func (v *VectorSpec) Size() int { return v.Dim * v.Type.Size() }

// parseVectorSpec reads the algorithm, the number of its arguments, and these.
func parseVectorSpec(a *words) (*VectorSpec, error) {
	v := &VectorSpec{ef: 10, epsilon: 0.01}
	switch {
	case a.take(flat):
		v.algorithm, v.Flat = flat, true
	case a.take(hnsw):
		v.algorithm = hnsw
	case a.take(vamana):
		v.algorithm, v.Links = vamana, 32/2
	default:
		return nil, fmt.Errorf("Bad arguments for vector similarity algorithm")
	}
	args, err := a.list("vector similarity number of parameters")
	if err != nil {
		return nil, err
	}
	if len(args)%2 != 0 {
		return nil, fmt.Errorf("Bad number of arguments for vector similarity index: got %d but expected even number", len(args))
	}
	for i := 0; i < len(args); i += 2 {
		set := v.set
		if v.algorithm == vamana {
			set = v.setVamana
		}
		if err := set(strings.ToUpper(args[i]), args[i+1]); err != nil {
			return nil, err
		}
	}
	for name, there := range map[string]bool{"TYPE": v.typed != "", "DIM": v.Dim > 0, "DISTANCE_METRIC": v.metric != ""} {
		if !there {
			return nil, fmt.Errorf("Missing mandatory parameter: cannot create vector index without specifying %s argument", name)
		}
	}
	return v, v.fits()
}

// fits says which options do not go together.
func (v *VectorSpec) fits() error {
	switch {
	case v.algorithm == vamana && v.typed != "FLOAT32" && v.typed != "FLOAT16":
		return fmt.Errorf("Not supported data type is given. Expected: FLOAT16, FLOAT32")
	case v.reduced >= v.Dim:
		return fmt.Errorf("Invalid LeanVec dimension: REDUCE must be less than DIM")
	}
	return nil
}

// setVamana is set for SVS-VAMANA. TRAINING_THRESHOLD and REDUCE are for ways to compress that learn
// from the vectors; Redis has those on request, and stores a byte for each number otherwise.
func (v *VectorSpec) setVamana(name, value string) (err error) {
	one := &words{[][]byte{[]byte(value)}}
	switch name {
	case "GRAPH_MAX_DEGREE": // of layer 0, which has twice as many links as the others
		var degree int
		degree, err = one.whole(name, 2, 2*vector.LinksMax)
		v.Links = max(degree/2, 2)
	case "CONSTRUCTION_WINDOW_SIZE":
		v.BuildEF, err = one.whole(name, 1, 1e6)
	case "SEARCH_WINDOW_SIZE":
		v.ef, err = one.whole(name, 1, 1e6)
	case "COMPRESSION":
		v.Storage = vector.Q8
		if !slices.Contains([]string{"LVQ8", "LVQ4", "LVQ4X4", "LVQ4X8", "LEANVEC4X8", "LEANVEC8X8"}, strings.ToUpper(value)) {
			err = fmt.Errorf("Bad arguments for vector similarity %s: %s", name, value)
		}
	case "REDUCE", "LEANVEC_DIM":
		v.reduced, err = one.whole(name, 1, vector.DimMax)
	case "TRAINING_THRESHOLD":
		_, err = one.whole(name, 1, 100*1024-1)
	case "TYPE", "DIM", "DISTANCE_METRIC", "EPSILON":
		return v.set(name, value)
	default:
		err = fmt.Errorf("Bad arguments for algorithm %s: %s", vamana, name)
	}
	return err
}

func (v *VectorSpec) set(name, value string) error {
	one := &words{[][]byte{[]byte(value)}}
	ok := true
	var err error
	switch name {
	case "TYPE":
		v.typed = strings.ToUpper(value)
		v.Type, ok = map[string]vector.Type{"FLOAT32": vector.Float32, "FLOAT64": vector.Float64, "BFLOAT16": vector.BFloat16,
			"FLOAT16": vector.Float16, "INT8": vector.Int8, "UINT8": vector.Uint8}[v.typed]
	case "DISTANCE_METRIC":
		v.metric = strings.ToUpper(value)
		v.Metric, ok = map[string]vector.Metric{"L2": vector.L2, "IP": vector.InnerProduct, "COSINE": vector.Cosine}[v.metric]
	case "DIM":
		v.Dim, err = one.whole(name, 1, vector.DimMax)
	case "M":
		v.Links, err = one.whole(name, 2, vector.LinksMax)
	case "EF_CONSTRUCTION":
		v.BuildEF, err = one.whole(name, 1, 1e6)
	case "EF_RUNTIME":
		v.ef, err = one.whole(name, 1, 1e6)
	case "EPSILON":
		v.epsilon, err = one.number(name, 0, math.MaxFloat64)
	case "INITIAL_CAP", "BLOCK_SIZE":
		_, err = one.number(name, 0, math.MaxInt64)
	default:
		err = fmt.Errorf("Bad arguments for algorithm: %s", name)
	}
	if !ok {
		err = fmt.Errorf("Bad arguments for vector similarity %s: %s", name, value)
	}
	return err
}

// Describe is what FT.INFO says of it: names and values.
func (v *VectorSpec) Describe() []any {
	all := []any{"algorithm", v.algorithm, "data_type", v.typed, "dim", v.Dim, "distance_metric", v.metric}
	links, build := cmp.Or(v.Links, vector.Links), cmp.Or(v.BuildEF, vector.BuildEF)
	switch v.algorithm {
	case hnsw:
		all = append(all, "M", links, "ef_construction", build)
	case vamana:
		all = append(all, "graph_max_degree", 2*links, "construction_window_size", build,
			"compression", map[vector.Storage]string{vector.Exact: "NO_COMPRESSION", vector.Q8: "GlobalSQ8"}[v.Storage])
	}
	return all
}

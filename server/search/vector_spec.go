package search

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// VectorSpec holds the FT.CREATE options of a VECTOR field.
type VectorSpec struct {
	vector.Options
	ef        int // EF_RUNTIME
	epsilon   float64
	algorithm string // algorithm, TYPE and DISTANCE_METRIC keywords, for FT.INFO
	typeName  string
	metric    string
	reduced   int // REDUCE
}

// Vector index algorithms. SVS-VAMANA is implemented with the same graph as HNSW, but has its own
// option names and supports 8-bit quantization.
const (
	flat   = "FLAT"
	hnsw   = "HNSW"
	vamana = "SVS-VAMANA"
)

// Size returns the size of one vector in bytes.
func (v *VectorSpec) Size() int { return v.Dim * v.Type.Size() }

// parseVectorSpec parses the algorithm name, the argument count and the arguments.
func parseVectorSpec(a *argReader) (*VectorSpec, error) {
	v := &VectorSpec{ef: 10, epsilon: 0.01}
	switch {
	case a.accept(flat):
		v.algorithm, v.Flat = flat, true
	case a.accept(hnsw):
		v.algorithm = hnsw
	case a.accept(vamana):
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
	for name, ok := range map[string]bool{"TYPE": v.typeName != "", "DIM": v.Dim > 0, "DISTANCE_METRIC": v.metric != ""} {
		if !ok {
			return nil, fmt.Errorf("Missing mandatory parameter: cannot create vector index without specifying %s argument", name)
		}
	}
	return v, v.validate()
}

// validate returns an error for incompatible options.
func (v *VectorSpec) validate() error {
	switch {
	case v.algorithm == vamana && v.typeName != "FLOAT32" && v.typeName != "FLOAT16":
		return fmt.Errorf("Not supported data type is given. Expected: FLOAT16, FLOAT32")
	case v.reduced >= v.Dim:
		return fmt.Errorf("Invalid LeanVec dimension: REDUCE must be less than DIM")
	}
	return nil
}

// setVamana applies an SVS-VAMANA option. TRAINING_THRESHOLD and REDUCE are only validated: they
// configure trained compression, which is optional in Redis, where the fallback is also 8-bit
// quantization.
func (v *VectorSpec) setVamana(name, value string) (err error) {
	arg := &argReader{[][]byte{[]byte(value)}}
	switch name {
	case "GRAPH_MAX_DEGREE": // applies to layer 0, which has twice as many links as the other layers
		var degree int
		degree, err = arg.integer(name, 2, 2*vector.LinksMax)
		v.Links = max(degree/2, 2)
	case "CONSTRUCTION_WINDOW_SIZE":
		v.BuildEF, err = arg.integer(name, 1, 1e6)
	case "SEARCH_WINDOW_SIZE":
		v.ef, err = arg.integer(name, 1, 1e6)
	case "COMPRESSION":
		v.Storage = vector.Q8
		if !slices.Contains([]string{"LVQ8", "LVQ4", "LVQ4X4", "LVQ4X8", "LEANVEC4X8", "LEANVEC8X8"}, strings.ToUpper(value)) {
			err = fmt.Errorf("Bad arguments for vector similarity %s: %s", name, value)
		}
	case "REDUCE", "LEANVEC_DIM":
		v.reduced, err = arg.integer(name, 1, vector.DimMax)
	case "TRAINING_THRESHOLD":
		_, err = arg.integer(name, 1, 100*1024-1)
	case "TYPE", "DIM", "DISTANCE_METRIC", "EPSILON":
		return v.set(name, value)
	default:
		err = fmt.Errorf("Bad arguments for algorithm %s: %s", vamana, name)
	}
	return err
}

func (v *VectorSpec) set(name, value string) error {
	arg := &argReader{[][]byte{[]byte(value)}}
	ok := true
	var err error
	switch name {
	case "TYPE":
		v.typeName = strings.ToUpper(value)
		v.Type, ok = map[string]vector.Type{"FLOAT32": vector.Float32, "FLOAT64": vector.Float64, "BFLOAT16": vector.BFloat16,
			"FLOAT16": vector.Float16, "INT8": vector.Int8, "UINT8": vector.Uint8}[v.typeName]
	case "DISTANCE_METRIC":
		v.metric = strings.ToUpper(value)
		v.Metric, ok = map[string]vector.Metric{"L2": vector.L2, "IP": vector.InnerProduct, "COSINE": vector.Cosine}[v.metric]
	case "DIM":
		v.Dim, err = arg.integer(name, 1, vector.DimMax)
	case "M":
		v.Links, err = arg.integer(name, 2, vector.LinksMax)
	case "EF_CONSTRUCTION":
		v.BuildEF, err = arg.integer(name, 1, 1e6)
	case "EF_RUNTIME":
		v.ef, err = arg.integer(name, 1, 1e6)
	case "EPSILON":
		v.epsilon, err = arg.number(name, 0, math.MaxFloat64)
	case "INITIAL_CAP", "BLOCK_SIZE":
		_, err = arg.number(name, 0, math.MaxInt64)
	default:
		err = fmt.Errorf("Bad arguments for algorithm: %s", name)
	}
	if !ok {
		err = fmt.Errorf("Bad arguments for vector similarity %s: %s", name, value)
	}
	return err
}

// Describe returns the options as alternating names and values for FT.INFO.
func (v *VectorSpec) Describe() []any {
	all := []any{"algorithm", v.algorithm, "data_type", v.typeName, "dim", v.Dim, "distance_metric", v.metric}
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

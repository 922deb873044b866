package lineage

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func id(n int) string { return fmt.Sprintf("%040x", n) }

// model pairs a Dataset with the explicit list of its writes, as a reference for Compare.
type model struct {
	Dataset
	writes []int
}

func (a model) hasMore(b model) bool {
	return slices.ContainsFunc(a.writes, func(w int) bool { return !slices.Contains(b.writes, w) })
}

// drawHistory generates a random, forking replication history and returns every dataset in it.
func drawHistory(t *rapid.T) []model {
	states := []model{{Dataset: Dataset{Chain: Root(id(0)), Empty: true}}}
	for step := 1; step < MaxBranches; step++ {
		s := states[len(states)-1]
		switch rapid.SampledFrom([]string{"write", "write", "ping", "fork", "wipe"}).Draw(t, "step") {
		case "write":
			s.Offset += 10
			s.Written, s.Empty, s.writes = s.Offset, false, append(slices.Clone(s.writes), step)
		case "ping":
			s.Offset += 3
		case "fork":
			s = rapid.SampledFrom(states).Draw(t, "from")
			s.Chain = s.Chain.Fork(id(step), s.Offset)
		case "wipe":
			s = model{Dataset: Dataset{Chain: Root(id(step)), Empty: true}}
		}
		states = append(states, s)
	}
	return states
}

// Compare, which sees only IDs and offsets, agrees with a comparison of the writes themselves.
func TestCompareAgreesWithTheWrites(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		states := drawHistory(t)
		for _, a := range states {
			for _, b := range states {
				want := map[[2]bool]Relation{{false, false}: Same, {true, false}: Ahead, {false, true}: Behind,
					{true, true}: Diverged}[[2]bool{a.hasMore(b), b.hasMore(a)}]
				if want == Diverged && a.Chain[len(a.Chain)-1] != b.Chain[len(b.Chain)-1] {
					want = Unrelated
				}
				if got := Compare(a.Dataset, b.Dataset); got != want {
					t.Fatalf("%v is %v to %v, want %v", a.writes, got, b.writes, want)
				}
				if lacks := a.Lacks(b.Dataset); (lacks != 0) != b.hasMore(a) {
					t.Fatalf("%v lacks %d bytes of %v", a.writes, lacks, b.writes)
				}
			}
			if Compare(a.Dataset, Dataset{}) != Unknown || a.Contains(Dataset{}) {
				t.Fatal("a dataset without history was compared")
			}
			if got := a.Chain.Newest(1).Graft(a.Chain); !slices.Equal(got, a.Chain) {
				t.Fatalf("grafted %v, want %v", got, a.Chain)
			}
		}
	})
}

// Redis reads at most 1024 bytes of an AOF annotation.
func TestTextFitsAnAnnotation(t *testing.T) {
	const far = 1<<62 - 1
	d := Dataset{Offset: far, Written: far, Skipped: true, SkippedAt: far}
	for i := range 100 {
		d.Chain = d.Chain.Fork(id(i), far)
	}
	if text := d.String(); len(text) > 1000 || !reflect.DeepEqual(Parse(text), d) {
		t.Errorf("%d bytes, read back as %v", len(text), Parse(text))
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"", "9,5,-1," + id(1) + "@3," + id(2) + "@0", "5,9,-1," + id(1) + "@0", "1,1,0,x\r\n@0"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d := Parse(text)
		if !reflect.DeepEqual(Parse(d.String()), d) || d.Written > d.Offset ||
			slices.ContainsFunc(d.Chain, func(b Branch) bool { return !IsID(b.ID) }) {
			t.Errorf("%q was read as %+v", text, d)
		}
	})
}

package judge

import (
	"slices"
	"testing"
)

func TestAccident(t *testing.T) {
	for name, c := range map[string]struct {
		accident Accident
		want     []string
	}{
		"contained":         {Accident{Admitted: 1, MaxAdmitted: 1, Refused: true, Named: true}, nil},
		"a second server":   {Accident{Admitted: 2, MaxAdmitted: 1, Refused: true, Named: true}, []string{NotContained}},
		"never refused":     {Accident{Admitted: 1, MaxAdmitted: 1, Named: true}, []string{NotContained}},
		"a leak":            {Accident{Named: true}, nil},
		"an anonymous leak": {Accident{}, []string{CulpritUnnamed}},
	} {
		var got []string
		for _, v := range c.accident.Check() {
			got = append(got, v.Name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

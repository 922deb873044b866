package hostsize

import (
	"fmt"
	"testing"
)

func TestNamesAndSeedsBothChoose(t *testing.T) {
	const samples = 1000
	for varied, size := range map[string]func(i uint64) Size{
		"names": func(i uint64) Size { return ForName(1, fmt.Sprint("Test", i)) },
		"seeds": func(i uint64) Size { return ForName(i, "Test") },
	} {
		large := 0
		for i := range uint64(samples) {
			if size(i) == Large {
				large++
			}
		}
		if large < 330 || large > 470 {
			t.Errorf("%d of %d %s select a large host, want about 400", large, samples, varied)
		}
	}
}

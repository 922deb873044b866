// Package release compares version numbers.
package release

import (
	"fmt"
	"slices"
)

// Compare orders two versions by their major, minor and patch numbers. It returns 0 if either lacks them.
func Compare(a, b string) int {
	var x, y [3]int
	_, errA := fmt.Sscanf(a, "%d.%d.%d", &x[0], &x[1], &x[2])
	if _, errB := fmt.Sscanf(b, "%d.%d.%d", &y[0], &y[1], &y[2]); errA != nil || errB != nil {
		return 0
	}
	return slices.Compare(x[:], y[:])
}

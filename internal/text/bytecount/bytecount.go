// Package bytecount parses sizes as Redis writes them.
package bytecount

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// Parse parses a byte count with an optional case-insensitive unit: b, k (1000), kb (1024), m,
// mb, g or gb. Signs and fractions are invalid. As in Redis, a missing number means 0, and values
// saturate at 2^64-1.
func Parse(s string) (bytes uint64, ok bool) {
	digits := strings.TrimRight(s, "bBkKmMgG")
	unit, ok := unitOf(strings.ToLower(s[len(digits):]))
	if !ok {
		return 0, false
	}
	if digits == "" {
		return 0, true
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	switch {
	case errors.Is(err, strconv.ErrRange), err == nil && n > math.MaxUint64/unit:
		return math.MaxUint64, true
	case err != nil:
		return 0, false
	}
	return n * unit, true
}

func unitOf(s string) (bytes uint64, ok bool) {
	switch s {
	case "", "b":
		return 1, true
	case "k":
		return 1000, true
	case "kb":
		return 1 << 10, true
	case "m":
		return 1000 * 1000, true
	case "mb":
		return 1 << 20, true
	case "g":
		return 1000 * 1000 * 1000, true
	case "gb":
		return 1 << 30, true
	}
	return 0, false
}

package conf

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/bytecount"
)

var (
	errNotBool   = errors.New("argument must be 'yes' or 'no'")
	errNotMemory = errors.New("argument must be a memory value")
)

// ParseBool parses "yes" or "no", ignoring case.
func ParseBool(s string) (bool, error) {
	switch {
	case strings.EqualFold(s, "yes"):
		return true, nil
	case strings.EqualFold(s, "no"):
		return false, nil
	}
	return false, errNotBool
}

// FormatBool returns "yes" or "no".
func FormatBool(v bool) string {
	if v {
		return "yes"
	}
	return "no"
}

// ParseMemory parses a byte count, as [bytecount.Parse] does.
func ParseMemory(s string) (uint64, error) {
	n, ok := bytecount.Parse(s)
	if !ok {
		return 0, errNotMemory
	}
	return n, nil
}

// ParseMemoryPercent is like [ParseMemory] but also accepts a percentage. As in Redis, percentages are
// represented as negative numbers: 5% is -5.
func ParseMemoryPercent(s string) (int64, error) {
	if p, ok := strings.CutSuffix(s, "%"); ok {
		n, err := strconv.ParseUint(p, 10, 31)
		if err != nil || strconv.FormatUint(n, 10) != p {
			return 0, errNotMemory
		}
		return -int64(n), nil
	}
	n, err := ParseMemory(s)
	if err != nil || n > math.MaxInt64 {
		return 0, errNotMemory
	}
	return int64(n), nil
}

// FormatMemory formats a byte count for a rewritten file, using the largest of gb, mb and kb that
// divides it evenly, or no unit.
func FormatMemory(n uint64) string {
	for _, u := range []struct {
		bytes uint64
		name  string
	}{{1 << 30, "gb"}, {1 << 20, "mb"}, {1 << 10, "kb"}} {
		if n >= u.bytes && n%u.bytes == 0 {
			return strconv.FormatUint(n/u.bytes, 10) + u.name
		}
	}
	return strconv.FormatUint(n, 10)
}

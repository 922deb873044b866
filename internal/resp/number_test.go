package resp

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

// The fast path for short decimals gives the same result as strconv.
func TestParseFloatFastPath(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`[0-9]{0,9}\.?[0-9]{0,9}`).Draw(t, "text")
		want, err := strconv.ParseFloat(text, 64)
		if got, ok := ParseFloat([]byte(text)); ok != (err == nil) || got != want {
			t.Fatalf("ParseFloat(%q) = %v, %v, want %v", text, got, ok, want)
		}
	})
}

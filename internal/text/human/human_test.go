package human

import (
	"testing"
	"time"
)

func TestFormats(t *testing.T) {
	for _, c := range [][2]string{
		{Duration(-time.Second), "0 ms"},
		{Duration(17900 * time.Millisecond), "17 s"},
		{Duration(125 * time.Minute), "2 h 5 min"},
		{Duration(49 * time.Hour), "2 days"},
		{Size(1023), "1023 B"},
		{Size(3 << 19), "1.5 MB"},
		{Size(1 << 50), "1024 TB"},
		{Time(time.Unix(0, 0).In(time.FixedZone("", 3600))), "1970-01-01T00:00:00Z"},
		{List(nil), ""},
		{List([]string{"a", "b", "c"}), "a, b and c"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func TestFew(t *testing.T) {
	names := []string{"a", "b", "c", "d"}
	for n, want := range []string{"", "a", "a and b", "a, b and c", "a, b and 2 more"} {
		if got := Few(names[:n], 2); got != want || names[2] != "c" {
			t.Errorf("got %q from %q, want %q", got, names, want)
		}
	}
}

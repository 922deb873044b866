package aof

import (
	"errors"
	"reflect"
	"strings"
	"testing"
)

func TestManifest(t *testing.T) {
	const text = "file \"a b.1.base.rdb\" seq 1 type b\nfile a.1.incr.aof seq 1 type h\nfile a.2.incr.aof seq 2 type i\nfile a.3.incr.aof seq 3 type i\n"
	m, err := ParseManifest([]byte("# a remark\n" + text))
	if err != nil || m.String() != text || m.Base.Name != "a b.1.base.rdb" || len(m.Files()) != 3 {
		t.Errorf("%q, %v", m.String(), err)
	}
	if _, err := ParseManifest([]byte("file a seq 1 type i startoffset 7\n")); err != nil {
		t.Errorf("unknown key from a newer version: %v", err)
	}
	const good = "file a seq 2 type i\n"
	for bad, want := range map[string]string{
		"":                                           "lists no files",
		good + "foo bar\n":                           "line 2",
		good + "file b seq 1 type i\n":               "order",
		good + "file b seq 3 type x\n":               "type",
		good + "file b seq x type i\n":               "seq",
		good + "file ../b seq 3 type i\n":            "without a path",
		good + "file b seq 3 type i":                 "truncated",
		good + "file 'b seq 3 type i\n":              "quotes",
		good + strings.Repeat("x", 2000):             "too long",
		"file a seq 1 type b\nfile b seq 2 type b\n": "second base",
	} {
		var e *ManifestError
		if _, err := ParseManifest([]byte(bad)); !errors.As(err, &e) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", bad, err, want)
		}
	}
}

// Any input is either rejected or parses to a manifest that round-trips.
func FuzzManifest(f *testing.F) {
	f.Add([]byte("file a.1.base.rdb seq 1 type b\nfile \"a \\x00\" seq 1 type i\n"))
	f.Add([]byte("# x\nfile a seq 1 type h\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := ParseManifest(text)
		if err != nil {
			return
		}
		again, err := ParseManifest([]byte(m.String()))
		if len(m.String()) < maxManifestLine && (err != nil || !reflect.DeepEqual(m, again)) {
			t.Errorf("%q becomes %q: %v", text, m.String(), err)
		}
	})
}

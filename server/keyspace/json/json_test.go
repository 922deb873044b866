package json

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

// canonical returns the canonical form of the JSON text.
func canonical(t testing.TB, text string) string {
	t.Helper()
	out, err := Append(nil, []byte(text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return string(out)
}

func TestAppend(t *testing.T) {
	deep := strings.Repeat("[", DepthMax) + strings.Repeat("]", DepthMax)
	for _, c := range []struct{ in, want string }{
		{" { \"a\" : [ 1 , 2.50 , -0 ] ,\r\n\t\"b\" : null } ", `{"a":[1,2.5,-0.0],"b":null}`},
		{"\ufeff{}", `{}`},
		{`[1e2,1E+2,1e16,1e15,0.00001,0.000001,1.5e-7]`, `[100.0,100.0,1e16,1000000000000000.0,0.00001,1e-6,1.5e-7]`},
		{`[9223372036854775807,18446744073709551615,18446744073709551616,-9223372036854775808,-9223372036854775809]`,
			`[9223372036854775807,18446744073709551615,1.8446744073709552e19,-9223372036854775808,-9.223372036854776e18]`},
		{`"\u0041\/\u00e9\ud83d\ude00\n\u001f\"\\"`, `"A/é😀\n\u001f\"\\"`},
		{`{"a":1,"b":2,"a":{"c":1,"c":2}}`, `{"a":{"c":2},"b":2}`},
		{deep, deep},
	} {
		if got := canonical(t, c.in); got != c.want {
			t.Errorf("%s: %s, want %s", c.in, got, c.want)
		}
	}
}

// Duplicate keys in a large object keep their first position and last value.
func TestDuplicateKeysInLargeObject(t *testing.T) {
	var in, want strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&in, `"n%d":%d,`, i%600, i)
	}
	for i := range 600 {
		n := i
		if i < 400 {
			n += 600
		}
		fmt.Fprintf(&want, `,"n%d":%d`, i, n)
	}
	if got := canonical(t, "{"+in.String()+`"n1":601}`); got != "{"+want.String()[1:]+"}" {
		t.Errorf("%.200s", got)
	}
}

func TestAppendSyntaxErrors(t *testing.T) {
	for in, want := range map[string]string{
		``:                        "EOF while parsing a value at line 1 column 0",
		`{"a":}`:                  "expected value at line 1 column 6",
		"[1,\n 2,\n x]":           "expected value at line 3 column 2",
		`{a:1}`:                   "key must be a string at line 1 column 2",
		`{"a" 1}`:                 "expected `:` at line 1 column 6",
		`[1 2]`:                   "expected `,` or `]` at line 1 column 4",
		`[1,]`:                    "trailing comma at line 1 column 4",
		`{"a":1,}`:                "trailing comma at line 1 column 8",
		`{} x`:                    "trailing characters at line 1 column 4",
		`"abc`:                    "EOF while parsing a string at line 1 column 4",
		"\"a\nb\"":                "control character (\\u0000-\\u001F) found while parsing a string at line 1 column 3",
		`"\ud800"`:                "lone leading surrogate in hex escape at line 1 column 8",
		"\"\xff\"":                "invalid unicode code point at line 1 column 2",
		`01`:                      "invalid number at line 1 column 2",
		`1e999`:                   "number out of range at line 1 column 5",
		`tru`:                     "EOF while parsing a value at line 1 column 3",
		`'a'`:                     "expected value at line 1 column 1",
		strings.Repeat("[", 1000): "recursion limit exceeded at line 1 column 128",
	} {
		_, err := Append(nil, []byte(in))
		if wrong := (*SyntaxError)(nil); !errors.As(err, &wrong) || err.Error() != want {
			t.Errorf("%.20s: %v, want %s", in, err, want)
		}
	}
}

// random returns a random value for encoding/json.
func random(r *rand.Rand, depth int) any {
	switch n := r.IntN(10); {
	case n < 2 && depth > 0:
		a := make([]any, r.IntN(8))
		for i := range a {
			a[i] = random(r, depth-1)
		}
		return a
	case n < 5 && depth > 0:
		o := make(map[string]any)
		for range r.IntN(8) {
			o[string(rune('a'+r.IntN(6)))] = random(r, depth-1)
		}
		return o
	case n < 6:
		return strings.Repeat("x\n\"é", r.IntN(4))
	case n < 7:
		return r.IntN(2) == 0
	case n < 8:
		return nil
	}
	return float64(r.IntN(1000)) / 4
}

func decode(t testing.TB, text []byte) (v any) {
	t.Helper()
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatalf("%v: %.300s", err, text)
	}
	return v
}

// Append preserves the meaning of its input and is idempotent.
func FuzzAppend(f *testing.F) {
	f.Add([]byte(`{"a":[1,2.5,"x\u0041"],"a":null}`))
	f.Add([]byte(`[1e400,-0,"\ud83d\ude00"]`))
	f.Fuzz(func(t *testing.T, in []byte) {
		out, err := Append(nil, in)
		if err != nil {
			return
		}
		again, err := Append(nil, out)
		if err != nil || string(again) != string(out) {
			t.Fatalf("%q became %q, then %q (%v)", in, out, again, err)
		}
		if in, ok := strings.CutPrefix(string(in), "\ufeff"); !ok && !reflect.DeepEqual(decode(t, []byte(in)), decode(t, out)) {
			t.Fatalf("%q became %q", in, out)
		}
	})
}

package vectors

import (
	"strings"
	"testing"
)

func TestFilter(t *testing.T) {
	const attributes = `{"year": 1984, "title": "Dune \"I\"", "genres": ["scifi", "epic", 3], "seen": true, "none": null, "cast": {"a": 1}, "deep": [[1]], "n-1_x": "7"}`
	for expression, want := range map[string]bool{
		`.year == 1984`: true, `.year > 1984`: false, `.year >= 1984 and .year <= 1984`: true, `.year-1 == 3`: false,
		`.year - 1 == 1983`: true, `.year % 10 == 4`: true, `2 ** 3 ** 2 == 512`: true, `2 + 3 * 4 == 14`: true,
		`(2 + 3) * 4 == 20`: true, `10 - 2 - 3 == 5`: true, `8/2/2 == 2`: true, `-3 + 4 == 1`: true,
		`not .seen`: false, `!.seen or .year`: true, `not 0`: true, `not not 1`: true, `.seen == 1`: true,
		`"scifi" in .genres`: true, `3 in .genres`: true, `"3" in .genres`: true, `"drama" in .genres`: false,
		`.year in [1, 1984]`: true, `.year in []`: false, `"Dun" in .title`: true, `.title == 'Dune "I"'`: true,
		`.title > "Dun"`: true, `.title < "E" && .title >= "D"`: true, `.none == null`: true, `.none != null`: false,
		`.year == null`: false, `.year != null`: true, `.missing`: false, `not .missing`: false, `1 or .missing`: false,
		`.cast or 1`: false, `.deep or 1`: false, `.genres`: true, `""`: false, `"x"`: true, `.n-1_x == 7`: true, `.n-1_x + 1 == 8`: true,
		`1e3 == 1000`: true, `1.5e-1 == .15`: true, `.year>1980and.year<1990`: false,
	} {
		f, err := ParseFilter([]byte(expression))
		if err != nil {
			if want || !strings.Contains(expression, "1980and") {
				t.Errorf("%s: %v", expression, err)
			}
			continue
		}
		if got := f.Matches([]byte(attributes)); got != want {
			t.Errorf("%s is %v", expression, got)
		}
	}
	f, _ := ParseFilter([]byte("1"))
	for _, attributes := range []string{"", "{", "[1]", "1", `{"a":}`} {
		if f.Matches([]byte(attributes)) {
			t.Errorf("%q matches", attributes)
		}
	}
}

func TestFilterErrors(t *testing.T) {
	deep := strings.Repeat("(", 1000) + "1" + strings.Repeat(")", 1000)
	for _, expression := range []string{"", " ", "(1", "1)", "1 2", ". > 1", ".a >", "> 1", "[1", "[1 2]", "[.a]", "'abc", "and", "abc", ".a = 1",
		deep, strings.Repeat("not ", 1000) + "1", strings.Repeat("1**", 1000) + "1", strings.Repeat(" ", 1<<20), "0x1f", "nan", "inf", "1_000"} {
		if _, err := ParseFilter([]byte(expression)); err == nil {
			t.Errorf("%.20q parsed without an error", expression)
		}
	}
}

func FuzzFilter(f *testing.F) {
	f.Add(`.a > 1 and "x" in .b or not (.c % 2 == 0) * [1, "a", null]`, `{"a":1,"b":["x"],"c":-1.5e3}`)
	f.Add(`2**-1 - -3`, `{"a": "b\u00e4"}`)
	f.Fuzz(func(t *testing.T, expression, attributes string) {
		filter, err := ParseFilter([]byte(expression))
		if err != nil {
			return
		}
		got := filter.Matches([]byte(attributes))
		if both, err := ParseFilter([]byte("(" + expression + ") and 1")); err == nil && both.Matches([]byte(attributes)) != got {
			t.Errorf("%q is %v, but differs when parenthesized", expression, got)
		}
	})
}

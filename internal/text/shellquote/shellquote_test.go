package shellquote

import "testing"

func TestQuote(t *testing.T) {
	for name, want := range map[string]string{"my-master": "my-master", "-x": "'-x'", "a b": "'a b'", "it's": `'it'\''s'`, "": "''"} {
		if got := Quote(name); got != want {
			t.Errorf("Quote(%q) = %s, want %s", name, got, want)
		}
	}
}

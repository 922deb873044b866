package conf

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

// A file parses identically in every supported encoding.
func TestLoadReadsEveryEncoding(t *testing.T) {
	const text = "port 7000\r\n# it’s a comment\u00a0\r\n\u00a0\r\nrequirepass \"pä“ss\u00a0\"\r\n"
	want, err := Parse("f", text)
	if err != nil || len(want) != 2 {
		t.Fatalf("%v, %v", want, err)
	}
	wide := func(mark string, high, low int) string {
		b := []byte(mark)
		for _, u := range utf16.Encode([]rune(text)) {
			two := [2]byte{}
			two[high], two[low] = byte(u>>8), byte(u)
			b = append(b, two[:]...)
		}
		return string(b)
	}
	for name, saved := range map[string]string{
		"UTF-8 with BOM": "\ufeff" + text, "old Mac": strings.ReplaceAll(text, "\n", ""), "UTF-16LE": wide("\xff\xfe", 1, 0), "UTF-16BE": wide("\xfe\xff", 0, 1),
		"UTF-16LE without BOM": wide("", 1, 0), "UTF-16BE without BOM": wide("", 0, 1),
	} {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := Load(path)
		for i := range got {
			got[i].Pos.File = "f"
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
		f, err := OpenFile(path, func(Directive) (string, bool) { return "", true })
		if err != nil || !strings.HasPrefix(string(f.Bytes()), "port 7000\n# it’s a comment") {
			t.Errorf("%s: it would be rewritten as %q, %v", name, f.Bytes(), err)
		}
	}
}

// Unquoted lookalikes of spaces and quotes are reported with their column.
func TestUnicodeLookalikes(t *testing.T) {
	for line, want := range map[string]string{
		"port\u00a07000":           "character 5 of this line is a non-breaking space (U+00A0)",
		"port 7000\u200b":          "character 10 of this line is an invisible character (U+200B)",
		"\u3000port 7000":          "character 1 of this line is a typographic space",
		"requirepass “secret”":     "character 13 of this line is a curly quote, “ (U+201C)",
		"requirepass ‘secret’":     "character 13 of this line is a curly quote",
		`requirepass "“secret”"`:   "",
		"requirepass 'a\u00a0b'":   "",
		`requirepass "a\"\u00a0b"`: "",
		"dir /home/Bob’s":          "",
		"requirepass p\u00e4ss":    "",
		"requirepass \xe4\xa0\xff": "",
	} {
		_, err := Parse("f", line)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", line, err, want)
		}
	}
}

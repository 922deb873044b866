package inspect

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Errors have the same text and offset as in redis-check-aof 7.0.15, followed by Vedette's reason.
func TestErrorsMatchRedis(t *testing.T) {
	for text, want := range map[string]string{
		"*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$12\r\n123": "0x              19: Expected to read 14 bytes, got 3 bytes (",
		"*3\r\n$3\r\nSETxx$1\r\nb\r\n":             `0x               8: Expected \r\n, got: 7878 (`,
		"*3\r\n$3\r":                               `0x               4: Expected \r\n, got: 0d00 (`,
		"*3\r\n#3\r\nSET\r\n":                      "0x               4: Expected prefix '$', got: '#' (",
		"*1x\r\n":                                  `0x               0: Expected \r\n, got: 780d (`,
		"garbage":                                  "format error (",
		"*1\r\n$4\r\nEXEC\r\n":                     "0x               8: Unexpected EXEC in AOF ",
		"*1\r\n$5\r\nMULTI\r\n*1\r\n$5\r\nmulti\r\n": "0x              17: Unexpected MULTI in AOF ",
		"*1\r\n$5\r\nMULTI\r\n":                      "Reached EOF before reading EXEC for MULTI (",
	} {
		path := filepath.Join(t.TempDir(), "a.aof")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := CheckAOF(&out, path, AOFOptions{}); err == nil || !strings.Contains(out.String(), want) {
			t.Errorf("%q: %v, no %q in\n%s", text, err, want, out.String())
		}
	}
}

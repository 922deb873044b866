package inspect

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
)

// small and packed are RDB files without a checksum, so that mutated copies can still be valid.
var (
	small  = []byte("REDIS0004\xfe\x00\x00\x01k\x01v\x01\x01l\x02\x01a\x01b\xfc\x00\x00\x00\x00\x00\x00\x00\x01\x02\x01s\x01\x01m\xff")
	packed = []byte("REDIS0011\xfe\x00\x0b\x01i\x0a\x02\x00\x00\x00\x01\x00\x00\x00\x07\x00" +
		"\x10\x01h\x0d\x0d\x00\x00\x00\x02\x00\x81f\x02\x81v\x02\xff\xff\x00\x00\x00\x00\x00\x00\x00\x00")
)

// No input crashes the RDB tools, and any file that CheckRDB accepts can be scanned and exported.
func FuzzRDB(f *testing.F) {
	f.Add(small)
	f.Add(packed)
	for _, seed := range [][]byte{small, packed} {
		path := filepath.Join(f.TempDir(), "dump.rdb")
		if err := os.WriteFile(path, seed, 0o600); err != nil {
			f.Fatal(err)
		}
		if err := CheckRDB(f.Output(), path, nil); err != nil {
			f.Error(err)
		}
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		path := filepath.Join(t.TempDir(), "dump.rdb")
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		checked := CheckRDB(io.Discard, path, nil)
		var all Summary
		top := Largest{N: 2}
		err := Scan(path, nil, func(k Key) error {
			all.Add(k)
			top.Add(k)
			return NewJSON(io.Discard).Add(k)
		})
		if checked == nil && err != nil {
			t.Errorf("CheckRDB accepts the file, but Scan fails: %v", err)
		}
		if n := int64(len(top.Keys())); n != min(all.All.Keys, 2) {
			t.Errorf("%d of %d keys are the largest", n, all.All.Keys)
		}
	})
}

// For any input, checking alone changes nothing. If --fix truncates the file, the result is a valid
// prefix and the original is backed up.
func FuzzAOF(f *testing.F) {
	set := string(resp.AppendCommandString(nil, "SET", "a", "1"))
	f.Add([]byte(set + "#TS:1\r\n" + set[:9]))
	f.Add([]byte(string(small) + set + "*1\r\n$5\r\nMULTI\r\n" + set))
	f.Add([]byte(set + "*1\r\n$5\r\nMULTI\r\n" + set + "garbage"))
	f.Fuzz(func(t *testing.T, text []byte) {
		path := filepath.Join(t.TempDir(), "appendonly.aof")
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if isManifest(path) {
			return
		}
		checkErr := CheckAOF(io.Discard, path, AOFOptions{})
		left, _ := os.ReadFile(path)
		if !bytes.Equal(left, text) {
			t.Fatalf("a check changes the file to %q", left)
		}
		var output strings.Builder
		fixed := CheckAOF(&output, path, AOFOptions{Fix: true, Confirm: func(string) bool { return true }})
		left, _ = os.ReadFile(path)
		switch {
		case !bytes.HasPrefix(text, left):
			t.Errorf("%q becomes %q", text, left)
		case len(left) == len(text):
			if (checkErr == nil) != (fixed == nil) {
				t.Errorf("%v, and with --fix %v", checkErr, fixed)
			}
		case fixed != nil || CheckAOF(io.Discard, path, AOFOptions{}) != nil:
			t.Errorf("not fixed: %v\n%s", fixed, &output)
		default:
			if copied, err := os.ReadFile(path + ".before-fix-1"); err != nil || !bytes.Equal(copied, text) {
				t.Errorf("the copy: %q, %v", copied, err)
			}
		}
		if fixed != nil && !errors.Is(fixed, ErrBad) {
			t.Errorf("want ErrBad, got %v", fixed)
		}
	})
}

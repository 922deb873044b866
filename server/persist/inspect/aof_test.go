package inspect

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// A base file created at time 200 contains the writes up to then, so no earlier time can be recovered.
func TestTruncationBeforeTheBaseFileIsRefused(t *testing.T) {
	var snapshot bytes.Buffer
	w := rdb.NewWriter(&snapshot, rdb.Options{})
	w.Header()
	w.Aux("redis-ver", "7.0.0")
	w.Aux("ctime", "200")
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	const del = "*2\r\n$3\r\nDEL\r\n$1\r\na\r\n"
	const early, late = del, "#TS:300\r\n" + del
	for _, base := range []string{snapshot.String(), "#TS:200\r\n" + del} {
		for until, want := range map[int64]string{199: early + late, 200: early} {
			dir := t.TempDir()
			for name, text := range map[string]string{"a.1.base": base, "a.1.incr": early + late,
				"a.manifest": "file a.1.base seq 1 type b\nfile a.1.incr seq 1 type i\n"} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var out bytes.Buffer
			err := CheckAOF(&out, dir, AOFOptions{Until: until})
			got, _ := os.ReadFile(filepath.Join(dir, "a.1.incr"))
			if string(got) != want || errors.Is(err, ErrBad) != (until == 199) {
				t.Errorf("until %d: %v, left %q\n%s", until, err, got, &out)
			}
		}
	}
}

func TestFixRemovesAWholeTornBatch(t *testing.T) {
	const body = "*2\r\n$3\r\nDEL\r\n$1\r\na\r\n#@1 0\r\n"
	batch := func(offset int) string {
		return fmt.Sprintf("#BATCH %d %d %d\r\n%s", offset, len(body), crc32.Checksum([]byte(body), crc32.MakeTable(crc32.Castagnoli)), body)
	}
	path, valid := filepath.Join(t.TempDir(), "a.aof"), batch(0)
	if err := os.WriteFile(path, []byte(valid+strings.Replace(batch(len(valid)), "a", "\x00", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	err := CheckAOF(&out, path, AOFOptions{Fix: true, Confirm: func(string) bool { return true }})
	if got, _ := os.ReadFile(path); err != nil || string(got) != valid || !strings.Contains(out.String(), "checksum") {
		t.Errorf("%v, left %q\n%s", err, got, &out)
	}
}

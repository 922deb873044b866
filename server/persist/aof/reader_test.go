package aof

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
)

// command encodes a space-separated command as RESP.
func command(line string) string {
	return string(resp.AppendCommandString(nil, strings.Fields(line)...))
}

// read returns all entries in a file as strings.
func read(r io.Reader) (got []string, err error) {
	in := NewReader(r, "f.aof", 0)
	for {
		c, err := in.Next()
		if err != nil {
			return got, err
		}
		if c.Args == nil {
			got = append(got, "#"+string(c.Remark))
			continue
		}
		got = append(got, string(bytes.Join(c.Args, []byte(" "))))
	}
}

func TestReader(t *testing.T) {
	big := "SET big " + strings.Repeat("x", 3*readAhead)
	many := "RPUSH l" + strings.Repeat(" 1", 100_000)
	lines := []string{"#TS:1797565624", "SELECT 0", "SET a 1", big, "MULTI", "INCR a", "EXEC", many, "DEL a"}
	var file strings.Builder
	for _, l := range lines {
		if l[0] == '#' {
			file.WriteString(l + "\r\n")
			continue
		}
		file.WriteString(command(l))
	}
	for name, r := range map[string]io.Reader{
		"whole": strings.NewReader(file.String()), "halves": iotest.HalfReader(strings.NewReader(file.String())),
	} {
		got, err := read(r)
		if err != io.EOF || strings.Join(got, "\n") != strings.Join(lines, "\n") {
			t.Errorf("%s: %d entries of %d, %v", name, len(got), len(lines), err)
		}
	}
}

// For a file truncated at any byte, the error reports the offset after the last complete command or
// transaction.
func TestReaderTruncatedFile(t *testing.T) {
	parts := []string{command("SET a 1"), "#TS:1\r\n", command("MULTI") + command("INCR a") + command("EXEC"), command("DEL a")}
	whole := strings.Join(parts, "")
	for n := range len(whole) {
		validLen := 0
		for _, p := range parts {
			if validLen+len(p) > n {
				break
			}
			validLen += len(p)
		}
		for _, tail := range []string{"", "\x00", strings.Repeat("\x00", 10_000)} {
			_, err := read(strings.NewReader(whole[:n] + tail))
			if n == validLen && tail == "" {
				if err != io.EOF {
					t.Errorf("%d bytes: %v", n, err)
				}
				continue
			}
			var bad *Error
			if !errors.As(err, &bad) || !bad.CutOff || bad.Offset != int64(validLen) {
				t.Errorf("%d bytes and %d zeros: %v, want valid up to %d", n, len(tail), err, validLen)
			}
		}
	}
}

func TestReaderRejectsCorruptInput(t *testing.T) {
	good := command("SET a 1")
	for _, bad := range []string{"garbage\r\n", "*0\r\n", "*-1\r\n", "*1\r\n+OK\r\n", "*1\r\n$4\r\nPINGxx", "*1\n$4\r\nPING\r\n",
		"*x\r\n", "*1\r\n$-1\r\n", "*1\r\n$\r\n", "\x00\x00*1\r\n$4\r\nPING\r\n"} {
		_, err := read(strings.NewReader(good + bad + good))
		var e *Error
		if !errors.As(err, &e) || e.CutOff || e.Offset != int64(len(good)) || !strings.HasPrefix(e.Error(), fmt.Sprintf("f.aof: at offset %d: ", len(good))) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// A huge declared length does not cause large allocations.
func TestReaderDoesNotTrustLengths(t *testing.T) {
	got := allocs.Bytes(func() {
		_, err := read(strings.NewReader("*2000000000\r\n$3\r\nSET\r\n$99999999999\r\nx"))
		var e *Error
		if !errors.As(err, &e) || !e.CutOff {
			t.Error(err)
		}
	})
	if got > 4<<20 {
		t.Errorf("%d bytes allocated", got)
	}
}

// Any input parses to commands followed by EOF or an *Error, with offsets that are consistent with the
// input.
func FuzzReader(f *testing.F) {
	f.Add([]byte(command("SET a 1") + "#x\r\n" + command("MULTI") + command("DEL a") + command("EXEC")))
	f.Add([]byte("*1\r\n$4\r\nPI"))
	f.Add([]byte("*3\r\n$3\r\nSET\r\n\x00\x00"))
	f.Fuzz(func(t *testing.T, file []byte) {
		in := NewReader(iotest.OneByteReader(bytes.NewReader(file)), "f", 0)
		validLen := int64(0)
		for {
			c, err := in.Next()
			var bad *Error
			switch {
			case err == nil:
				if c.Args == nil {
					validLen = in.Offset()
					continue
				}
				again := resp.AppendCommand(nil, c.Args...)
				if int(in.Offset()-c.Offset) < len(again) {
					t.Fatalf("%q is longer than %q", again, file[c.Offset:in.Offset()])
				}
				if !in.InTransaction() {
					validLen = in.Offset()
				}
				continue
			case err == io.EOF:
				if in.Offset() != int64(len(file)) {
					t.Fatalf("the end at %d of %d", in.Offset(), len(file))
				}
			case errors.As(err, &bad):
				if bad.CutOff && bad.Offset > validLen || bad.Offset > int64(len(file)) {
					t.Fatalf("%v, valid up to %d", err, validLen)
				}
			default:
				t.Fatal(err)
			}
			return
		}
	})
}

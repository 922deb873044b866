package redistest

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Serve answers every command that comes to l with what answer makes of it, until l is closed.
func Serve(l net.Listener, answer func(args []string) string) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go serveConn(c, answer)
	}
}

func serveConn(c net.Conn, answer func(args []string) string) {
	defer c.Close()
	in := resp.NewReader(c, resp.DefaultReaderLimits())
	for {
		v, err := in.Read()
		if err != nil {
			return
		}
		args := make([]string, len(v.Array))
		for i, a := range v.Array {
			args[i] = a.Text()
		}
		if _, err := c.Write([]byte(answer(args))); err != nil {
			return
		}
	}
}

// InOneLine shows a reply: numbers, "strings", words such as OK, nil, [arrays] and {maps}. A
// double has a d behind it.
func InOneLine(v resp.Value) string {
	if v.IsNull() {
		return "nil"
	}
	switch v.Kind {
	case resp.KindBulk:
		return strconv.Quote(v.Text())
	case resp.KindArray, resp.KindSet, resp.KindMap:
		parts := make([]string, len(v.Array))
		for i := range parts {
			parts[i] = InOneLine(v.Array[i])
		}
		if v.Kind == resp.KindMap {
			return "{" + strings.Join(parts, " ") + "}"
		}
		return "[" + strings.Join(parts, " ") + "]"
	case resp.KindBool:
		return strconv.FormatBool(v.Text() == "1")
	case resp.KindDouble:
		return v.Text() + "d"
	}
	return v.Text()
}

// Ask runs a command, in which words may be quoted, and returns the reply in one line; do is that of a
// client.
func Ask(t testing.TB, do func(context.Context, ...any) (resp.Value, error), line string) string {
	t.Helper()
	words, err := conf.SplitArgs(line)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	args := make([]any, len(words))
	for i := range words {
		args[i] = words[i]
	}
	v, err := do(t.Context(), args...)
	var refused *resp.Error
	if errors.As(err, &refused) {
		return "-" + refused.Error()
	} else if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return InOneLine(v)
}

// patience is how long Eventually waits: only a test that fails does.
const patience = 20 * time.Second

// Eventually waits until something is so.
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain: %s", what)
		}
	}
}

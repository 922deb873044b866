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
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Serve runs a fake RESP server on l until l is closed. handler returns the raw reply to each command.
func Serve(l net.Listener, handler func(args []string) string) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go serveConn(c, handler)
	}
}

func serveConn(c net.Conn, handler func(args []string) string) {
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
		if _, err := c.Write([]byte(handler(args))); err != nil {
			return
		}
	}
}

// InOneLine formats a reply on one line: numbers, "strings", statuses such as OK, nil, [arrays] and
// {maps}. Doubles get the suffix d.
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

// Ask splits line into arguments, which may be quoted, and runs them with do, a client's Do method. It
// returns the reply formatted by [InOneLine].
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
	if replyErr, ok := errors.AsType[*resp.Error](err); ok {
		return "-" + replyErr.Error()
	} else if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return InOneLine(v)
}

// Eventually polls until ok returns true, and fails the test on timeout.
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(hang.Timeout); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for: %s", what)
		}
	}
}

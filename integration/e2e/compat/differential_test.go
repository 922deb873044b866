package compat

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// TestDifferentialScripts runs the scripts in testdata/differential against Vedette and redis-server,
// in RESP2 and RESP3, and compares the replies byte for byte.
//
// Each line is a command in redis-cli quoting, sent on connection 1. A prefix selects another
// connection or action:
//
//	2>      send on connection 2, which is opened on first use
//	2>>     the same, without waiting for a reply
//	2<      no command: read one reply, push message or "EOF"
//	2=      no command: read everything pending on connection 2
//	2x      no command: close connection 2
//
// A comparison mode may follow:
//
//	~       ignore the order of elements
//	?       compare only the reply type
//	!       do not compare
//	[name]  the replies must differ, as documented under this name in
//	        docs/reference/differences-from-7.0.md
//
// An empty line resets the state: it runs FLUSHALL and closes all connections but the first.
func TestDifferentialScripts(t *testing.T) {
	harness.Parallel(t)
	scripts, err := filepath.Glob("testdata/differential/*.txt")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	ours, theirs := startAsRedis7(t), harness.StartRedis(t)
	known := knownDifferences(t)
	for _, script := range scripts {
		for _, proto := range []string{"2", "3"} {
			t.Run(fmt.Sprintf("%s/resp%s", strings.TrimSuffix(filepath.Base(script), ".txt"), proto), func(t *testing.T) {
				r := scriptRun{newServerPair(t, ours, theirs, proto), known}
				r.run(script)
			})
		}
	}
}

// A subset of the differential scripts also matches Redis over TLS.
func TestDifferentialScriptsOverTLS(t *testing.T) {
	harness.Parallel(t)
	ca := testca.New(t)
	cert, key := ca.Issue("server", time.Hour)
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	tlsConfig := &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}
	start := func(start func(*testing.T, ...string) *harness.Process) *harness.Process {
		port := harness.FreePort(t)
		p := *start(t, "--tls-port", strconv.Itoa(port), "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca.File)
		p.Port, p.TLS = port, tlsConfig
		return &p
	}
	ours, theirs := start(startAsRedis7), start(harness.StartRedis)
	known := knownDifferences(t)
	for _, script := range []string{"acl", "connection", "pubsub", "string"} {
		t.Run(script, func(t *testing.T) {
			r := scriptRun{newServerPair(t, ours, theirs, "3"), known}
			r.run("testdata/differential/" + script + ".txt")
		})
	}
}

type scriptRun struct {
	*serverPair
	known map[string]bool
}

func (r scriptRun) run(script string) {
	f, err := os.Open(script)
	if err != nil {
		r.t.Fatal(err)
	}
	defer f.Close()
	r.reset()
	sc := bufio.NewScanner(f)
	sc.Buffer(nil, 1<<20)
	for n := 1; sc.Scan(); n++ {
		r.line(fmt.Sprintf("%s:%d", filepath.Base(script), n), strings.TrimSpace(sc.Text()))
	}
	if sc.Err() != nil {
		r.t.Fatal(sc.Err())
	}
}

func (r scriptRun) reset() {
	r.closeOthers()
	r.flushedAt = time.Now()
	r.do(r.conn("1"), "FLUSHALL")
}

var linePrefix = regexp.MustCompile(`^([0-9]+)(>>|>|<|=|x)\s*`)

// line runs one line of a script.
func (r scriptRun) line(where, line string) {
	r.t.Helper()
	if strings.HasPrefix(line, "#") {
		return
	}
	if line == "" {
		r.reset()
		return
	}
	name, verb, rest := "1", ">", line
	if m := linePrefix.FindStringSubmatch(line); m != nil {
		name, verb, rest = m[1], m[2], line[len(m[0]):]
	}
	p := r.conn(name)
	mode, args := r.parse(where, rest)
	switch verb {
	case "x":
		r.close(name, p)
		return
	case ">>":
		r.send(p, args)
		r.awaitServerRead(p)
		return
	case "=":
		a, b := r.drain(p)
		r.compare(where, line, mode, a, b)
		return
	case ">":
		r.send(p, args)
	}
	a, b := r.read(p)
	if len(args) > 0 && args[0] == "TTL" && ttlsWithinTolerance(a, b, time.Since(r.flushedAt)) {
		return
	}
	r.compare(where, line, mode, a, b)
}

// ttlsWithinTolerance reports whether two TTL replies differ by at most the key's age, rounded to
// seconds. That is normally zero, but one server can be delayed on a busy host.
func ttlsWithinTolerance(a, b harness.Reply, age time.Duration) bool {
	x, errA := strconv.ParseUint(a.Text, 10, 64)
	y, errB := strconv.ParseUint(b.Text, 10, 64)
	return a.Kind == b.Kind && errA == nil && errB == nil && max(x, y)-min(x, y) <= uint64(age.Round(time.Second).Seconds())
}

// parse splits a line, without its connection prefix, into comparison mode and arguments.
func (r scriptRun) parse(where, line string) (mode string, args []string) {
	r.t.Helper()
	if len(line) > 0 && strings.ContainsRune("~?!", rune(line[0])) {
		mode, line = line[:1], line[1:]
	} else if strings.HasPrefix(line, "[") {
		mode, line, _ = strings.Cut(line[1:], "]")
		if !r.known[mode] {
			r.t.Errorf("%s: docs/reference/differences-from-7.0.md does not have %q", where, mode)
		}
	}
	args, err := conf.SplitArgs(line)
	if err != nil {
		r.t.Fatalf("%s: %v", where, err)
	}
	return mode, args
}

func (r scriptRun) compare(where, line, mode string, a, b harness.Reply) {
	r.t.Helper()
	ok := false
	switch mode {
	case "":
		ok = a.Raw == b.Raw
	case "~":
		ok = a.Sorted() == b.Sorted()
	case "?":
		ok = a.Kind == b.Kind && a.Null == b.Null
	case "!":
		ok = true
	default:
		ok = a.Raw != b.Raw
	}
	if !ok {
		r.t.Errorf("%s: %s\n  vedette %.2000q\n  redis   %.2000q", where, line, a.Raw, b.Raw)
	}
	if strings.HasPrefix(a.Raw, "nothing: ") || strings.HasPrefix(b.Raw, "nothing: ") {
		r.t.Fatalf("%s: no reply; aborting the script", where)
	}
}

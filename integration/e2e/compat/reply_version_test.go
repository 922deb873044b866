package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// fillRecords gives the replies that describe records something to describe.
func fillRecords(t *testing.T, p *harness.Process) {
	c := harness.Dial(t, p)
	for line := range strings.SplitSeq("XADD s 1-1 f v;XGROUP CREATE s g 0;XREADGROUP GROUP g c STREAMS s >;"+
		"ACL SETUSER u sanitize-payload ~k &c +get (+set);CONFIG SET slowlog-log-slower-than 0", ";") {
		if r := c.Do(strings.Fields(line)...); r.Kind == '-' {
			t.Fatalf("%s: %s", line, r.Text)
		}
	}
	c.Do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)")
	c.Do("AUTH", "u", "wrong")
}

var (
	fieldValues = regexp.MustCompile(`=[^ ,\n]*`)
	numeric     = regexp.MustCompile(`^-?[0-9][-+0-9.:e]*$`)
)

// shapeOf returns a reply's types and names, without its numbers.
func shapeOf(r harness.Reply) string {
	shape := string(r.Kind) + " " + numeric.ReplaceAllString(fieldValues.ReplaceAllString(r.Text, "="), "") + " ["
	for _, e := range r.Elems {
		shape += shapeOf(e)
	}
	return shape + "]"
}

// Replies whose values vary have the fields of Redis 7.0, also in scripts and through a proxy.
func TestReplyShapes(t *testing.T) {
	harness.Parallel(t)
	ours, theirs := startAsRedis7(t), harness.StartRedis(t)
	proxy := startProxyFor(t, ours)
	fillRecords(t, ours)
	fillRecords(t, theirs)
	const scriptable = "XINFO STREAM s;XINFO STREAM s FULL;XINFO GROUPS s;XINFO CONSUMERS s g;XPENDING s g;XPENDING s g - + 1;XAUTOCLAIM s g c 0 0"
	for _, p := range []*harness.Process{ours, proxy.Process} {
		for _, proto := range []string{"2", "3"} {
			w := newServerPair(t, p, theirs, proto)
			lines := strings.Split(scriptable+";CLIENT INFO;CLIENT LIST ID {id1};CLIENT TRACKINGINFO;ACL LOG;ACL GETUSER u;MEMORY STATS;"+
				"INFO keyspace;COMMAND INFO get;FUNCTION LIST;FUNCTION STATS;DBSIZE;SLOWLOG GET 1;ROLE", ";")
			for line := range strings.SplitSeq(scriptable, ";") {
				lines = append(lines, "EVAL return(redis.call(unpack(ARGV))) 0 "+line)
			}
			for _, line := range lines {
				if a, b := w.do(w.conn("1"), strings.Fields(line)...); shapeOf(a) != shapeOf(b) || a.Kind == '-' {
					t.Errorf("RESP%s: %s\n  vedette %q\n  redis   %q", proto, line, a.Raw, b.Raw)
				}
			}
		}
	}
}

// With each reply-version, replies are well formed, and have a field exactly if the manual says so.
func TestReplyVersionsMatchTheManual(t *testing.T) {
	harness.Parallel(t)
	page, err := os.ReadFile(harness.RepoPath("docs/reference/reply-version.md"))
	harness.Must(t, err)
	rows := regexp.MustCompile(`(?m)^\| (\d\.\d|valkey) \| (.*) \| (.*) \|$`).FindAllStringSubmatch(string(page), -1)
	harness.Equal(t, len(rows), strings.Count(string(page), "\n| ")-2)
	server := harness.StartVedette(t, "--availability-zone", "z", "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(harness.FreePort(t)))
	c := harness.Dial(t, server)
	do := func(line string) harness.Reply { return c.Do(strings.Fields(line)...) }
	do("CLUSTER ADDSLOTSRANGE 0 16383")
	harness.Eventually(t, func() error { return harness.Dial(t, server).Try([]string{"SET", "k", "v"}, "+OK") })
	fillRecords(t, server)
	do("ACL SETUSER u db=0")
	do("CLIENT CAPA redirect")
	complete := strings.NewReplacer("STREAM", "STREAM s", "GROUPS", "GROUPS s", "CONSUMERS", "CONSUMERS s g", "GETUSER", "GETUSER u")
	versions := strings.Fields("5.0 6.0 6.2 7.0 7.2 7.4 valkey 8.0 8.2 8.4 8.6 8.8 latest")
	for _, proto := range []string{"2", "3"} {
		do("HELLO " + proto)
		for i, version := range versions {
			harness.Equal(t, do("CONFIG SET reply-version "+version).Text, "OK")
			for _, row := range rows {
				want := version == "latest" || version == row[1] || row[1] != "valkey" && i > slices.Index(versions, row[1])
				for _, field := range regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(row[3], -1) {
					for command := range strings.SplitSeq(row[2], ", ") {
						if r := do(complete.Replace(command)); regexp.MustCompile(`[\n ,]`+field[1]+`[\r=]`).MatchString(r.Raw) != want {
							t.Errorf("%s, %s: want %s: %v, got %q", version, command, field[1], want, r.Raw)
						}
					}
				}
			}
			harness.Equal(t, strings.Count(do("CLIENT LIST CAPA r").Text, "\n"), 1) // filters see omitted fields
			lengths := fmt.Sprint(len(do("COMMAND INFO get").Elems[0].Elems), len(do("CLUSTER SLOTS").Elems[0].Elems[2].Elems), len(do("XAUTOCLAIM s g c 0 0").Elems))
			harness.Equal(t, lengths, []string{"6 3 2", "7 3 2", "7 3 2", "10 4 3"}[min(i, 3)])
		}
	}
}

// The typed commands of older go-redis releases fail by default, and work with the reply-version of their time.
func TestLongOlderGoRedis(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	program := filepath.Join(t.TempDir(), "oldclients")
	if out, err := exec.Command("go", "-C", "testdata/oldclients", "build", "-buildvcs=false", "-o", program, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	server := harness.StartVedette(t)
	proxy := startProxyFor(t, server)
	fillRecords(t, server)
	for _, c := range []struct{ client, version, failure string }{
		{"v9", "latest", `unexpected key "idmp-duration"`}, {"v9", "7.0", ""}, {"v9", "7.2", ""}, {"v9", "7.4", ""},
		{"v8", "7.0", "XINFO"}, {"v8", "6.2", ""}, {"v8", "6.0", ""}, {"v8", "5.0", ""},
	} {
		harness.Equal(t, harness.Dial(t, server).Do("CONFIG", "SET", "reply-version", c.version).Text, "OK")
		for _, addr := range []string{server.Addr(), proxy.Process.Addr()} {
			out, err := harness.Output(t, exec.Command(program, c.client, addr), harness.WaitTimeout)
			if (err == nil) != (c.failure == "") || !strings.Contains(string(out), c.failure) {
				t.Errorf("%+v: %v\n%s", c, err, out)
			}
		}
	}
}

func TestReplyVersionPage(t *testing.T) {
	harness.Parallel(t)
	set := harness.StartSet(t, harness.Plain)
	for line := range strings.Lines(harness.CodeOf(t, "reference/reply-version.md", "", "sh")[0]) {
		command, _, _ := strings.Cut(line, "#")
		args := strings.Fields(command)[1:]
		set.MustTool(nil, args...)
		for _, p := range set.Servers {
			harness.Equal(t, harness.Dial(t, p).Do("CONFIG", "GET", "reply-version").Elems[1].Text, args[len(args)-1])
		}
	}
}

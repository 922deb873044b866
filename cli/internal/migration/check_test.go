package migration

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/vedettetest"
)

func endpoint(addr string) Endpoint { return Endpoint{Addr: addr, Timeout: hang.Timeout} }

func dial(t *testing.T, addr string) *server {
	t.Helper()
	s, err := connect(t.Context(), endpoint(addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.conn.Close() })
	return s
}

// run sends commands, separated by "; ", and returns the last reply.
func run(t *testing.T, addr, script string) resp.Value {
	t.Helper()
	s := dial(t, addr)
	var last resp.Value
	for line := range strings.SplitSeq(script, "; ") {
		var args []any
		for arg := range strings.SplitSeq(line, " ") {
			args = append(args, strings.ReplaceAll(arg, "·", " "))
		}
		var err error
		if last, err = s.do(t.Context(), args...); err != nil {
			t.Fatal(err)
		}
	}
	return last
}

// wantFindings runs Check and expects one finding for each prefix in want. Any other finding must be a
// note.
func wantFindings(t *testing.T, e Endpoint, to string, want ...string) {
	t.Helper()
	target, err := ParseTarget(to)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Check(t.Context(), e, CheckOptions{Target: target, Progress: func(_, _ int64) {}})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range r.Findings {
		line := strings.Join([]string{f.Level, f.Area, f.Subject, f.Detail}, " ")
		if i := slices.IndexFunc(want, func(w string) bool { return strings.HasPrefix(line, w) }); i >= 0 {
			want = slices.Delete(slices.Clone(want), i, i+1)
		} else if f.Level != Note {
			t.Errorf("to %s: unexpected: %s", to, line)
		}
	}
	if len(want) > 0 {
		t.Errorf("to %s: missing: %q", to, want)
	}
}

// Expired idempotency IDs are invisible in XINFO, but block migration to Valkey until they are freed.
func TestCheckFindsExpiredIdempotencyIDs(t *testing.T) {
	addr := vedettetest.Start(t).Addr()
	run(t, addr, "XADD e 1-1 f v; XIDMPRECORD e p 1 1-1; CONFIG RESETSTAT")
	wantFindings(t, endpoint(addr), "valkey-9.1", `blocker keys the key "e"`)
	run(t, addr, "XCFGSET e IDMP-MAXSIZE 1; XCFGSET e IDMP-MAXSIZE 100 IDMP-DURATION 100; CONFIG RESETSTAT")
	wantFindings(t, endpoint(addr), "valkey-9.1")
}

// Neither the commands of a proxy nor its receipts block a migration.
func TestCheckIgnoresProxySessions(t *testing.T) {
	set := vedettetest.StartSet(t, vedettetest.SetOptions{Replicas: 1, Sentinels: 1})
	run(t, set.ProxyAddr(), "INCR k")
	wantFindings(t, endpoint(set.Master().Addr()), "redis-7.0")
}

func TestCheckMigrationFromVedette(t *testing.T) {
	addr := vedettetest.Start(t).Addr()
	run(t, addr, "SET s v; XADD plain * f v")
	// Run twice: the commands that Check itself sends must not become findings of the next run.
	for range 2 {
		wantFindings(t, endpoint(addr), "redis-7.0")
	}
	run(t, addr, "SELECT 3; HSETEX h EX 1000 FIELDS 1 f v; ARSET a 0 v; JSON.SET j $ 1; XADD i IDMP p 1 * f v; "+
		"XADD n 1-1 f v; XGROUP CREATE n g 0; XREADGROUP GROUP g c STREAMS n >; XNACK n g FAIL IDS 1 1-1; "+
		"ACL SETUSER u db=1; CONFIG SET maxmemory-policy allkeys-lrm; CONFIG RESETSTAT; DELIFEQ s x")
	before := run(t, addr, "INFO persistence").Text()
	wantFindings(t, endpoint(addr), "redis-8.8", "blocker users u", "blocker commands delifeq")
	newer := []string{"blocker keys array", "blocker keys ReJSON", `blocker keys the key "i"`, `blocker keys the key "n"`, "blocker directives maxmemory-policy"}
	wantFindings(t, endpoint(addr), "valkey-9.1", newer...)
	wantFindings(t, endpoint(addr), "redis-7.0", append(newer, "blocker users u", "blocker commands delifeq", "blocker keys 1 in database 3")...)
	if after := run(t, addr, "INFO persistence").Text(); after != before {
		t.Errorf("the checks changed the server:\n%s\n%s", before, after)
	}
}

func TestCheckRedis(t *testing.T) {
	addr := redistest.Start(t)
	run(t, addr, "SET k v; CONFIG SET dynamic-hz no; ACL SETUSER u on >p ~* +info +scan +type")
	wantFindings(t, endpoint(addr), "vedette", "warning directives dynamic-hz")
	limited := endpoint(addr)
	limited.Client.Username, limited.Client.Password = "u", "p"
	wantFindings(t, limited, "vedette", "unchecked modules", "unchecked directives", "unchecked users", "unchecked functions")
}

func recording(t *testing.T, product, file string) []string {
	text, err := os.ReadFile(filepath.Join(redistest.NeedRecordings(t), product, file))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

func recordedCommands(t *testing.T, product string) (names []string) {
	for _, line := range recording(t, product, "commands.jsonl") {
		var command struct{ Name string }
		if err := json.Unmarshal([]byte(line), &command); err != nil {
			t.Fatal(err)
		}
		names = append(names, command.Name)
	}
	return names
}

// A fake server with the recorded defaults of Redis or Valkey produces only the findings that the test
// injects.
func TestCheckRecordedServers(t *testing.T) {
	for product, version := range map[string]string{"redis-8.8": "redis_version:8.8.0", "valkey-9.1": "redis_version:7.2.4\r\nvalkey_version:9.1.0"} {
		array := func(args ...string) string { return string(resp.AppendCommandString(nil, args...)) }
		bulk := func(s string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(s), s) }
		var directives []string
		for _, line := range recording(t, product, "config.tsv") {
			name, value, _ := strings.Cut(line, "\t")
			directives = append(directives, name, value)
		}
		// INFO keeps the case in which a module registered its commands.
		stats := "cmdstat_get:calls=1\r\ncmdstat_GRAPH.QUERY:calls=2\r\n"
		for name := range strings.FieldsSeq("VADD FT.SEARCH FT._LIST _FT._CREATEIFNX JSON.SET bf.add") {
			stats += "cmdstat_" + name + ":calls=3\r\n"
		}
		for _, name := range recordedCommands(t, product) {
			if name != "clusterscan" {
				stats += "cmdstat_" + strings.ToUpper(name) + ":calls=1\r\n"
			}
		}
		replies := map[string]string{
			"INFO":                   bulk(version + "\r\ndb0:keys=2\r\n"),
			"INFO commandstats":      bulk(stats),
			"MODULE LIST":            "*2\r\n" + array("name", "graph") + array("name", "vectorset"),
			"CONFIG GET *":           array(append(directives, "cluster-databases", "4", "log-format", "json")...),
			"ACL LIST":               array(append(recording(t, product, "saved.acl"), "user r on role:admin")...),
			"FUNCTION LIST WITHCODE": "*0\r\n",
			"SCAN 0 COUNT 100":       "*2\r\n" + bulk("0") + array("s", "g"),
			"TYPE s":                 "+string\r\n", "TYPE g": "+graphdata\r\n",
		}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go redistest.Serve(l, func(args []string) string {
			if reply, ok := replies[strings.Join(args, " ")]; ok {
				return reply
			}
			t.Errorf("unexpected command %q", args)
			return "-ERR unknown command\r\n"
		})
		wantFindings(t, endpoint(l.Addr().String()), "vedette", "blocker commands graph.query", "blocker modules graph",
			"blocker directives cluster-databases", "warning directives log-format", "blocker users r", "blocker keys graphdata")
	}
}

// commandSince and directiveSince match real servers. Module features are skipped, because these
// servers were run without modules.
func TestTargetsAgreeWithServers(t *testing.T) {
	for _, product := range []string{"redis-7.0", "redis-8.8", "valkey-9.1"} {
		t.Run(product, func(t *testing.T) {
			var commands, directives []string
			if product == "redis-7.0" {
				addr := redistest.Start(t)
				commands, directives = texts(run(t, addr, "COMMAND LIST")), texts(run(t, addr, "CONFIG GET *"))
			} else {
				commands, directives = recordedCommands(t, product), strings.Fields(strings.Join(recording(t, product, "config.tsv"), " "))
			}
			target, _ := ParseTarget(product)
			// These directives are absent from the recorded configurations, or deprecated on the target
			// server.
			unlisted := []string{"dir", "port", "bind", "dynamic-hz", "io-threads-do-reads"}
			modules := since{"8.0", ""}
			for _, d := range frontend.RoleServer.Docs() {
				if s := commandSince(d); !strings.Contains(d.Name, ".") && target.has(s) != slices.Contains(commands, commandName(d)) {
					t.Errorf("%s: %s", d.Name, s)
				}
			}
			for _, d := range config.Directives() {
				s := directiveSince(d.Name, "")
				if !d.Hidden && s != modules && !slices.Contains(unlisted, d.Name) && target.has(s) != slices.Contains(directives, d.Name) {
					t.Errorf("%s: %s", d.Name, s)
				}
			}
		})
	}
}

func TestDocumentationHasTheTable(t *testing.T) {
	page, err := os.ReadFile("../../../docs/how-to/migrate.md")
	if err != nil || !strings.Contains(string(page), Table()) {
		t.Errorf("docs/how-to/migrate.md (%v) must contain:\n%s", err, Table())
	}
}

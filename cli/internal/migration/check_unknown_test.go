package migration

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/vedettetest"
)

func infoReply(lines string) string {
	text := strings.ReplaceAll(lines, ";", "\r\n") + "\r\n"
	return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
}

func listReply(words ...string) string { return string(resp.AppendCommandString(nil, words...)) }

// stubServer serves a compatible Redis with one key, except for the changed replies.
func stubServer(t *testing.T, changed map[string]string) Endpoint {
	replies := map[string]string{
		"INFO":              infoReply("redis_version:8.0.1;redis_mode:standalone;# Keyspace;db0:keys=1"),
		"INFO commandstats": infoReply("cmdstat_info:calls=1"),
		"MODULE LIST":       listReply(), "FUNCTION LIST WITHCODE": listReply(),
		"CONFIG GET *": listReply("timeout", "0"), "ACL LIST": listReply("user default on"),
		"SCAN 0 COUNT 100": "*2\r\n$1\r\n0\r\n" + listReply("k"), "TYPE k": "+hash\r\n",
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go redistest.Serve(l, func(args []string) string {
		line := strings.Join(args, " ")
		return cmp.Or(changed[line], replies[line], "+OK\r\n")
	})
	return endpoint(l.Addr().String())
}

func TestMissingInformationIsUnchecked(t *testing.T) {
	wantFindings(t, stubServer(t, nil), "vedette")
	for command, area := range map[string]string{"INFO commandstats": "commands", "MODULE LIST": "modules", "CONFIG GET *": "directives",
		"ACL LIST": "users", "FUNCTION LIST WITHCODE": "functions", "TYPE k": "keys"} {
		for _, reply := range []string{"-ERR unknown command\r\n", "-NOPERM no\r\n", "$0\r\n\r\n", "$-1\r\n", "*-1\r\n"} {
			wantFindings(t, stubServer(t, map[string]string{command: reply}), "vedette", "unchecked "+area)
		}
	}
	wantFindings(t, stubServer(t, map[string]string{"CONFIG GET *": listReply(), "ACL LIST": listReply(), "INFO commandstats": infoReply("cmdstat_x:usec=1")}),
		"vedette", "unchecked directives", "unchecked users", "unchecked commands x")
	wantFindings(t, stubServer(t, map[string]string{"INFO": infoReply("# Keyspace"), "FUNCTION LIST WITHCODE": "*1\r\n" + listReply("engine", "js")}),
		"vedette", "unchecked keys  INFO has no version", "blocker functions")
	wantFindings(t, stubServer(t, nil), "redis-7.0", "unchecked keys  this server is not", "unchecked keys database 0 INFO does not say")
}

func TestNewerReleasesAreTreatedAsTheNewestKnown(t *testing.T) {
	wantFindings(t, stubServer(t, map[string]string{"INFO": infoReply("redis_version:8.10.0;# Keyspace")}), "vedette", "warning keys  redis-8.10.0 is treated as redis-8.8")
	addr := vedettetest.Start(t).Addr()
	run(t, addr, "ARSET a 0 v; CONFIG RESETSTAT")
	wantFindings(t, endpoint(addr), "redis-8.10", "warning keys  redis-8.10 is treated as redis-8.8")
	wantFindings(t, endpoint(addr), "valkey-10", "warning keys  valkey-10 is treated as valkey-9.1", "blocker keys array")
	for _, name := range []string{"redis-6.2", "redis-9.x", "redis-", "vedette-9", "other-9.0"} {
		if _, err := ParseTarget(name); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestClusterDatabasesBlockOnlyACluster(t *testing.T) {
	e := stubServer(t, map[string]string{"CONFIG GET *": listReply("cluster-databases", "4"),
		"INFO": infoReply("redis_version:7.2.4;valkey_version:9.0.0;server_mode:cluster;# Keyspace;db3:keys=1")})
	for merge, blockers := range map[bool]int{false: 2, true: 0} {
		r, err := Check(t.Context(), e, CheckOptions{Target: Target{product: vedette}, Merge: merge, Progress: func(_, _ int64) {}})
		if err != nil || r.Count(Blocker) != blockers || !strings.Contains(fmt.Sprint(r), "reply-version valkey") {
			t.Errorf("merge %v: %v, %v", merge, r, err)
		}
	}
}

func TestReplyVersionHidesNoBlocker(t *testing.T) {
	addr := vedettetest.Start(t).Addr()
	run(t, addr, "CONFIG SET reply-version 7.0; XADD plain * f v; HSETEX h EX 1000 FIELDS 1 f v; XADD i IDMP p 1 * f v; XADD n 1-1 f v; "+
		"XGROUP CREATE n g 0; XREADGROUP GROUP g c STREAMS n >; XNACK n g FAIL IDS 1 1-1; CONFIG RESETSTAT")
	wantFindings(t, endpoint(addr), "redis-7.0", "blocker directives reply-version", `blocker keys the key "i"`, `blocker keys the key "n"`, "blocker keys 1 in database 0")
}

func TestReplyVersionOfReleases(t *testing.T) {
	for release, want := range map[Target]string{{redis, "4.0.1"}: "5.0", {redis, "7.1.0"}: "7.0", {redis, "8.10.0"}: "8.8", {valkey, "7.2.5"}: "7.2", {valkey, "8.0.0"}: "valkey"} {
		if got := release.ReplyVersion().String(); got != want {
			t.Errorf("%s: %s, want %s", release, got, want)
		}
	}
}

// An included command that a server lacks counts as hidden by its operator.
func TestRecordedServersHaveTheIncludedCommands(t *testing.T) {
	for _, release := range []Target{{redis, "8.8"}, {valkey, "9.1"}} {
		recorded := recordedCommands(t, release.String())
		for _, d := range frontend.RoleServer.Docs() {
			if release.Includes(d) && !slices.Contains(recorded, commandName(d)) {
				t.Errorf("%s lacks %s", release, d.Name)
			}
		}
	}
}

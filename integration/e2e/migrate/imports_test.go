package migrate_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

func TestLongImportKeepsRestrictions(t *testing.T) {
	set, source := startSampledSides(t, `rename-command FLUSHDB ""`, "user mover on >secret ~* &* +@all")
	want(t, source, "ACL SETUSER default reset on >reader ~cache:* +@read", "OK")
	set.Env = []string{"VEDETTE_SOURCE_USER=mover", "VEDETTE_SOURCE_PASSWORD=secret"}
	run := []string{"migrate", "run", source.Addr(), "--import-users", "--until", "cutover"}
	blocked := set.StartTool(run...)
	awaitExit(t, blocked, 1, "would allow more on the target")
	want(t, masterOf(set), "AUTH default reader", "WRONGPASS")
	_, remedy, _ := strings.Cut(blocked.Out.String(), "passwords: vedette ")
	remedy, _, _ = strings.Cut(remedy, "\n")
	set.MustTool(nil, strings.Fields(strings.ReplaceAll(remedy, "'", ""))...)
	set.MustTool(nil, run...)
	c := harness.Dial(t, masterOf(set))
	for _, step := range [][2]string{{"AUTH default reader", "+OK"}, {"EXISTS cache:a", ":0"}, {"GET a", "-NOPERM"}, {"FLUSHALL", "-NOPERM"},
		{"AUTH mover secret", "+OK"}, {"INCR a", ":2"}, {"FLUSHDB", "-NOPERM"}} {
		harness.Equal(t, strings.Fields(c.Do(strings.Fields(step[0])...).Raw)[0], step[1])
	}
	for _, p := range set.Servers {
		harness.Equal(t, harness.Dial(t, p).Do("CONFIG", "GET", "reply-version").Elems[1].Text, "7.0")
	}
}

func TestLongDeletedUserLosesOpenConnections(t *testing.T) {
	set, source := startSides(t, "user reports on >secret ~* +@all")
	set.MustTool(nil, "migrate", "run", source.Addr(), "--import-users", "--until", "verified")
	c := harness.Dial(t, masterOf(set))
	harness.Equal(t, c.Do("AUTH", "reports", "secret").Text, "OK")
	want(t, source, "ACL DELUSER reports", "1")
	set.MustTool(nil, "migrate", "cutover")
	harness.Equal(t, strings.Fields(c.Do("GET", "a").Raw)[0], "-NOPERM")
}

// addKeys writes the given number of megabytes, as keys of 20 kB.
func addKeys(t *testing.T, p *harness.Process, prefix string, megabytes int) {
	c, value := harness.Dial(t, p), strings.Repeat("x", 20000)
	for i := range megabytes * 50 {
		harness.Equal(t, c.Do("SET", prefix+strconv.Itoa(i), value).Text, "OK")
	}
}

func TestLongMigrateFullCache(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]int{"full": 40, "filling": 1} {
		t.Run(name, func(t *testing.T) {
			set, source := startSides(t, "maxmemory 30mb", "maxmemory-policy allkeys-lru")
			addKeys(t, source, "before", before)
			set.StartTool("migrate", "run", source.Addr(), "--import-settings")
			awaitReady(set)
			for i := range 40 { // in steps, because a lagging stream would make Redis evict more
				addKeys(t, source, strconv.Itoa(i)+":", 1)
				want(t, masterOf(set), "EXISTS "+strconv.Itoa(i)+":49", harness.Dial(t, source).Do("EXISTS", strconv.Itoa(i)+":49").Text)
			}
			out := set.MustTool([]string{"The target takes writes"}, "migrate", "cutover")
			harness.Equal(t, strings.Contains(out, "is a full cache"), name == "filling")
			addKeys(t, masterOf(set), "after", 10)
			set.MustTool([]string{"The source takes writes again"}, "migrate", "rollback")
			want(t, source, "SET a 2", "OK")
		})
	}
}

func TestLongMigrateIntoSmallTarget(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		t.Run(policy, func(t *testing.T) {
			set, source := startSides(t, "repl-backlog-size 64mb")
			set.MustTool(nil, "config", "set", "maxmemory", "20mb", "maxmemory-policy", policy)
			set.MustTool(nil, "migrate", "run", source.Addr(), "--until", "verified")
			addKeys(t, source, "k", 32)
			awaitExit(t, set.StartTool("migrate", "cutover"), 2, "maxmemory")
			want(t, source, "INCR a", "2")
			awaitExit(t, set.StartTool("migrate", "run", source.Addr()), 2, "the target cannot hold the source's data")
			set.MustTool(nil, "config", "set", "maxmemory", "0")
			set.MustTool([]string{"The target takes writes"}, "migrate", "cutover")
			want(t, masterOf(set), "DBSIZE", "1601")
		})
	}
}

func TestLongReplacedDataSurvivesNewCopies(t *testing.T) {
	set, source := startSides(t, "enable-debug-command yes")
	target := masterOf(set)
	want(t, target, "SET own precious", "OK")
	set.MustTool(nil, "config", "set", "rescue-files", "1")
	set.StartTool("migrate", "run", source.Addr(), "--replace")
	for i := range 3 {
		awaitReady(set)
		want(t, source, "DEBUG POPULATE 1 copy"+strconv.Itoa(i), "OK") // only a new copy has this key
		want(t, source, "DEBUG CHANGE-REPL-ID", "OK")
		want(t, target, "EXISTS copy"+strconv.Itoa(i)+":0", "1")
	}
	awaitReady(set)
	files, _ := filepath.Glob(filepath.Join(harness.Dial(t, target).Do("CONFIG", "GET", "dir").Elems[1].Text, "dump.rdb.alone-*"))
	var saved []byte
	for _, file := range files {
		data, err := os.ReadFile(file)
		harness.Must(t, err)
		saved = append(saved, data...)
	}
	if len(files) != 2 || !strings.Contains(string(saved), "precious") {
		t.Errorf("want the target's data and the last copy, got %q", files)
	}
}

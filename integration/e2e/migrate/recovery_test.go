package migrate_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/cutover"
)

// A target that rejects a login is not down.
func TestLongForcedRollbackWithWrongOptions(t *testing.T) {
	s := nightlyScene(t, "server")
	s.target.MustTool(nil, append(s.run, "--until", "cutover")...)
	file := filepath.Join(t.TempDir(), "wrong")
	harness.Must(t, os.WriteFile(file, []byte(`{"state":{"id":"other","fence":{"master":"`+s.servers[0].Addr()+
		`","servers":{"`+s.servers[0].Addr()+`":["0","7"]}}}}`), 0o600))
	for _, c := range [][2]string{{"--password-file", "would stay writable"}, {"--data-password-file", "would stay writable"}, {"--record", "another migration"}} {
		s.target.RefusedTool(c[1], "migrate", "rollback", "--force", c[0], file)
		harness.Equal(t, writable(s.servers) == nil, true)
	}
}

// The target's record must not send applications back to it.
func TestLongForcedRollbackOutranksRecord(t *testing.T) {
	s := nightlyScene(t, "server")
	s.target.MustTool(nil, append(s.run, "--until", "cutover")...)
	target := slices.Concat(s.target.Servers, s.target.Sentinels)
	killAll(target)
	awaitExit(t, s.target.StartTool("migrate", "rollback", "--force"), 3, "both sides may be writable")
	for _, p := range target {
		p.Start()
	}
	harness.Eventually(t, func() error {
		out, _ := s.target.RunTool("migrate", "abort") // it is always refused
		return expect(strings.Contains(out, "cannot abort") && writable(s.target.Servers) != nil, out)
	})
	s.target.RefusedTool("has been forced", "migrate", "cutover")
	s.target.MustTool([]string{"The rollback was forced"}, "migrate", "status")
	awaitExit(t, s.target.StartTool("migrate", "rollback"), 3, "The source takes writes again")
	want(t, masterOf(s.target), "DEL nothing", "READONLY A migration")
}

func TestLongSourceFollowsWithoutItsSentinels(t *testing.T) {
	s := nightlyScene(t, "sentinel")
	s.target.Env = append(s.target.Env, "XDG_STATE_HOME="+os.DevNull)
	out := s.target.MustTool(nil, append(s.run, "--until", "cutover", "--quiet")...)
	if !strings.Contains(out, `"target_sentinels"`) {
		t.Errorf("the record was neither saved nor printed:\n%s", out)
	}
	s.sentinel.Kill()
	want(t, masterOf(s.target), "SET n 1", "OK")
	s.target.StartTool(s.run...)
	want(t, s.servers[0], "GET n", "1")
}

// The commands of older versions drop the record's count of requests.
func TestLongAbandonedRequestIsRefusedOnce(t *testing.T) {
	s := nightlyScene(t, "sentinel")
	s.target.StartTool(s.run...)
	awaitReady(s.target)
	s.servers[1].Kill()
	s.target.RefusedTool("no cutover", "migrate", "cutover", "--deadline", "2s")
	c := harness.Dial(t, s.target.Sentinels[0])
	name := harness.Pairs(c.Do("SENTINEL", "MASTERS").Elems[0])["name"]
	harness.Eventually(t, func() error {
		text := c.Do("SENTINEL", "MIGRATION", name, "GET").Text
		r, err := cutover.Parse([]byte(text))
		harness.Must(t, err)
		reply := c.Do("SENTINEL", "MIGRATION", name, "SET", r.Version, strings.NewReplacer(`"requests"`, `"dropped"`, r.Version, "older").Replace(text))
		return expect(reply.Text == "OK", reply.Text)
	})
	s.target.MustTool(nil, "migrate", "cutover", "--ignore", s.servers[1].Addr())
}

// Files with the suffix -replaced are never rotated, so failed copies must not add any.
func TestLongStreamBreaksDuringLoad(t *testing.T) {
	set, source := startSides(t)
	target := masterOf(set)
	want(t, target, "SET own 1", "OK")
	want(t, target, "CONFIG SET key-load-delay 10000", "OK")
	harness.Dial(t, source).Do("EVAL", "for i = 1, 300 do redis.call('SET', i, i) end", "0")
	run := set.StartTool("migrate", "run", source.Addr(), "--replace", "--until", "verified")
	replaced := func() int {
		files, _ := filepath.Glob(filepath.Join(target.Dir, "dump.rdb.*-replaced*"))
		return len(files)
	}
	harness.Eventually(t, func() error { return expect(replaced() > 0, "the load has not begun") })
	harness.Dial(t, source).Do("CLIENT", "KILL", "TYPE", "replica")
	awaitExit(t, run, 0, "301 keys compared: 0 different")
	harness.Equal(t, replaced(), 1)
}

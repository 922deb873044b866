package migrate_test

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/transcript"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// One connection through a proxy counts without an error, a gap or a repetition across a cutover and a rollback.
// Another stays blocked in a pop during the rollback. The commands are those of docs/how-to/migrate.md.
func TestLongMigrateBehindProxy(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	source := harness.StartSet(t, harness.Plain, harness.NoSyncDelay, harness.Servers(redis, redis, redis), harness.Sentinels(redis, 3), harness.BareSentinels)
	target := harness.StartSet(t)
	harness.Equal(t, harness.Dial(t, source.Servers[0]).Do("ACL", "SETUSER", "shop", "on", ">sesame", "~*", "+@all").Text, "OK")
	for _, p := range source.Servers {
		harness.MustOK(t, p.Addr(), "ACL", "SETUSER", "mover", "on", ">secret", "~*", "&*", "+@all")
	}
	target.Env = []string{"VEDETTE_SOURCE_USER=mover"}
	password := filepath.Join(t.TempDir(), "password")
	harness.Must(t, os.WriteFile(password, []byte("secret\n"), 0o600))
	local := []string{"10.0.9.1:26379", source.Sentinels[0].Addr(), "redis.password", password, "target.profile", target.ProxyProfile()}
	steps := harness.Commands(t, harness.CodeOf(t, "how-to/migrate.md", "Moving into a new deployment", "sh")[0], local...)
	proxy := harness.Commands(t, harness.CodeOf(t, "how-to/migrate.md", "Moving into a new deployment", "sh")[1], local...)[0]
	run, status, cutover, finish := steps[0], steps[1], steps[2], steps[3]

	source.WriteKeys(source.Servers[0], "order")
	names := slices.Concat(source.PageNames("10.0.9"), target.PageNames("10.0.0"), []string{password, "redis.password"})
	names = append(names, "127.0.0.1:", "10.0.0.254:") // what remains is the address of migrate run
	shown := func(command []string, out string) string {
		return transcript.Of("vedette "+strings.Join(command, " "), out)
	}

	front := source.AddProxy(proxy[1:]...).Process
	c, worker := harness.Dial(t, front), harness.Dial(t, front)
	harness.Equal(t, worker.Do("AUTH", "shop", "sesame").Text, "OK")
	harness.Equal(t, c.Do("AUTH", "shop", "sesame").Text, "OK")
	driver := target.StartTool(run...)
	awaitReady(target)
	transcript.Record(t, "migrate-run", shown(run, driver.Out.String()), names...)
	transcript.Record(t, "migrate-status", shown(status, target.MustTool([]string{"following"}, status...)), names...)
	var switches []string // the transcripts of the cutover and the rollback
	n := 0
	for _, step := range []struct {
		command []string
		side    *harness.Set
	}{{cutover, target}, {[]string{"migrate", "rollback"}, source}} {
		if step.side == source { // a cutover may disconnect it, because Redis cannot prove its outcome
			worker.Send("BLPOP", "jobs", "0")
		}
		tool := target.StartTool(step.command...)
		for exited := false; !exited; {
			_, exited = tool.Status()
			n++
			harness.Equal(t, c.Do("INCR", "n").Raw, ":"+strconv.Itoa(n)+"\r\n")
		}
		awaitExit(t, tool, 0, "takes writes")
		t.Log(tool.Out.String())
		switches = append(switches, shown(step.command, tool.Out.String()))
		want(t, masterOf(step.side), "GET n", strconv.Itoa(n))
	}
	c.Do("RPUSH", "jobs", "job")
	job, err := worker.Read()
	harness.Must(t, err)
	harness.Equal(t, job.Raw, "*2\r\n$4\r\njobs\r\n$3\r\njob\r\n")
	finished := shown(finish, target.MustTool([]string{"No migration"}, finish...))
	transcript.Record(t, "migrate-cutover", switches[0], names...)
	transcript.Record(t, "migrate-rollback", switches[1]+finished, names...)
}

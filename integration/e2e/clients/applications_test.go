package clients

import (
	"context"
	"errors"
	"os/exec"
	"strconv"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Applications built on unmodified libraries that use Lua scripts work correctly. Each program in
// testdata/applications exits with an error message if one of its checks fails.
func TestLongApplicationsWithScripts(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	const python = "/usr/bin/python3"
	for _, app := range []struct {
		name  string
		probe []string // command that succeeds if the library is installed
		run   []string
	}{
		{"redis-py lock", []string{python, "-c", "import redis"}, []string{python, "lock.py"}},
		{"Celery", []string{python, "-c", "import celery, redis"}, []string{python, "celery_app.py"}},
		{"RQ", []string{python, "-c", "import rq"}, []string{python, "rq_jobs.py"}},
		{"Flask-Limiter", []string{python, "-c", "import flask_limiter, redis"}, []string{python, "limiter.py"}},
		{"Sidekiq", []string{"ruby", "-e", "require 'sidekiq'"}, []string{"ruby", "sidekiq.rb"}},
		{"phpredis sessions", []string{"php", "-r", "new Redis();"}, []string{"php", "session.php"}},
		{"Predis", []string{"php", "-r", "require 'Predis/autoload.php';"}, []string{"php", "predis.php"}},
	} {
		t.Run(app.name, func(t *testing.T) {
			harness.Parallel(t)
			if exec.Command(app.probe[0], app.probe[1:]...).Run() != nil {
				skip.Missing(t, app.name)
			}
			p := harness.StartVedette(t)
			cmd := exec.Command(app.run[0], append(app.run[1:], strconv.Itoa(p.Port))...)
			cmd.Dir = "testdata/applications"
			cmd.Env = append(cmd.Environ(), "PYTHONDONTWRITEBYTECODE=1")
			if out, err := harness.Output(t, cmd, harness.WaitTimeout); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

const releaseScript = `if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("DEL", KEYS[1]) end return 0`

// go-redis and rueidis call scripts with EVALSHA and send the script body after NOSCRIPT.
func TestScriptsOfGoClients(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t)
	ctx, cancel := context.WithTimeout(t.Context(), harness.WaitTimeout)
	defer cancel()

	c := goredis.NewClient(&goredis.Options{Addr: p.Addr()})
	defer c.Close()
	release := goredis.NewScript(releaseScript)
	for range 2 {
		harness.Must(t, c.Set(ctx, "lock", "mine", time.Minute).Err())
		n, err := release.Run(ctx, c, []string{"lock"}, "mine").Int()
		harness.Must(t, err)
		harness.Equal(t, n, 1)
	}
	harness.Must(t, c.FunctionLoad(ctx, workload.LuaLibrary).Err())
	harness.Must(t, c.FCall(ctx, "put", []string{"k"}, "v").Err())
	harness.Equal(t, c.FCallRo(ctx, "look", []string{"k"}).Val(), "v")
	harness.Must(t, c.ScriptFlush(ctx).Err())
	if err := release.EvalSha(ctx, c, []string{"lock"}, "mine").Err(); !goredis.HasErrorPrefix(err, "NOSCRIPT") {
		t.Errorf("EVALSHA after SCRIPT FLUSH: %v", err)
	}

	r, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{p.Addr()}})
	harness.Must(t, err)
	defer r.Close()
	script := rueidis.NewLuaScript("return {1, ARGV[1], redis.call('HGETALL', KEYS[1])}")
	reply, err := script.Exec(ctx, r, []string{"nokey"}, []string{"x"}).ToArray()
	harness.Must(t, err)
	harness.Equal(t, len(reply), 3)
	_, err = rueidis.NewLuaScript("return nil").Exec(ctx, r, nil, nil).ToString()
	if !errors.Is(err, rueidis.Nil) {
		t.Errorf("script returning nil: %v", err)
	}
}

package workload

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// clientPrograms is the directory of the scripted clients.
const clientPrograms = "integration/e2e/clients/testdata"

// ScriptedClient is a program in clientPrograms that writes through a client library. Its arguments
// are its own name, the master name and the sentinel addresses. It prints the sequence number of each
// acknowledged write.
type ScriptedClient struct {
	Name       string
	pkg        string   // Debian package that provides the library
	probe      []string // command that succeeds if the library is installed
	Run        []string
	Env        []string
	CountsJobs bool // prints completed jobs instead of written keys
}

func ScriptedClients() []ScriptedClient {
	const python = "/usr/bin/python3"
	dir := harness.RepoPath(clientPrograms) + "/libraries/"
	node := []string{"NODE_PATH=/usr/share/nodejs"}
	return []ScriptedClient{
		{Name: "redis-py", pkg: "python3-redis",
			probe: []string{python, "-c", "import redis.sentinel"}, Run: []string{python, dir + "writer.py"}},
		{Name: "redis-py-asyncio", pkg: "python3-redis",
			probe: []string{python, "-c", "import redis.asyncio.sentinel"}, Run: []string{python, dir + "writer_asyncio.py"}},
		{Name: "node-redis", pkg: "node-redis",
			probe: []string{"node", "-e", "require('redis')"}, Run: []string{"node", dir + "writer.js"}, Env: node},
		{Name: "phpredis", pkg: "php-redis",
			probe: []string{"php", "-r", "new ReflectionClass('RedisSentinel');"}, Run: []string{"php", dir + "writer.php"}},
		{Name: "predis", pkg: "php-predis",
			probe: []string{"php", "-r", "require 'Predis/autoload.php';"}, Run: []string{"php", dir + "writer_predis.php"}},
		{Name: "redis-rb", pkg: "ruby-redis",
			probe: []string{"ruby", "-e", "require 'redis'"}, Run: []string{"ruby", dir + "writer.rb"}},
		{Name: "Redis.pm", pkg: "libredis-perl",
			probe: []string{"perl", "-MRedis", "-e1"}, Run: []string{"perl", dir + "writer.pl", "Redis"}},
		{Name: "Redis::Fast", pkg: "libredis-fast-perl",
			probe: []string{"perl", "-MRedis::Fast", "-e1"}, Run: []string{"perl", dir + "writer.pl", "Redis::Fast"}},
		{Name: "redis-cli", pkg: "redis-tools",
			probe: []string{"redis-cli", "--version"}, Run: []string{"sh", dir + "writer.sh"}},
		{Name: "hiredis", pkg: "libhiredis-dev",
			probe: []string{"cc", "-E", "-include", "hiredis/hiredis.h", "-x", "c", os.DevNull}, Run: []string{dir + "writer.c"}},
	}
}

// ScriptedApplications returns applications that run jobs in a loop and print the count of completed
// jobs. Their libraries use Lua scripts, which are missing from a new master's script cache.
func ScriptedApplications() []ScriptedClient {
	const python = "/usr/bin/python3"
	dir := harness.RepoPath(clientPrograms) + "/applications/"
	return []ScriptedClient{
		{Name: "redis-py lock", pkg: "python3-redis", CountsJobs: true,
			probe: []string{python, "-c", "import redis.sentinel"}, Run: []string{python, dir + "lock_failover.py"}},
		{Name: "Celery", pkg: "python3-celery", CountsJobs: true,
			probe: []string{python, "-c", "import celery, redis"}, Run: []string{python, dir + "celery_failover.py"}},
		{Name: "RQ", pkg: "python3-rq", CountsJobs: true,
			probe: []string{python, "-c", "import rq"}, Run: []string{python, dir + "rq_failover.py"}},
		{Name: "Flask-Limiter", pkg: "python3-flask-limiter", CountsJobs: true,
			probe: []string{python, "-c", "import flask_limiter, redis"}, Run: []string{python, dir + "limiter_failover.py"}},
		{Name: "phpredis sessions", pkg: "php-redis", CountsJobs: true,
			probe: []string{"php", "-r", "new ReflectionClass('RedisSentinel');"}, Run: []string{"php", dir + "session_failover.php"}},
		{Name: "Sidekiq", pkg: "ruby-sidekiq", CountsJobs: true,
			probe: []string{"ruby", "-e", "require 'sidekiq'"}, Run: []string{"ruby", dir + "sidekiq_failover.rb"}},
	}
}

// RunClientScript runs cmd and records each sequence number it prints as an acknowledged write.
func RunClientScript(cmd *exec.Cmd, c *Progress) error {
	var errs harness.LockedBuffer
	cmd.Stderr = &errs
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if n, err := strconv.Atoi(lines.Text()); err == nil {
			c.RecordAck(n)
		}
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%w: %s", err, errs.String())
	}
	return errors.New("ended")
}

// Argv returns the client's command and leading arguments, compiling it first if needed. If the library
// is not installed, argv records a skipped subtest and returns nil.
func (c ScriptedClient) Argv(t *testing.T) []string {
	t.Helper()
	probe := exec.Command(c.probe[0], c.probe[1:]...)
	probe.Env = append(os.Environ(), c.Env...)
	if probe.Run() != nil {
		t.Run(c.Name, func(t *testing.T) { skip.Missing(t, c.pkg) })
		return nil
	}
	if filepath.Ext(c.Run[0]) != ".c" {
		return c.Run
	}
	bin := filepath.Join(t.TempDir(), c.Name)
	if out, err := exec.Command("cc", "-O1", "-Wall", "-o", bin, c.Run[0], "-lhiredis").CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", c.Run[0], err, out)
	}
	return []string{bin}
}

package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// redis.yml reaches no-loss mode from three parked servers, which a drill verifies. After a restart of everything, the
// README's command brings the data back. Like TestLongCompose, it runs alone.
func TestLongComposeOverRedis(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Need(t, "redis-server")
	harness.Alone(t)
	d := newDeployment(t)
	d.useLocalRedis()
	d.program = append(d.program, "-f", "docker-compose.yml", "-f", "redis.yml")
	d.bringUp()
	d.awaitNoLoss()
	d.proxyCounter()()
	d.drill("kill-master", "No-loss mode: none of")
	d.awaitNoLoss()

	d.compose("down")
	d.compose("up", "-d")
	harness.Eventually(t, func() error {
		_, err := d.run("docker", "exec", d.container("sentinel1"), "/vedette", "failover", "--accept-data-loss", "--yes")
		return err
	})
	d.awaitNoLoss()
	master := d.awaitMaster(func(string) bool { return true })
	if r, err := harness.QueryAddr(d.hostPort(master), "GET", "visits"); err != nil || r.Text != "1" {
		t.Errorf("%s lost a write: %q, %v", master, r.Raw, err)
	}
}

// useLocalRedis replaces the official Redis image with one of this host's programs, so that no registry is needed.
func (d *deployment) useLocalRedis() {
	d.t.Helper()
	dir, image := d.t.TempDir(), d.project+"-redis"
	install := func(from, to string) {
		harness.Must(d.t, exec.Command("install", "-D", from, filepath.Join(dir, "root", to)).Run())
	}
	for _, name := range []string{"redis-server", "redis-cli"} {
		program := harness.Need(d.t, name)
		install(program, "usr/bin/"+name)
		libraries, err := d.run("ldd", program)
		harness.Must(d.t, err)
		for _, path := range regexp.MustCompile(`/\S+`).FindAllString(libraries, -1) {
			install(path, path)
		}
	}
	harness.Must(d.t, os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch\nCOPY root /\n"), 0o644))
	harness.Must(d.t, os.WriteFile(filepath.Join(d.dir, ".env"), []byte("REDIS_IMAGE="+image+"\n"), 0o644))
	d.docker("build", "-t", image, dir)
}

package packaging

import (
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// One docker run starts vedette dev. Only its proxy and its dashboard are reachable, and it is healthy during a fault.
func TestLongDevContainer(t *testing.T) {
	tier.Need(t, tier.CI)
	s := newDevSandbox(t)
	blocks := harness.CodeOf(t, "how-to/containers.md", "One container", "")
	// The page's loop would outlive a container that has exited.
	s.sh(s.localize(blocks[0], "do sleep 1", "do docker top $NAME >/dev/null; sleep 1"), "\n1\nKilled the master data-1", "\n2\nHealed")
	s.awaitHealthy()
	s.sh(s.localize(blocks[1])+" true", "mymaster")
	if status, _, err := harness.Fetch(fmt.Sprintf("http://127.0.0.1:%d/", s.dashboard)); status != http.StatusOK {
		t.Errorf("the dashboard: %d, %v", status, err)
	}
	// 18EB and 20BB are 6379 and 8379. The other addresses are 127.0.0.0/8 and ::1.
	const openPorts = `docker exec $NAME sh -c 'cat /proc/net/tcp*' | awk '$4 == "0A" && $2 !~ /(7F|^0+1000000):/ { print $2 }' | sort`
	harness.Equal(t, s.sh(openPorts), "00000000:18EB\n00000000:20BB")

	s.sh("docker exec $NAME /vedette dev freeze; docker exec $NAME /vedette ping --here -t 1m", "PONG")
	s.sh("docker stop -t 60 $NAME; docker logs $NAME", "also on 0.0.0.0", "Froze the master")
	harness.Equal(t, s.sh("docker inspect -f '{{.State.ExitCode}}' $NAME"), "0")
	harness.Equal(t, s.sh("docker cp $NAME:/data - | tar -t"), "data/")
}

// With a read-only root, the data on a volume survives a restart, a kill and a new container.
func TestLongDevContainerKeepsData(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newDevSandbox(t)
	run := s.localize(harness.CodeOf(t, "how-to/containers.md", "Keeping data", "")[0])
	incr := s.localize("vedette cli -p 6379 -e incr visits")
	for i, start := range []string{
		run,
		"docker restart $NAME",
		"docker exec $NAME /vedette dev crash; docker kill $NAME; docker wait $NAME; docker start $NAME",
		"docker rm -f $NAME; " + run,
	} {
		s.sh(start)
		s.awaitHealthy()
		harness.Equal(t, s.sh("REDISCLI_AUTH=secret "+incr), fmt.Sprint(i+1))
	}
	s.fails(incr, "NOAUTH")
}

// Without --bind and --dir, the container says that it is unreachable, and each start has new data.
func TestLongDevContainerDefaults(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newDevSandbox(t)
	for _, start := range []string{"docker run -d --name $NAME --network $NAME --read-only --user 12345 $NAME dev", "docker kill $NAME; docker wait $NAME; docker start $NAME"} {
		s.sh(start)
		s.awaitHealthy()
		harness.Equal(t, s.sh("docker exec $NAME /vedette cli incr visits"), "1")
	}
	harness.Equal(t, s.sh(`docker exec $NAME sh -c 'set -- /data/*; echo $#'`), "1")
	s.sh("docker logs $NAME", "add --bind 0.0.0.0")
	s.fails("docker run --rm --network $NAME $NAME cli -h $NAME ping", "refused")
	s.fails("docker run --rm --network none --user 1000 --workdir / $NAME dev", "set TMPDIR or --dir")
}

// Cluster clients follow the redirections, on the container's network and through published ports.
func TestLongDevContainerShards(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newDevSandbox(t)
	// The keys b and a belong to the first and the second shard.
	incrBoth := func(cli string) string { return s.sh(cli + " -e -c incr b; " + cli + " -e -c incr a") }
	s.sh("docker run -d --name $NAME --network $NAME -e VEDETTE_DEV_BIND=0.0.0.0 -e VEDETTE_DEV_SHARDS=2 --entrypoint vedette-dev $NAME")
	s.awaitHealthy()
	harness.Equal(t, incrBoth("docker run --rm --network $NAME $NAME cli -h $NAME"), "1\n1")
	s.sh("docker rm -f -v $NAME")

	first, last := harness.FreePort(t), harness.FreePort(t)
	for last != first+1 {
		first, last = last, harness.FreePort(t)
	}
	s.sh(s.localize(harness.CodeOf(t, "how-to/containers.md", "Shards", "")[0], "7001-7002", fmt.Sprintf("%d-%d", first, last)))
	s.awaitHealthy()
	cli := s.localize("vedette cli -p 6379")
	s.sh(cli+" cluster nodes", fmt.Sprint(" 127.0.0.1:", first), fmt.Sprint(" 127.0.0.1:", last))
	harness.Equal(t, incrBoth(cli), "1\n1")
	s.sh("docker exec $NAME /vedette dev crash")
	harness.Equal(t, incrBoth(cli), "2\n2")
}

// pythonSandbox returns a sandbox with the page's test_failover.py.
func pythonSandbox(t *testing.T) *sandbox {
	t.Helper()
	tier.Need(t, tier.Full)
	if exec.Command("/usr/bin/python3", "-c", "import redis").Run() != nil {
		skip.Missing(t, "python3-redis")
	}
	s := newDevSandbox(t)
	s.write("test_failover.py", harness.CodeOf(t, "how-to/containers.md", "Compose", "python")[0])
	return s
}

// pythonMounts returns the volumes that give a container this host's Python, for lack of an image with one.
func pythonMounts(s *sandbox) []string {
	mounts := []string{s.dir + "/test_failover.py:/data/test_failover.py:ro"}
	for dir := range strings.FieldsSeq(s.sh("ls -d /usr /lib*")) {
		mounts = append(mounts, dir+":"+dir+":ro")
	}
	return mounts
}

func TestLongDevCompose(t *testing.T) {
	s := pythonSandbox(t)
	compose := strings.Join(composeProgram(t), " ") + " -p $NAME"
	s.write("docker-compose.yml", s.localize(harness.CodeOf(t, "how-to/containers.md", "Compose", "yaml")[0]))
	s.write("docker-compose.override.yml", "services: {tests: {volumes: ['"+strings.Join(pythonMounts(s), "', '")+"']}}\n")
	s.write("Dockerfile", "FROM "+s.name+"\nENV PATH=/usr/bin\nHEALTHCHECK NONE\nENTRYPOINT []\n")
	s.sh(s.localize(harness.CodeOf(t, "how-to/containers.md", "Compose", "")[0], "docker compose", compose), "No order was lost")
	s.sh(compose+" logs redis", "Killed the master data-1")
}

// The workflow passes if its service is started as GitHub's runner does: with options and variables, but no command.
func TestLongDevGitHubService(t *testing.T) {
	s := pythonSandbox(t)
	var workflow struct {
		Jobs map[string]struct {
			Services map[string]struct {
				Image, Options string
				Env            map[string]string
				Ports          []string
			}
			Steps []struct {
				Run string
				Env map[string]string
			}
		}
	}
	text := s.localize(harness.CodeOf(t, "how-to/containers.md", "GitHub Actions", "yaml")[0], "${{ job.services.redis.id }}", s.name)
	harness.Must(t, yaml.Unmarshal([]byte(text), &workflow))
	job := workflow.Jobs["test"]
	service, step := job.Services["redis"], job.Steps[len(job.Steps)-1]
	run := "docker run -d --name $NAME --network $NAME -p " + service.Ports[0]
	for name, value := range service.Env {
		run += " -e " + name + "=" + value
	}
	s.sh(run + " " + service.Options + " " + service.Image)
	s.awaitHealthy()
	s.sh(fmt.Sprintf("REDIS_URL=redis://127.0.0.1:%d REDIS_CONTAINER=%s %s", s.port, step.Env["REDIS_CONTAINER"], step.Run), "Killed the master", "No order was lost")
	s.sh("docker stop -t 60 $NAME")
	harness.Equal(t, s.sh("docker inspect -f '{{.State.ExitCode}}' $NAME"), "0")
}

// The job passes if it shares the service's network namespace, as in a pod, and starts without waiting for it.
func TestLongDevGitLabService(t *testing.T) {
	s := pythonSandbox(t)
	var jobs map[string]struct {
		Services []struct {
			Name    string
			Command []string
		}
		Script []string
	}
	harness.Must(t, yaml.Unmarshal([]byte(s.localize(harness.CodeOf(t, "how-to/containers.md", "GitLab CI", "yaml")[0])), &jobs))
	service := jobs["test"].Services[0]
	script := slices.DeleteFunc(jobs["test"].Script, func(line string) bool { return strings.HasPrefix(line, "pip ") })
	s.write("job.sh", strings.Join(script, "\n"))
	s.sh("docker run -d --name $NAME --network $NAME " + service.Name + " " + strings.Join(service.Command, " "))
	s.sh("docker run -i --name $NAME-job --network container:$NAME --no-healthcheck -e PATH=/usr/bin --entrypoint /usr/bin/sh -v "+
		strings.Join(pythonMounts(s), " -v ")+" $NAME -e < job.sh", "No order was lost")
	s.sh("docker logs $NAME", "Killed the master data-1")
}

// A container reaches its host's proxy at the address of a bridge, also from another network and after a failover.
// A second network of the test stands in for Docker's default bridge.
func TestLongContainerReachesLocalProxy(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	s := newSandbox(t)
	s.sh("docker network create $NAME-bridge")
	const gatewayOf = "docker network inspect -f '{{(index .IPAM.Config 0).Gateway}}' "
	bridge := s.sh(gatewayOf + "$NAME-bridge")
	set := harness.StartSet(t)
	proxy := set.AddProxy("--container-address", bridge)
	_, port, _ := net.SplitHostPort(proxy.Addr())
	block := harness.CodeOf(t, "how-to/containers.md", "On an application host", "")[0]
	incrAt := func(addr string) string {
		return s.localize(block, "host-gateway", addr, "cli ", "cli -e -p "+port+" ")
	}
	login := "export REDISCLI_AUTH=" + set.Password() + "; "

	harness.Equal(t, s.sh(login+incrAt(bridge)), "1")
	set.Servers[0].Kill()
	harness.Equal(t, s.sh(login+incrAt(bridge)), "2")
	s.fails(incrAt(bridge), "NOAUTH")
	s.fails(login+incrAt(s.sh(gatewayOf+"$NAME")), "refused")
	harness.Equal(t, s.sh(login+"docker run --rm --network host -e REDISCLI_AUTH $NAME cli -e -p "+port+" incr visits"), "3")
}

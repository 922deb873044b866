package packaging

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// The packages of make release are reproducible, the chart selects the image, and the image equals the
// Dockerfile's.
func TestLongPackages(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	dir, image := t.TempDir(), newDockerName()
	sh := func(script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "DEPLOY="+harness.RepoPath("deploy"), "BINARY="+harness.Vedette, "ARCH="+runtime.GOARCH, "IMAGE="+image)
		out, err := harness.Output(t, cmd, 5*harness.WaitTimeout)
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return out
	}
	sh(`mkdir first second; "$DEPLOY/package.sh" "$BINARY" $ARCH first`)
	sh(`umask 077; TZ=Asia/Tokyo "$DEPLOY/package.sh" "$BINARY" $ARCH second; diff -r first second`)
	version := sh(`"$BINARY" version`)
	if got := sh(`tar -xf first/*-$ARCH.tar.gz; bin/vedette version`); got != version {
		t.Errorf("the tarball has %q, want %q", got, version)
	}
	tag, _, _ := strings.Cut(strings.Fields(version)[1], "+")
	if want := fmt.Sprintf("repository: %s\n  tag: %q\n", image, tag); !strings.Contains(sh("tar -xOf first/*.tgz vedette/values.yaml"), want) {
		t.Errorf("the chart's values lack %q", want)
	}

	useDocker(t, image)
	loaded, built := image+":"+tag, image+":built"
	load := harness.CodeOf(t, "how-to/install.md", "Getting the binary", "sh")[0]
	sh("cd first; " + strings.ReplaceAll(load, "amd64", runtime.GOARCH))
	sh(`"$DEPLOY/image-context.sh" "$BINARY" context; docker build --no-cache -q -t ` + built + " context")
	format := ""
	for field := range strings.FieldsSeq("Env User WorkingDir Volumes ExposedPorts StopSignal Healthcheck Entrypoint Cmd") {
		format += "{{json .Config." + field + "}}\n"
	}
	inspect := "docker image inspect -f '" + format + "' "
	if got, want := sh(inspect+loaded), sh(inspect+built); got != want {
		t.Errorf("the archive's image has\n%sbut the Dockerfile's has\n%s", got, want)
	}
	if got := sh("docker run --rm --network none --entrypoint sh " + loaded + " -c ': > /data/file && /vedette version'"); !strings.Contains(got, version) {
		t.Errorf("the image has %q, want %q", got, version)
	}
}

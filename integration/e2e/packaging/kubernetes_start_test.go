package packaging

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// The chart asks for a maxmemory only on a new volume, and its values take precedence.
func TestChartRequestsMaxmemoryOnNewVolumes(t *testing.T) {
	harness.Parallel(t)
	for name, c := range map[string]struct{ image, values, volume, want string }{
		"new":             {harness.Vedette, "maxmemory-policy allkeys-lru\n", "", "maxmemory auto:3"},
		"chosen":          {harness.Vedette, "maxmemory 0\n", "", ""},
		"older image":     {"true", "", "", ""},
		"upgrade":         {harness.Vedette, "", "hz 10\n", ""},
		"restart":         {harness.Vedette, "", "maxmemory 61mb\n", "maxmemory 61mb"},
		"chosen later on": {harness.Vedette, "maxmemory 1gb\n", "maxmemory 61mb\n", ""},
	} {
		data, config := t.TempDir(), t.TempDir()
		script := strings.NewReplacer("/data", data, "/etc/vedette/config", config, "exec /vedette", ":", "/vedette", c.image).Replace(chartFile(t, "files/start-server.sh"))
		for path, text := range map[string]string{config + "/server.conf": c.values, config + "/servers": "3", data + "/server.conf": c.volume} {
			harness.Must(t, os.WriteFile(path, []byte(text), 0o600))
		}
		sh := exec.Command(harness.Vedette, "-c", script)
		sh.Args[0], sh.Env = "sh", []string{"VEDETTE_SENTINELS=", "FIRST_SERVER=a", "POD_HOST=a"}
		out, err := harness.Output(t, sh, harness.WaitTimeout)
		conf, _ := os.ReadFile(data + "/server.conf")
		if err != nil || !strings.HasPrefix(string(conf), c.want) || c.want == "" && strings.Contains(string(conf), "maxmemory") {
			t.Errorf("%s: wrote %q: %v\n%s", name, conf, err, out)
		}
	}
}

package packaging

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// After each run of the manual's logrotate configuration, a server writes to a new file without a signal.
func TestLogrotateExample(t *testing.T) {
	logrotate := harness.Need(t, "logrotate")
	harness.Parallel(t)
	s := &sandbox{t: t, dir: t.TempDir()}
	s.write("logrotate.conf", strings.Replace(harness.CodeOf(t, "how-to/tune.md", "Logging", "text")[0], "/var/log/vedette", s.dir, 1))
	harness.Must(t, os.Chmod(s.dir, 0o755)) // logrotate skips a directory that its group may write
	server := harness.StartVedette(t, "--logfile", s.dir+"/server.log")
	for _, message := range []string{"first", "second"} {
		s.sh(logrotate + " --force --state state logrotate.conf")
		s.sh(fmt.Sprintf(`"$BINARY" cli -e -p %d eval "redis.log(redis.LOG_WARNING, '%s-message')" 0`, server.Port, message))
	}
	harness.Equal(t, s.sh("grep -o '[a-z]*-message' server.log server.log.1"), "server.log:second-message\nserver.log.1:first-message")
	s.sh("gzip --test server.log.2.gz")
}

// The manual's Compose service requires the password in its secret, and follows an update of that file.
func TestLongComposeSecretExample(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := newSandbox(t)
	compose := strings.Join(composeProgram(t), " ") + " -p $NAME"
	s.write("docker-compose.yml", s.localize(harness.CodeOf(t, "how-to/passwords.md", "Secret files and environment variables", "yaml")[0]))
	s.write("redis-password", "OLD\n")
	s.sh("chmod 644 redis-password; " + compose + " up -d")

	const client = "docker run --rm --network ${NAME}_default -e REDISCLI_AUTH $NAME cli -e -h redis incr visits"
	awaitLogin := func(password string) {
		harness.Eventually(t, func() error {
			if out, err := s.try("REDISCLI_AUTH=" + password + " " + client); err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
	}
	awaitLogin("OLD")
	s.fails("unset REDISCLI_AUTH; "+client, "NOAUTH")
	s.sh("printf NEW > redis-password")
	awaitLogin("NEW")
	s.fails("REDISCLI_AUTH=OLD "+client, "WRONGPASS")
}

// Each value of the manual's values.yaml reaches an object, and the binary accepts the configuration.
func TestChartRendersTheManualsValues(t *testing.T) {
	harness.Parallel(t)
	file := t.TempDir() + "/values.yaml"
	harness.Must(t, os.WriteFile(file, []byte(harness.CodeOf(t, "how-to/kubernetes.md", "Install", "yaml")[0]), 0o600))
	text, err := helm(t, "template", "--name=vedette", existingSecret, "--values="+file)
	harness.Must(t, err)
	o := parseObjects(t, text)
	o.want(t, "StatefulSet/vedette-server", "image: registry.example.com/vedette:", "memory: 4Gi", "storage: 20Gi")
	o.want(t, "Service/vedette-local", "component: node-proxy")
	o.want(t, "ConfigMap/vedette-server", "timeout 300")
	o.want(t, "ConfigMap/vedette-sentinel", "down-after-milliseconds mymaster 3000")
	files := configMapFiles(t, text)
	checkPodConfiguration(t, "server.conf", files["server.conf"])
	checkPodConfiguration(t, "sentinel.conf", files["sentinel.conf"])
}

// The manual's Certificate has the usages and the NAME.NAMESPACE.svc names of the chart's own, and the pods mount
// its Secret.
func TestChartMatchesTheManualsCertificate(t *testing.T) {
	harness.Parallel(t)
	var manual, chart struct {
		APIVersion string `yaml:"apiVersion"`
		Spec       struct {
			SecretName string `yaml:"secretName"`
			Usages     []string
			DNSNames   []string `yaml:"dnsNames"`
		}
	}
	harness.Must(t, yaml.Unmarshal([]byte(harness.CodeOf(t, "how-to/kubernetes.md", "TLS", "yaml")[0]), &manual))
	o := renderChart(t, "--namespace=default", "--set=tls.certManager.enabled=true")
	harness.Must(t, yaml.Unmarshal([]byte(o["Certificate/vedette-tls"].text), &chart))
	chart.Spec.DNSNames = slices.DeleteFunc(chart.Spec.DNSNames, func(name string) bool { return !strings.HasSuffix(name, ".svc") })
	harness.Equal(t, fmt.Sprint(manual), fmt.Sprint(chart))

	o = renderChart(t, "--set=tls.enabled=true,tls.existingSecret="+manual.Spec.SecretName)
	o.want(t, "StatefulSet/vedette-server", manual.Spec.SecretName)
	o.want(t, "StatefulSet/vedette-sentinel", manual.Spec.SecretName)
}

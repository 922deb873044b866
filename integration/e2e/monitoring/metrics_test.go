package monitoring

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// monitored is a replica set whose processes serve HTTP on the given ports.
type monitored struct {
	*harness.Set
	ports map[*harness.Process]int
}

// newMonitored starts a master, a replica and a sentinel, and enables their HTTP ports at runtime.
func newMonitored(t *testing.T) monitored {
	t.Helper()
	s := harness.StartSet(t, harness.Plain, harness.Replicas(1), harness.Sentinels(harness.Vedette, 1), harness.Quorum(1))
	m := monitored{s, map[*harness.Process]int{}}
	for _, p := range slices.Concat(m.Servers, m.Sentinels) {
		m.ports[p] = harness.FreePort(t)
		args := []string{"CONFIG", "SET", "http-port", strconv.Itoa(m.ports[p])}
		if p == m.Sentinels[0] {
			args = append([]string{"SENTINEL"}, args...)
		}
		if _, err := harness.Query(p, args...); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// url returns the URL of path on p's HTTP port.
func (m monitored) url(p *harness.Process, path string) string {
	return fmt.Sprintf("http://127.0.0.1:%d%s", m.ports[p], path)
}

// The metrics pass promtool's checks, alerts and dashboards reference only existing metrics, and real
// failures fire the expected alerts.
func TestMonitoring(t *testing.T) {
	harness.Parallel(t)
	m := newMonitored(t)
	master, replica, sentinel := m.Servers[0], m.Servers[1], m.Sentinels[0]
	c := harness.Dial(t, master)
	c.Do("SET", "k", "v")
	c.Do("nonsense")
	report := fmt.Sprintf(`{"location":"/backups","id":"b","taken":%q}`, time.Now().Format(time.RFC3339))
	if r, err := harness.Query(sentinel, "SENTINEL", "BACKUP", harness.MasterName, "REPORT", report); err != nil || r.Text != "OK" {
		t.Fatalf("SENTINEL BACKUP: %q, %v", r.Raw, err)
	}
	texts := ""
	for p := range m.ports {
		status, text, err := harness.Fetch(m.url(p, "/metrics"))
		if err != nil || status != http.StatusOK {
			t.Fatalf("%s: %d %v %s", p.Name, status, err, text)
		}
		harness.CheckMetrics(t, p.Name, text)
		texts += text
		for _, path := range []string{"/healthz", "/readyz"} {
			if status, text, err := harness.Fetch(m.url(p, path)); status != http.StatusOK {
				t.Errorf("%s: %s: %d %q %v", p.Name, path, status, text, err)
			}
		}
	}
	for _, want := range []string{`vedette_server_commands_total{command="set",family="string"} 1`, `vedette_server_role{role="replica"} 1`,
		`vedette_server_command_duration_seconds_bucket{family="string",le="+Inf"} 1`, `vedette_server_db_keys{db="0"} 1`} {
		if !strings.Contains(texts, want) {
			t.Errorf("there is no %s", want)
		}
	}
	checkMetricNames(t, texts)
	if status, _, _ := harness.Fetch(m.url(sentinel, "/primary/"+harness.MasterName)); status != http.StatusOK {
		t.Errorf("/primary: %d", status)
	}

	firing := startPrometheus(t, m)
	harness.Eventually(t, func() error { return firing() }) // scraped, and no alert is firing
	replica.Kill()
	harness.Eventually(t, func() error { return firing("VedetteMasterNotReplaceable") })
	master.Kill()
	harness.Eventually(t, func() error { return firing("VedetteMasterDown") })
	if status, text, _ := harness.Fetch(m.url(sentinel, "/primary/"+harness.MasterName)); status != http.StatusServiceUnavailable {
		t.Errorf("/primary of a dead master: %d %s", status, text)
	}
}

var (
	metricName = regexp.MustCompile(`\bvedette_[a-z0-9_]+`)
	// conditionalMetrics are exported only with a proxy, a signal, recent requests, TLS, the AOF or cluster mode.
	conditionalMetrics = []string{
		"vedette_sentinel_standby_lag_seconds", "vedette_proxy_probe_success", "vedette_proxy_probe_seconds", "vedette_server_signals_total", "vedette_server_request_latency_seconds",
		"vedette_server_tls_certificate_expiry_timestamp_seconds", "vedette_server_cluster_up", "vedette_server_cluster_slots_open",
		"vedette_server_cluster_nodes", "vedette_server_cluster_slots_assigned", "vedette_server_aof_fsyncs_total"}
)

// checkMetricNames checks that every metric referenced by the alerts, dashboards and docs appears in
// texts, and that the generated reference lists every metric in texts with its type.
func checkMetricNames(t *testing.T, texts string) {
	t.Helper()
	reference, err := os.ReadFile(harness.RepoPath("docs/reference/metrics.md"))
	harness.Must(t, err)
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (vedette_\w+) (\w+)`).FindAllStringSubmatch(texts, -1) {
		if !bytes.Contains(reference, []byte("| `"+m[1]+"` | "+m[2]+" |")) {
			t.Errorf("docs/reference/metrics.md lacks the %s %s", m[2], m[1])
		}
	}
	for _, name := range conditionalMetrics {
		if !bytes.Contains(reference, []byte("`"+name+"`")) {
			t.Errorf("no process declares %s", name)
		}
	}
	for _, pattern := range []string{harness.RepoPath("deploy/prometheus/*.yml"), harness.RepoPath("deploy/grafana/*.json"), harness.RepoPath("docs/how-to/monitoring.md"),
		harness.RepoPath("docs/runbooks/*.md")} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: %v", pattern, err)
		}
		for _, f := range files {
			text, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			if filepath.Ext(f) == ".json" && !json.Valid(text) {
				t.Errorf("%s is not valid JSON", f)
			}
			for _, name := range metricName.FindAllString(string(text), -1) {
				if !strings.Contains(texts, name) && !slices.Contains(conditionalMetrics, name) {
					t.Errorf("%s uses %s, which no process exports", f, name)
				}
			}
		}
	}
}

// Alerts and runbooks correspond one to one, and the alerting rules pass their promtool tests.
func TestRunbooks(t *testing.T) {
	harness.Parallel(t)
	rules, err := os.ReadFile(harness.RepoPath("deploy/prometheus/vedette.rules.yml"))
	if err != nil {
		t.Fatal(err)
	}
	index, err := os.ReadFile(harness.RepoPath("docs/runbooks/README.md"))
	if err != nil {
		t.Fatal(err)
	}
	var alerts []string
	for _, m := range regexp.MustCompile(`- alert: (\w+)`).FindAllSubmatch(rules, -1) {
		name := string(m[1])
		alerts = append(alerts, name)
		if !bytes.Contains(rules, []byte("docs/runbooks/"+name+".md\n")) || !bytes.Contains(index, []byte("("+name+".md)")) {
			t.Errorf("%s has no link to its runbook", name)
		}
		page, err := os.ReadFile(harness.RepoPath("docs/runbooks/" + name + ".md"))
		if err != nil {
			t.Error(err)
		}
		for _, part := range []string{"## Meaning", "## Check", "## Act"} {
			if !bytes.Contains(page, []byte(part+"\n\n")) {
				t.Errorf("%s.md has no %s", name, part)
			}
		}
	}
	pages, err := filepath.Glob(harness.RepoPath("docs/runbooks/*.md"))
	if err != nil || len(pages) != len(alerts)+1 {
		t.Errorf("%d pages for %d alerts, %v", len(pages), len(alerts), err)
	}
	cmd := exec.Command(harness.Need(t, "promtool"), "test", "rules", "vedette.test.yml")
	cmd.Dir = harness.RepoPath("deploy/prometheus")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

// startPrometheus runs Prometheus with our alerting rules against m. The returned function returns nil
// if exactly the named alerts are firing.
func startPrometheus(t *testing.T, m monitored) (firing func(names ...string) error) {
	t.Helper()
	bin, dir, port := harness.Need(t, "prometheus"), t.TempDir(), harness.FreePort(t)
	rules, err := os.ReadFile(harness.RepoPath("deploy/prometheus/vedette.rules.yml"))
	if err != nil {
		t.Fatal(err)
	}
	// Remove the "for" clauses so that alerts fire immediately.
	rules = regexp.MustCompile(`(?m)^ +for: .*\n`).ReplaceAll(rules, nil)
	config := fmt.Sprintf(`
global: {scrape_interval: 2s, scrape_timeout: 2s, evaluation_interval: 1s}
rule_files: [%s/rules.yml]
scrape_configs:
- {job_name: vedette-sentinel, static_configs: [{targets: ["127.0.0.1:%d"]}]}
- {job_name: vedette-server, static_configs: [{targets: ["127.0.0.1:%d", "127.0.0.1:%d"]}]}
`, dir, m.ports[m.Sentinels[0]], m.ports[m.Servers[0]], m.ports[m.Servers[1]])
	for name, text := range map[string][]byte{"rules.yml": rules, "prometheus.yml": []byte(config)} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := harness.Launch(t, bin, port, dir, "--config.file="+filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address=127.0.0.1:"+strconv.Itoa(port))
	return func(names ...string) error {
		var response struct {
			Data struct {
				Alerts []struct{ Labels map[string]string }
				Result []any
			}
		}
		get := func(path string) error {
			_, text, err := harness.Fetch("http://" + p.Addr() + path)
			if err != nil {
				return err
			}
			return json.Unmarshal([]byte(text), &response)
		}
		if err := get("/api/v1/query?query=vedette:process_address"); err != nil || len(response.Data.Result) < len(m.ports) {
			return fmt.Errorf("not every process was scraped: %v", err)
		}
		if err := get("/api/v1/alerts"); err != nil {
			return err
		}
		var active []string
		for _, a := range response.Data.Alerts {
			active = append(active, a.Labels["alertname"])
		}
		if !slices.Equal(active, names) {
			return fmt.Errorf("firing alerts: %q, want %q", active, names)
		}
		return nil
	}
}

// The commands in docs/how-to/monitoring.md start a replica set, and the documented HTTP actions succeed.
func TestMonitoringPage(t *testing.T) {
	harness.Need(t, "curl")
	harness.Parallel(t)
	script := "trap 'kill -9 $(jobs -p) 2>/dev/null' EXIT\n"
	script += strings.Join(harness.CodeOf(t, "how-to/monitoring.md", "Try it", ""), "")
	ports := map[string]string{}
	script = regexp.MustCompile(`\b(6379|6380|26379|8379|9379|9380)\b`).ReplaceAllStringFunc(script, func(p string) string {
		if ports[p] == "" {
			ports[p] = strconv.Itoa(harness.FreePort(t))
		}
		return ports[p]
	})
	script = strings.ReplaceAll(strings.ReplaceAll(script, "/tmp", t.TempDir()), "./vedette", harness.Vedette)
	bash := exec.Command("timeout", "--foreground", "60", "bash", "-m")
	bash.Stdin = strings.NewReader(script)
	bash.WaitDelay = time.Minute
	out := &harness.LockedBuffer{}
	bash.Stdout, bash.Stderr = out, out
	if err := bash.Run(); err != nil || strings.Count(out.String(), `"result": "ok"`) != 2 {
		t.Errorf("%v: %s", err, out)
	}
}

// The metrics report busy time for the event loop and for each I/O thread.
func TestIOThreadMetrics(t *testing.T) {
	harness.Parallel(t)
	if runtime.GOOS != "linux" {
		skip.Unsupported(t, "I/O threads need Linux")
	}
	port := strconv.Itoa(harness.FreePort(t))
	harness.Dial(t, harness.StartVedette(t, "--io-threads", "3", "--http-port", port)).Do("PING")
	harness.Eventually(t, func() error {
		_, text, err := harness.Fetch("http://127.0.0.1:" + port + "/metrics")
		for _, want := range []string{"loop_busy_seconds_total ", `io_thread_busy_seconds_total{thread="0"} `, `io_thread_busy_seconds_total{thread="1"} `} {
			if !strings.Contains(text, "\nvedette_server_"+want) {
				return fmt.Errorf("no %s: %v", want, err)
			}
		}
		harness.CheckMetrics(t, "threads", text)
		return nil
	})
}

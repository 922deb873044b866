package integration

import (
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The commands of docs/proxy.md start a working proxy, which exits cleanly on SIGTERM.
func TestProxyPage(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette)
	script := strings.NewReplacer("6380", strconv.Itoa(freePort(t)), "mymaster", setName).Replace(codeOf(t, "proxy.md", "Running a proxy", "")[0])
	script = regexp.MustCompile(`10\.0\.0\.\d:26379`).ReplaceAllString(script, s.addSentinel(vedette).Addr())
	cmd := exec.Command("sh", "-ec", "vedette() { '"+vedette+"' \"$@\"; }\n"+strings.Replace(script, "vedette proxy", "'"+vedette+"' proxy", 1)+"kill $!; wait $!")
	if out, err := output(t, cmd, time.Minute); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if r, err := query(s.data[0], "GET", "visits"); err != nil || r.text != "1" {
		t.Errorf("visits on the master = %q, %v; want 1", r.text, err)
	}
}

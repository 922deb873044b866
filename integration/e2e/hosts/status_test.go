package hosts

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// A fault is staged by a script on a host, or else by a loss of power. Without undo, the offered command must repair it.
type fault struct{ name, host, stage, undo, cause string }

var (
	offeredCommand = regexp.MustCompile(`(?m)^ {7}((ssh|ping|getent) .*)$`)
	plainlyHealthy = regexp.MustCompile(`^HEALTHY\s`)
)

func awaitPlainlyHealthy(f *hosts.Fleet, status string) {
	f.T.Helper()
	f.Eventually(func() error {
		if out, _ := f.Try(status); !plainlyHealthy.MatchString(out) {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

// test checks that the first line names the cause, that there are at most two cards, and that the alarm ends.
func (c fault) test(t *testing.T, f *hosts.Fleet) {
	if c.stage == "" {
		f.PowerOff(c.host)
	} else {
		f.Run(hosts.On(c.host, c.stage))
	}
	var command []string
	f.Eventually(func() error {
		out, _ := f.Try("vedette status --timeout 2s")
		first, _, _ := strings.Cut(out, "\n")
		if command = offeredCommand.FindStringSubmatch(out); !strings.HasPrefix(first, "DEGRADED") || !strings.Contains(first, c.cause) || strings.Count(out, "\n!") > 2 || command == nil {
			return fmt.Errorf("want %q first:\n%s", c.cause, out)
		}
		return nil
	})
	if c.stage == "" {
		f.Fails(command[1], "0 received")
		f.PowerOn(c.host)
	} else if f.Run(command[1]); c.undo != "" {
		f.Run(hosts.On(c.host, c.undo))
	}
	awaitPlainlyHealthy(f, "vedette status")
}

func stoppedProxy() fault {
	return fault{name: "stopped proxy", host: "app1", stage: "systemctl stop vedette-proxy-mymaster", cause: "The proxy on app1 is not running"}
}

func TestStatusNamesTheCause(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t)
	f := installByApply(t)
	for _, c := range []fault{
		stoppedProxy(),
		{"stopped sentinel", "10.0.0.2", "systemctl stop vedette-sentinel", "", "sentinel 10.0.0.2:26379 is not running"},
		{"stopped server", "10.0.0.3", "systemctl stop vedette-server", "", "10.0.0.3:6379 is not running"},
		{"disabled unit", "app1", "systemctl disable vedette-proxy-mymaster", "", "would not start after a reboot"},
		{"bad configuration", "10.0.0.2", "echo bogus 1 >> /var/lib/vedette/server.conf; systemctl --no-block restart vedette-server",
			"sed -i /^bogus/d /var/lib/vedette/server.conf", "server.conf"},
		{name: "dead host", host: "10.0.0.3", cause: "The host 10.0.0.3 is unreachable"},
		{name: "dead backup host", host: "backup1", cause: "on backup1 has stopped reporting"},
	} {
		f.Step(c.name, c.test)
	}
}

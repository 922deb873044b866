package hosts

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
)

// An application whose unit does not mention the proxy can write as it starts and as it stops.
func rebootApplicationHost(t *testing.T, f *hosts.Fleet) {
	const client = "vedette cli -e -p 6379 --password-file /root/password "
	f.Run("scp vedette-deploy/application/secrets/server-default.password app1:password", hosts.On("app1", `cat > /etc/systemd/system/shop.service <<END
[Unit]
After=network.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=`+client+`rpush shop started
ExecStop=sleep 0.5
ExecStop=`+client+`rpush shop stopped
[Install]
WantedBy=multi-user.target
END
systemctl enable --now shop`))
	f.Reboot("app1")
	f.Run("ssh app1 systemctl is-system-running --wait")
	harness.Equal(t, f.Run("ssh app1 "+client+"lrange shop 0 -1"), "started\nstopped\nstarted\n")
}

// The journal knows the priority of warnings and fatal errors, and the lines are still plain JSON. The
// sentinels must have seen a failure.
func checkJournalPriorities(t *testing.T, f *hosts.Fleet) {
	const host, warnings = "10.0.0.1", "journalctl --output cat --priority warning --identifier vedette"
	if out := f.Run(hosts.On(host, warnings)); !strings.HasPrefix(out, `{"level":"`) || strings.Contains(out, `"level":"info"`) {
		t.Error("want only warnings and errors, without a prefix")
	}
	for command, want := range map[string]string{"server --no-such-directive 1": "no-such-directive", "proxy --profile none": "--master is required"} {
		f.Run(hosts.On(host, "systemd-run --collect vedette "+command))
		f.AwaitOutput(hosts.On(host, "journalctl --priority err --identifier vedette"), want)
	}
}

// failover --here finds a master whose binary has been replaced, and says so if it cannot inspect it.
func checkFailoverHere(f *hosts.Fleet) {
	f.T.Helper()
	f.Fails("ssh 10.0.0.1 vedette failover --here", "use --yes")
	f.Fails("ssh 10.0.0.1 setpriv --bounding-set -sys_ptrace vedette failover --here --yes", "cannot tell", "CAP_SYS_PTRACE")
	f.Run("ssh 10.0.0.2 vedette failover --here --yes | grep 'nothing to do'")
}

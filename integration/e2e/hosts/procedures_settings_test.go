package hosts

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
)

func changeSettingsAndUsers(t *testing.T, f *hosts.Fleet) {
	f.Fails("vedette config set maxmemory 4gb maxmemory-policy sometimes", "Nothing was changed")
	f.Fails("vedette user delete replication", "the replicas could not log in")
	f.Run("! vedette config get maxmemory | grep 4294967296")
	f.Run(harness.CodeOf(t, "how-to/settings.md", "Changing settings", "")...)
	f.Run(harness.CodeOf(t, "how-to/settings.md", "Changing users", "")...)
	f.Run(`for host in 10.0.0.1 10.0.0.2 10.0.0.3; do
		grep -x 'maxmemory 4gb' hosts/$host/var/lib/vedette/server.conf
		if grep shop hosts/$host/var/lib/vedette/server.conf; then exit 1; fi
	done`)
}

func rotateApplicationPassword(t *testing.T, f *hosts.Fleet) {
	steps := harness.CodeOf(t, "how-to/passwords.md", "Password rotation", "")
	f.Run(steps[0], steps[0]) // a repeated command continues the rotation
	f.Run("cp vedette-deploy/application/secrets/server-default.password old.password", steps[1])
	f.Run("vedette restart --only sentinels --yes") // makes the writer reconnect to a proxy
	f.Run(steps[2])
	f.Fails("REDISCLI_AUTH=$(cat old.password) vedette cli -e -h 10.0.0.2 -p 6379 ping", "WRONGPASS")
}

func switchSites(t *testing.T, f *hosts.Fleet) {
	f.Run(`for place in 10.0.0.1/east 10.0.0.2/east 10.0.0.3/west; do
		vedette cli -e -h ${place%/*} -p 6379 config set availability-zone ${place#*/}
		vedette cli -e -h ${place%/*} -p 6379 config rewrite
	done`)
	blocks := harness.CodeOf(t, "how-to/zones.md", "Standby site", "")
	declare, drill, _ := strings.Cut(blocks[0], "\n")
	f.Run(declare)
	f.AwaitHealthy()
	f.Run(strings.TrimSpace(drill) + " --max-outage " + harness.WaitTimeout.String())
	f.Run(blocks[1])
	if f.Master() == "10.0.0.3" {
		t.Error("the master has stayed in the standby site")
	}
}

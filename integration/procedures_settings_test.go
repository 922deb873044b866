package integration

import (
	"strings"
	"testing"
)

func changeSettingsAndUsers(t *testing.T, f *fleet) {
	f.fails("vedette config set maxmemory 4gb maxmemory-policy sometimes", "Nothing was changed")
	f.fails("vedette user delete replication", "the replicas could not log in")
	f.run("! vedette config get maxmemory | grep 4294967296")
	f.run(codeOf(t, "settings.md", "Changing settings", "")...)
	f.run(codeOf(t, "settings.md", "Changing users", "")...)
	f.run(`for host in 10.0.0.1 10.0.0.2 10.0.0.3; do
		grep -x 'maxmemory 4gb' hosts/$host/var/lib/vedette/server.conf
		if grep shop hosts/$host/var/lib/vedette/server.conf; then exit 1; fi
	done`)
}

func rotateApplicationPassword(t *testing.T, f *fleet) {
	steps := codeOf(t, "passwords.md", "Password rotation", "")
	f.run(steps[0], steps[0]) // a repeated command continues the rotation
	f.run(`file=vedette-deploy/application/secrets/server-default.password
		cp $file old.password; cp new.password $file.new; mv $file.new $file`)
	f.run("vedette restart --only sentinels --yes") // makes the writer reconnect to a proxy
	f.run(steps[1])
	f.fails("REDISCLI_AUTH=$(cat old.password) vedette cli -e -h 10.0.0.2 -p 6379 ping", "WRONGPASS")
}

func switchSites(t *testing.T, f *fleet) {
	f.run(`for place in 10.0.0.1/east 10.0.0.2/east 10.0.0.3/west; do
		vedette cli -e -h ${place%/*} -p 6379 config set availability-zone ${place#*/}
		vedette cli -e -h ${place%/*} -p 6379 config rewrite
	done`)
	blocks := codeOf(t, "zones.md", "Standby site", "")
	declare, drill, _ := strings.Cut(blocks[0], "\n")
	f.run(declare)
	f.awaitHealthy()
	f.run(strings.TrimSpace(drill) + " --max-outage " + waitTimeout.String())
	f.run(blocks[1])
	if f.master() == "10.0.0.3" {
		t.Error("the master has stayed in the standby site")
	}
}

package hosts

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin"
)

// AwaitHealthy waits until the deployment consists of exactly the enabled hosts, and each set is healthy
// and in no-loss mode. Findings that merely count the test's own restarts and failovers are tolerated.
func (f *Fleet) AwaitHealthy() {
	f.T.Helper()
	f.Eventually(func() error {
		out, _ := f.Try("vedette status --json")
		var p admin.Snapshot
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&p); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		for _, w := range p.Warnings {
			if w.Health != admin.Healthy && !slices.Contains([]string{"failovers", "restarts", "link-breaks", "sync-again"}, w.Kind) || w.Kind == "line-ignored" {
				return errors.New(w.Text)
			}
		}
		if n := len(f.Hosts()); len(p.Masters) == 0 || slices.ContainsFunc(p.Masters, func(m admin.Master) bool { return len(m.Replicas) != n-1 }) || len(p.Sentinels) < n {
			return fmt.Errorf("want %d hosts: %s", n, out)
		}
		for _, m := range p.Masters {
			if err := f.checkNoLoss(m.Name); err != nil {
				return err
			}
		}
		return nil
	})
}

func (f *Fleet) checkNoLoss(set string) error {
	out, _ := f.Try("vedette cli -h " + f.Hosts()[0] + " -p 26379 sentinel master " + set)
	if !slices.Contains(strings.Fields(out), "safe") {
		return fmt.Errorf("the no-loss state of %s is not safe; SENTINEL MASTER replies:\n%s", set, out)
	}
	return nil
}

// CheckLogins verifies that no host locks out the operator, its own root user or applications, and that
// none admits a client without a password.
func (f *Fleet) CheckLogins() {
	f.T.Helper()
	for _, host := range f.Hosts() {
		script := `for port in 6379 26379; do
			vedette cli -e -h @ -p $port acl whoami | grep -qx admin
			ssh @ vedette cli -e -h @ -p $port acl whoami | grep -qx admin
		done
		for port in 6379 6380 26379; do
			vedette cli --profile vedette-deploy/application/profile -e -h @ -p $port ping | grep -qx PONG
			vedette cli --profile none --cacert vedette-deploy/tls/ca.crt --cert vedette-deploy/tls/operator.pem --key vedette-deploy/tls/operator.pem -h @ -p $port ping | grep -q NOAUTH
		done`
		if out, err := f.Try("set -x; " + strings.ReplaceAll(script, "@", host)); err != nil {
			f.T.Fatalf("%v: %s", err, out)
		}
	}
	f.CheckLocalProxy()
}

// CheckLocalProxy verifies that the local proxy serves both of its addresses, to clients with the
// password, and that its own user has no access to data.
func (f *Fleet) CheckLocalProxy() {
	f.T.Helper()
	f.Run(From("app1", `unset VEDETTE_PROFILE; secrets=hosts/app1/etc/vedette-proxy/mymaster/secrets
		for address in '-p 6379' '-s hosts/app1/var/lib/vedette-proxy/mymaster.sock'; do
			vedette cli -e $address --password-file vedette-deploy/application/secrets/server-default.password set greeting hello
			vedette cli $address get greeting | grep NOAUTH
			vedette cli $address --user local-proxy --password-file $secrets/server-local-proxy.password get greeting | grep NOPERM
		done`))
}

// CheckNoDenials fails if a host's data server or sentinel has denied the applications' user anything, even
// if the client ignored the error.
func (f *Fleet) CheckNoDenials(host string) {
	f.T.Helper()
	log, err := f.Try("for port in 6379 26379; do vedette cli -e -h " + host + " -p $port acl log; done")
	if err != nil || strings.Contains(log, "username\ndefault\n") {
		f.T.Fatalf("ACL LOG of %s: %v\n%s", host, err, log)
	}
}

// CheckRunningBinaries verifies that every unit runs the binary that is installed now.
func (f *Fleet) CheckRunningBinaries() {
	f.T.Helper()
	f.Run(OnEach(f.running(), `for pid in $(pidof vedette); do test /proc/$pid/exe -ef $(command -v vedette); done`))
}

// CheckStarts checks how often every data server and sentinel has been started, and that the local proxy
// has never been restarted.
func (f *Fleet) CheckStarts(want int) {
	f.T.Helper()
	for unit, n := range f.Starts() {
		if unit == localProxyUnit && n != 1 || unit != localProxyUnit && n != want {
			f.T.Errorf("%s was started %d times", unit, n)
		}
	}
}

const localProxyUnit = "app1 vedette-proxy-mymaster"

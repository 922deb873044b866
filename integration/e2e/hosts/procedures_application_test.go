package hosts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// localCounter connects to the local proxy with only a password. The returned function increments a
// counter on that connection, and fails the test on an error or an inexact count.
func localCounter(f *hosts.Fleet) func() {
	f.T.Helper()
	conn, err := link.Dial(f.T.Context(), "tcp", hosts.LocalProxy, f.LocalLogin("app1"))
	f.Check(err)
	f.T.Cleanup(func() { conn.Close() })
	key, want := fmt.Sprint("count:", time.Now().UnixNano()), int64(0)
	return func() {
		f.T.Helper()
		ctx, cancel := context.WithTimeout(f.T.Context(), harness.WaitTimeout)
		defer cancel()
		v, err := conn.Do(ctx, "INCR", key)
		if want++; err != nil || v.Int != want {
			f.T.Fatalf("INCR through the local proxy: %v, %v; want %d", v, err, want)
		}
	}
}

// The master's host loses power. A request behind the local proxy gets its reply
// while the host is still gone.
func loseMasterHost(_ *testing.T, f *hosts.Fleet) {
	increment, host := localCounter(f), f.Master()
	increment()
	f.PowerOff(host)
	increment()
	f.Run(hosts.InstallApplication)
	increment()
	f.PowerOn(host)
}

// A local proxy outlives all the hosts that its bundle lists.
func replaceEveryHost(_ *testing.T, f *hosts.Fleet) {
	f.Add("10.0.0.4", "10.0.0.5", "10.0.0.6")
	increment := localCounter(f)
	for n := 1; n <= 3; n++ {
		old, successor := fmt.Sprint("10.0.0.", n), fmt.Sprint("10.0.0.", n+3)
		f.Destroy(old)
		increment()
		f.Run("vedette init --replace "+old+" "+successor, "ssh "+successor+" vedette install - < vedette-deploy/bundles/"+successor+".tar")
		f.AwaitHealthy()
	}
	f.Run(hosts.InstallApplication)
	f.AwaitOutput("ssh app1 journalctl | grep 'configured sentinels'", "10.0.0.6:26379")
	increment()
	f.Run("ssh app1 systemctl restart vedette-proxy-mymaster", hosts.InstallApplication)
}

// A local proxy whose certificate has expired serves again after the renewal, without a restart.
func renewLocalProxy(t *testing.T, f *hosts.Fleet) {
	f.Run("cp -a vedette-deploy past")
	past, err := bundle.Open(filepath.Join(f.Dir, "past"))
	f.Check(err)
	f.Check(past.Save(time.Now().AddDate(-3, 0, 0), false))
	f.Fails("ssh app1 vedette install - < past/bundles/application.tar", "certificate is not valid", "Nothing was changed")
	f.Run("tar -xOf past/bundles/application.tar tls/proxy.pem > hosts/app1/etc/vedette-proxy/mymaster/tls/proxy.pem")
	f.Eventually(func() error {
		f.Run("vedette cli -e -h 10.0.0.1 -p 6379 client kill user local-proxy") // an open tunnel needs no certificate
		if out, err := f.Try("timeout 5 ssh app1 vedette cli -p 6379 ping | grep NOAUTH"); err == nil {
			return fmt.Errorf("the proxy still uses the valid certificate: %s", out)
		}
		return nil
	})
	f.Run("vedette init --renew", hosts.InstallApplication)
	f.CheckLocalProxy()
	f.CheckStarts(1)

	// A first installation with a stale password changes nothing.
	f.Check(os.WriteFile(filepath.Join(f.Dir, "past/secrets/server-local-proxy.password"), []byte("stale"), 0o600))
	f.Run("vedette init --renew --dir past")
	f.Fails(`vedette install past/bundles/application.tar --root second --port 8379`, "secrets/server-local-proxy.password", "Nothing was changed")
}

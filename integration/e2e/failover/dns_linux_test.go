package failover

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/harness"
	wire "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// The hosts have names, DNS is down, and the master's host fails. The remaining replica, a proxy and the backup
// must all reach the new master. Without TLS, only run IDs identify the servers.
func TestFailoverDuringDNSOutage(t *testing.T) {
	for name, c := range map[string]struct {
		without reference.Features
		outage  sandbox.DNSState
		proxy   []string
	}{
		"TLS, DNS fails":       {0, sandbox.DNSFails, []string{"--lend-certificate"}},
		"plaintext, DNS hangs": {reference.TLS, sandbox.DNSHangs, nil},
	} {
		t.Run(name, func(t *testing.T) {
			network := harness.NewNetwork(t, 3)
			dns, err := network.ServeDNS()
			harness.Must(t, err)
			t.Cleanup(dns.Close)
			for i, ip := range network.IPs {
				network.IPs[i] = sandbox.NameOf(ip)
			}
			s := harness.StartSet(t, harness.On(network), harness.Without(c.without), harness.NoSyncDelay)
			s.AwaitNoLossState("safe")
			// Without tunnels, the proxy has no connection to the replicas before the failover.
			s.StartTool(append([]string{"proxy", "--master", harness.MasterName, "--port", "7000", "--no-tunnels"}, c.proxy...)...)
			s.StartTool("backup", "run", t.TempDir())
			awaitService := func(master *harness.Process) {
				harness.Eventually(t, func() error { return writeThrough(t.Context(), network.Hub, "127.0.0.1:7000", s.Password()) })
				harness.Eventually(t, func() error {
					if r, err := harness.Query(master, "INFO", "replication"); !strings.Contains(r.Text, "connected_observers:1") {
						return fmt.Errorf("the backup does not follow %s (%v)", master.Name, err)
					}
					return nil
				})
			}
			awaitService(s.Servers[0])

			dns.Set(c.outage)
			time.Sleep(resolver.TTL) // not a wait for an event: cached answers would hide the outage
			s.Servers[0].Kill()
			s.Sentinels[0].Kill()
			master := s.AwaitMaster(s.Servers[0])
			awaitService(master)
			if c.without == 0 { // its certificate still identifies a server that has restarted
				s.Servers[0].Start()
			}
			harness.Eventually(t, func() error { return s.CheckTopology(master) })
		})
	}
}

func writeThrough(ctx context.Context, from *sandbox.Host, proxy, password string) error {
	ctx, cancel := context.WithTimeout(ctx, hang.Timeout)
	defer cancel()
	c, err := wire.Dial(ctx, "tcp", proxy, wire.Options{Dial: from.Dial, Password: password})
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do(ctx, "INCR", "writes")
	return err
}

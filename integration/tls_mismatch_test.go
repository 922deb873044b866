package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// When only one side of a connection uses TLS, the connecting replica or sentinel reports the mismatch,
// whether the server is Vedette or Redis.
func TestTLSMismatchIsReported(t *testing.T) {
	t.Parallel()
	ca := testca.New(t)
	cert, key := ca.Issue("node", time.Hour)
	certificate := []string{"--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca.File}
	const weUseTLS = "its port does not use TLS, but the connection was made with TLS"
	for name, begin := range map[string]func(*testing.T, ...string) *process{"ours": startVedette, "Redis's": startRedis} {
		t.Run(name, func(t *testing.T) {
			tlsPort := freePort(t)
			master := begin(t, append(certificate, "--tls-port", strconv.Itoa(tlsPort))...)
			peerUsesTLS := "its port requires TLS"
			if name == "ours" { // the replica logs the error reply of the master
				peerUsesTLS = "this port speaks TLS"
			}
			logs := map[*process]string{
				startVedette(t, "--replicaof", "127.0.0.1", strconv.Itoa(tlsPort)):                                                         peerUsesTLS,
				startVedette(t, append(certificate, "--tls-replication", "yes", "--replicaof", "127.0.0.1", strconv.Itoa(master.Port))...): weUseTLS,
			}
			sentinel := startSentinelsFor(t, tlsPort)[0]
			eventually(t, func() error {
				if why, err := query(sentinel, "SENTINEL", "WHY", setName); err != nil || !strings.Contains(why.raw, "its port requires TLS") {
					return fmt.Errorf("a sentinel says %s %v", why.raw, err)
				}
				for p, want := range logs {
					if !strings.Contains(p.out.String(), want) {
						return fmt.Errorf("a replica says %s", p.out)
					}
				}
				return nil
			})
		})
	}
}

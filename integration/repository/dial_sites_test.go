package repository

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// A failover must not need DNS. So every file in which a role reaches the system's dialer or resolver says why
// that is safe.
func TestRolesDialThroughTheResolver(t *testing.T) {
	reasons := map[string]string{
		"server/internal/transport/transport.go":     "MIGRATE, whose target is not a member",
		"server/internal/transport/source_dialer.go": "below the resolver: replication, heartbeats, the cluster bus, slot migration",
		"sentinel/sentinel.go":                       "below the resolver: links, heartbeats, Raft, settings, drains, the embedded proxy",
		"sentinel/commands_sentinel_proxy.go":        "below the resolver: relays",
		"sentinel/internal/peerconn/transport.go":    "a default that the sentinel replaces",
		"proxy/endpoint.go":                          "below the resolver: clients, tunnels, heartbeats, probes",
		"proxy/self_check.go":                        "only reports what clients would see",
		"cli/internal/daemon/tls.go":                 "below the resolvers of the sentinel and the proxy",
		"backup/internal/objects/s3_transport.go":    "the object store, which is not a member",
	}
	role := regexp.MustCompile(`^(server|replication|sentinel|proxy|backup|cli/internal/daemon|internal/(heartbeat|discovery))/.*\.go$`)
	direct := regexp.MustCompile(`(?m)^[^/\n]*\b(net\.(Dial|Lookup|Resolve|DefaultResolver)|tls\.Dial)`)
	for _, file := range allFiles(t) {
		if !role.MatchString(file) || strings.HasSuffix(file, "_test.go") {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !direct.Match(text) {
			continue
		}
		if reasons[file] == "" {
			t.Errorf("%s dials or resolves by itself: use the role's dialer, which has internal/resolver", file)
		}
		delete(reasons, file)
	}
	for file := range reasons {
		t.Errorf("%s no longer needs its entry", file)
	}
}

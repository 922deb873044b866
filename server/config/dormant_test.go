package config

import (
	"strings"
	"testing"
)

// What another directive switches off is named, with the reason. This list is complete: a new
// directive that counts with another one only belongs into dependencies.
func TestDormant(t *testing.T) {
	for text, want := range map[string]string{
		"requirepass x\naclfile /a":                       "requirepass (the aclfile says what the default user needs)",
		"min-replicas-to-write 1\nmin-replicas-max-lag 0": "min-replicas-to-write (min-replicas-max-lag 0 switches it off)",
		"appendfsync always":                              "appendfsync (it counts with appendonly yes only)",
		"tls-cert-file /a\ntls-key-file /b":               "tls-cert-file, tls-key-file (it counts with tls-port, tls-replication or tls-cluster only)",
		"masteruser x":                                    "masteruser (it counts with masterauth only)",
		"maxmemory-policy allkeys-lru":                    "maxmemory-policy (it counts with maxmemory only)",
		"maxmemory-clients 5%":                            "maxmemory-clients (a percentage counts with maxmemory only)",

		"requirepass x\nappendfsync everysec":                               "",
		"min-replicas-to-write 1\nmin-replicas-max-lag 3":                   "",
		"appendonly yes\nappendfsync always":                                "",
		"tls-port 1\ntls-cert-file /a":                                      "",
		"tls-cert-file /a\ntls-cluster yes":                                 "",
		"maxmemory 1gb\nmaxmemory-policy allkeys-lru\nmaxmemory-clients 5%": "",
		"maxmemory-policy allkeys-lfu":                                      "",
		"cluster-secret x":                                                  "cluster-secret (it counts with cluster-enabled yes only)",
		"maxmemory-clients 5mb":                                             "",
	} {
		c, err := loadText(t, text)
		if err != nil {
			t.Fatal(err)
		}
		var named []string
		for _, d := range c.Dormant() {
			named = append(named, d.String())
		}
		if got := strings.Join(named, "; "); got != want {
			t.Errorf("%q: named are %q\nwant %q", text, got, want)
		}
	}
	c := New()
	for _, dep := range dependencies() {
		for _, name := range strings.Fields(dep.on) {
			if c.byName[name] == nil {
				t.Errorf("there is no directive %s", name)
			}
		}
	}
}

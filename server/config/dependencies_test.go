package config

import (
	"strings"
	"testing"
)

// Directives disabled by another directive are reported with the reason. Any new directive that depends
// on another must be added to dependencies.
func TestUnmetDependencies(t *testing.T) {
	for text, want := range map[string]string{
		"requirepass x\naclfile /a":                       "requirepass (aclfile overrides the default user's password)",
		"min-replicas-to-write 1\nmin-replicas-max-lag 0": "min-replicas-to-write (disabled by min-replicas-max-lag 0)",
		"appendfsync always":                              "appendfsync (requires appendonly yes)",
		"tls-cert-file /a\ntls-key-file /b":               "tls-cert-file, tls-key-file (requires tls-port, tls-replication or tls-cluster)",
		"masteruser x":                                    "masteruser (requires masterauth)",
		"maxmemory-policy allkeys-lru":                    "maxmemory-policy (requires maxmemory)",
		"maxmemory-clients 5%":                            "maxmemory-clients (a percentage requires maxmemory)",

		"requirepass x\nappendfsync everysec":                               "",
		"min-replicas-to-write 1\nmin-replicas-max-lag 3":                   "",
		"appendonly yes\nappendfsync always":                                "",
		"tls-port 1\ntls-cert-file /a":                                      "",
		"tls-cert-file /a\ntls-cluster yes":                                 "",
		"maxmemory 1gb\nmaxmemory-policy allkeys-lru\nmaxmemory-clients 5%": "",
		"maxmemory-policy allkeys-lfu":                                      "",
		"cluster-secret x":                                                  "cluster-secret (requires cluster-enabled yes)",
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
			t.Errorf("%q: reported %q\nwant %q", text, got, want)
		}
	}
	c := New()
	for _, dep := range dependencies() {
		for name := range strings.FieldsSeq(dep.directives) {
			if c.byName[name] == nil {
				t.Errorf("there is no directive %s", name)
			}
		}
	}
}

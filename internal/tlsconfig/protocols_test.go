package tlsconfig

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// Unsupported entries in OpenSSL-style lists are tolerated, but nothing that a list excludes is ever
// enabled.
func TestListsForOpenSSL(t *testing.T) {
	const all = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
	ca := testca.New(t)
	for _, c := range []struct {
		protocols, ciphers, suites string
		least, most                uint16 // expected range of TLS versions
		remark, refusal            string
	}{
		{"", "", "", tls.VersionTLS12, tls.VersionTLS13, "", ""},
		{"TLSv1.1 TLSv1.2", "", "", tls.VersionTLS12, tls.VersionTLS12, "TLSv1.1 ignored: insecure", ""},
		{"TLSv1 TLSv1.3", "", "", tls.VersionTLS13, tls.VersionTLS13, "TLSv1 ignored: insecure", ""},
		{"TLSv1 TLSv1.1", "", "", 0, 0, "", "Use 'TLSv1.2' or 'TLSv1.3'"},
		{"", "", all, tls.VersionTLS12, tls.VersionTLS13, "", ""},
		{"", "", all + ":TLS_AES_128_CCM_SHA256", tls.VersionTLS12, tls.VersionTLS13, "TLS_AES_128_CCM_SHA256 is not supported", ""},
		{"", "", "TLS_AES_256_GCM_SHA384", 0, 0, "", "TLS_AES_128_GCM_SHA256 and TLS_CHACHA20_POLY1305_SHA256 cannot be disabled"},
		{"TLSv1.2", "", "TLS_AES_256_GCM_SHA384", tls.VersionTLS12, tls.VersionTLS12, "", ""},
		{"", "DHE-RSA-AES128-GCM-SHA256:HIGH", "", tls.VersionTLS12, tls.VersionTLS13, "unsupported entries: DHE-RSA-AES128-GCM-SHA256", ""},
		{"", "DHE-RSA-AES128-GCM-SHA256", "", tls.VersionTLS13, tls.VersionTLS13, "only TLS 1.3 is enabled", ""},
		{"TLSv1.2", "DHE-RSA-AES128-GCM-SHA256", "", 0, 0, "", "matches none"},
		{"", "XYZ", "", 0, 0, "", "matches none"},
		{"TLSv1.3", "DHE-RSA-AES128-GCM-SHA256", "", tls.VersionTLS13, tls.VersionTLS13, "", ""},
	} {
		f := files(ca, "a")
		f.Protocols, f.Ciphers, f.CipherSuites = c.protocols, c.ciphers, c.suites
		id, err := Open(f)
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%+v: %v", c, err)
			continue
		}
		conf, warnings := id.current.Load().server, strings.Join(id.Remarks(), "\n")
		if conf.MinVersion != c.least || conf.MaxVersion != c.most {
			t.Errorf("%+v: versions %x to %x", c, conf.MinVersion, conf.MaxVersion)
		}
		if !strings.Contains(warnings, c.remark) || c.remark == "" && warnings != "" {
			t.Errorf("%+v: warnings %q", c, warnings)
		}
	}
}

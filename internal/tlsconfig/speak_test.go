package tlsconfig

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// Lists written for OpenSSL may name more than there is here. Nothing is spoken that they exclude.
func TestListsForOpenSSL(t *testing.T) {
	const all = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
	ca := testca.New(t)
	for _, c := range []struct {
		protocols, ciphers, suites string
		least, most                uint16 // what is spoken
		remark, refusal            string
	}{
		{"", "", "", tls.VersionTLS12, tls.VersionTLS13, "", ""},
		{"TLSv1.1 TLSv1.2", "", "", tls.VersionTLS12, tls.VersionTLS12, "TLSv1.1 can be broken", ""},
		{"TLSv1 TLSv1.3", "", "", tls.VersionTLS13, tls.VersionTLS13, "TLSv1 can be broken", ""},
		{"TLSv1 TLSv1.1", "", "", 0, 0, "", "'TLSv1.2' and 'TLSv1.3' are"},
		{"", "", all, tls.VersionTLS12, tls.VersionTLS13, "", ""},
		{"", "", all + ":TLS_AES_128_CCM_SHA256", tls.VersionTLS12, tls.VersionTLS13, "TLS_AES_128_CCM_SHA256 is not offered", ""},
		{"", "", "TLS_AES_256_GCM_SHA384", 0, 0, "", "TLS_AES_128_GCM_SHA256 and TLS_CHACHA20_POLY1305_SHA256 would be offered, too"},
		{"TLSv1.2", "", "TLS_AES_256_GCM_SHA384", tls.VersionTLS12, tls.VersionTLS12, "", ""},
		{"", "DHE-RSA-AES128-GCM-SHA256:HIGH", "", tls.VersionTLS12, tls.VersionTLS13, "left out: DHE-RSA-AES128-GCM-SHA256", ""},
		{"", "DHE-RSA-AES128-GCM-SHA256", "", tls.VersionTLS13, tls.VersionTLS13, "TLS 1.3 is spoken alone", ""},
		{"TLSv1.2", "DHE-RSA-AES128-GCM-SHA256", "", 0, 0, "", "leaves none"},
		{"", "XYZ", "", 0, 0, "", "leaves none"},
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
		conf, remarks := id.now.Load().server, strings.Join(id.Remarks(), "\n")
		if conf.MinVersion != c.least || conf.MaxVersion != c.most {
			t.Errorf("%+v: speaks %x to %x", c, conf.MinVersion, conf.MaxVersion)
		}
		if !strings.Contains(remarks, c.remark) || c.remark == "" && remarks != "" {
			t.Errorf("%+v: says %q", c, remarks)
		}
	}
}

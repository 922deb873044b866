package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

func TestProxyPort(t *testing.T) {
	for lines, want := range map[string]string{
		"":                                "",
		"sentinel proxy-port n x":         "must be a number",
		"sentinel proxy-port n 6380":      "already used",
		"sentinel http-port 6380":         "already used",
		"tls-replication yes":             "proxy-lend-certificate",
		"tls-replication yes\ntls-port 1": "",
		"tls-replication yes\ntls-port 1\ntls-auth-clients no":     "proxy-lend-certificate",
		"tls-replication yes\nsentinel proxy-lend-certificate yes": "",
	} {
		text := "sentinel proxy-port m 6380\n" + lines
		ds, _ := conf.Parse("sentinel.conf", text)
		c, err := NewConf("sentinel.conf", ds)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", lines, err, want)
		}
		if err != nil {
			continue
		}
		if got := string(c.rewriteText(text, State{Config: c.Config, Agreed: &failover.Agreed{}})); !strings.HasPrefix(got, text) || c.Config.ProxyPorts["m"] != 6380 {
			t.Errorf("%q: ports %v, rewritten as %q", lines, c.Config.ProxyPorts, got)
		}
	}
}

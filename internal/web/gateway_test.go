package web

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// DNS rebinding protection also covers requests through a published container port.
func TestPublishedPortIsGuarded(t *testing.T) {
	if got := defaultRoute("Iface\tDestination\tGateway\neth0\t00000000\t010011AC\t0003\n"); got.String() != "172.17.0.1" {
		t.Errorf("the gateway is %v", got)
	}
	router := gateway()
	if !router.IsValid() {
		skip.Unsupported(t, "no default route here")
	}
	for host, want := range map[string]bool{"evil.example:8379": true, "127.0.0.1:8379": false, "localhost:8379": false, "sentinel1:8379": false} {
		r := httptest.NewRequest(http.MethodGet, "http://"+host+"/", nil)
		r.RemoteAddr = net.JoinHostPort(router.String(), "40000")
		if got := mayBeDNSRebinding(r); got != want {
			t.Errorf("mayBeDNSRebinding(%s) = %v", host, got)
		}
		r.RemoteAddr = "192.0.2.7:40000"
		if mayBeDNSRebinding(r) {
			t.Errorf("%s was rejected for a remote client", host)
		}
	}
}

package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// A registration alone gets a proxy no credentials, and no tool connects to another host's local proxy.
func TestClassifyProxies(t *testing.T) {
	const remote, local = "10.0.0.1:26379", "127.0.0.1:26379"
	all := []registeredProxy{
		{addr: "10.0.0.1:6380", sentinel: "10.0.0.2:26379"},
		{addr: "10.0.0.1:6380", sentinel: remote, embedded: true},
		{addr: "listed:6380", sentinel: remote},
		{addr: "unknown:6380", sentinel: remote},
		{addr: "unknown:6380", sentinel: local},
		{addr: "127.0.0.1:6381", sentinel: local, local: true},
		{addr: "127.0.0.1:6382", sentinel: remote, embedded: true},
		{addr: "application:6379", sentinel: remote, local: true},
		{addr: "socket-only:0", sentinel: remote},
		{addr: ":6380", sentinel: remote, embedded: true},
	}
	const (
		open    = "{[10.0.0.1:6380 127.0.0.1:6381 listed:6380 unknown:6380] []}"
		guarded = "{[10.0.0.1:6380 listed:6380] [127.0.0.1:6381 unknown:6380]}"
	)
	present := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return nil, nil }
	for name, tt := range map[string]struct {
		node client.Options
		want string
	}{
		"no credentials":        {client.Options{}, open},
		"TLS without identity":  {client.Options{TLS: &tls.Config{}}, open},
		"password":              {client.Options{Password: "x"}, guarded},
		"certificate":           {client.Options{TLS: &tls.Config{Certificates: make([]tls.Certificate, 1)}}, guarded},
		"certificate on demand": {client.Options{TLS: &tls.Config{GetClientCertificate: present}}, guarded},
		"reloaded credentials":  {client.Options{Reload: func(o client.Options) client.Options { return o }}, guarded},
	} {
		a := Access{Node: tt.node, Listed: func(addr string) bool { return addr == "listed:6380" }}
		if got := fmt.Sprint(a.classifyProxies(all)); got != tt.want {
			t.Errorf("%s: %s, want %s", name, got, tt.want)
		}
	}
}

func TestOnlyLoopbackIsReachedWithoutTLS(t *testing.T) {
	errDialed, plaintext := errors.New("dialed"), tlsconfig.TLSMismatchError{}
	a := Access{Node: client.Options{TLS: new(tls.Config), Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errDialed }}}
	for addr, err := range map[string]error{"192.0.2.1:6379": plaintext, "127.0.0.1:1": errDialed, "127.0.0.1:2": nil} {
		if got, isLocal := a.ForLocalProxy(addr, err); isLocal || got.Node.TLS == nil {
			t.Errorf("%s is reached without TLS after %v", addr, err)
		}
	}
	local, isLocal := a.ForLocalProxy("127.0.0.1:6379", plaintext)
	for addr, allowed := range map[string]bool{"127.0.0.1:6401": true, "192.0.2.1:6401": false} {
		if _, err := local.Node.Dial(t.Context(), "tcp", addr); !isLocal || local.Node.TLS != nil || errors.Is(err, errDialed) != allowed {
			t.Errorf("%s: %v", addr, err)
		}
	}
}

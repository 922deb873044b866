package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// ClientConfig accepts any server signed by the configured CA, and checks the name only if ServerName
// is set.
func TestClientConfig(t *testing.T) {
	ours, theirs := testca.New(t), testca.New(t)
	server := open(t, files(ours, "server"))
	cert, key := ours.Issue("tool", time.Hour)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	tool := Files{CACert: ours.File, Cert: cert, Key: key}
	for name, test := range map[string]struct {
		o  ClientOptions
		ok bool
	}{
		"trusted CA":            {ClientOptions{Files: tool}, true},
		"matching name":         {ClientOptions{Files: tool, ServerName: "localhost"}, true},
		"another name":          {ClientOptions{Files: tool, ServerName: "other"}, false},
		"untrusted CA":          {ClientOptions{Files: Files{CACert: theirs.File, Cert: cert, Key: key}}, false},
		"system roots":          {ClientOptions{Files: Files{Cert: cert, Key: key}, ServerName: "localhost"}, false},
		"no client certificate": {ClientOptions{Files: Files{CACert: ours.File}}, false},
		"anybody":               {ClientOptions{Files: Files{Cert: cert, Key: key}, Insecure: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			conf, err := ClientConfig(test.o)
			if err != nil {
				t.Fatal(err)
			}
			served := make(chan error, 1)
			go func() {
				nc, err := ln.Accept()
				if err == nil {
					nc, err = server.Greet(t.Context(), nc)
				}
				if err == nil {
					_, err = nc.Write([]byte("x"))
					nc.Close()
				}
				served <- err
			}()
			nc, err := net.Dial("tcp", ln.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			_, err = tls.Client(nc, conf).Read(make([]byte, 1)) // a rejected client certificate shows up on the first read
			if (err == nil) != test.ok {
				t.Error(err)
			}
			nc.Close()
			<-served
		})
	}
	if _, err := ClientConfig(ClientOptions{Files: Files{Cert: cert}}); err == nil {
		t.Error("a certificate without its key was accepted")
	}
}

func TestClientCacheFollowsTheFiles(t *testing.T) {
	ca, cache := testca.New(t), new(ClientCache)
	o := ClientOptions{Files: files(ca, "one")}
	leaf := func() *x509.Certificate {
		t.Helper()
		conf, err := cache.Config(o)
		if err != nil {
			t.Fatal(err)
		}
		own, _ := conf.GetClientCertificate(nil)
		return own.Leaf
	}
	if first := leaf(); leaf() != first {
		t.Error("unchanged files were parsed again")
	}
	cert, key := ca.Issue("two", time.Hour)
	if err := errors.Join(os.Rename(cert, o.Cert), os.Rename(key, o.Key)); err != nil {
		t.Fatal(err)
	}
	if name := leaf().Subject.CommonName; name != "two" {
		t.Errorf("got the certificate %q after a renewal", name)
	}
	o.Cert, o.Key = ca.Issue("three", time.Hour)
	if name := leaf().Subject.CommonName; name != "three" {
		t.Errorf("got the certificate %q after a change of the options", name)
	}
	if err := os.Remove(o.CACert); err != nil {
		t.Fatal(err)
	}
	if _, err := cache.Config(o); err == nil {
		t.Error("a missing CA file went unnoticed")
	}
}

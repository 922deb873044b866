package client

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// A TLS mismatch is detected in both directions within the caller's deadline. This takes a probe
// connection: a plaintext port ignores a ClientHello while waiting for a newline, and a TLS port just
// closes a plaintext connection.
func TestTLSMismatch(t *testing.T) {
	ctx := func(t *testing.T) context.Context {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		t.Cleanup(cancel)
		return ctx
	}
	synctest.Test(t, func(t *testing.T) {
		o := options(serve(t, func(c net.Conn) {
			if _, err := bufio.NewReader(c).ReadString('\n'); err == nil {
				io.WriteString(c, "-NOAUTH Authentication required.\r\n")
			}
		}))
		o.TLS = &tls.Config{InsecureSkipVerify: true}
		if _, err := Dial(ctx(t), "tcp", serverAddr, o); err == nil || !strings.HasSuffix(err.Error(), ": its port does not use TLS, but the connection was made with TLS") {
			t.Error(err)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		for _, peerUsesTLS := range []bool{true, false} {
			c, err := Dial(ctx(t), "tcp", serverAddr, options(serve(t, func(c net.Conn) {
				if peerUsesTLS {
					_ = tls.Server(c, &tls.Config{}).Handshake() // fails with a TLS alert, since there is no certificate
				}
				c.Close()
			})))
			if err != nil {
				t.Fatal(err)
			}
			var mismatch tlsconfig.TLSMismatchError
			if _, err := c.Do(t.Context(), "PING"); err == nil || errors.As(err, &mismatch) != peerUsesTLS || mismatch.PeerUsesTLS != peerUsesTLS {
				t.Errorf("err = %v, server uses TLS: %v", err, peerUsesTLS)
			}
		}
	})
}

// Dial connects over TLS and verifies the server's certificate.
func TestTLS(t *testing.T) {
	cert, pool := selfSigned(t)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{cert}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				if _, err := bufio.NewReader(c).ReadString('\n'); err == nil {
					io.WriteString(c, "+PONG\r\n")
				}
			}()
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), hang.Timeout)
	defer cancel()
	c, err := Dial(ctx, "tcp", l.Addr().String(), Options{TLS: &tls.Config{RootCAs: pool}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if v, err := c.Do(ctx, "PING"); v.Text() != "PONG" || err != nil {
		t.Error(v, err)
	}
	if _, err := Dial(ctx, "tcp", l.Addr().String(), Options{TLS: &tls.Config{}}); err == nil {
		t.Error("an unknown CA was accepted")
	}
}

func selfSigned(t *testing.T) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotAfter:     time.Now().Add(time.Hour),
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA:         true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(parsed)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pool
}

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

	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// A port without TLS never answers a handshake: it waits for the end of a line. One with TLS
// closes a plain connection. A second connection finds out, in the time that the caller gives.
func TestTLSOnOneSide(t *testing.T) {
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
		if _, err := Dial(ctx(t), "tcp", serverAddr, o); err == nil || !strings.HasSuffix(err.Error(), ": it speaks no TLS on this port, and this side does") {
			t.Error(err)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		for _, theyUseTLS := range []bool{true, false} {
			c, err := Dial(ctx(t), "tcp", serverAddr, options(serve(t, func(c net.Conn) {
				if theyUseTLS {
					_ = tls.Server(c, &tls.Config{}).Handshake() // without a certificate it says no, in TLS
				}
				c.Close()
			})))
			if err != nil {
				t.Fatal(err)
			}
			var language tlsconfig.LanguageError
			if _, err := c.Do(t.Context(), "PING"); err == nil || errors.As(err, &language) != theyUseTLS || language.TheyUseTLS != theyUseTLS {
				t.Errorf("%v, and it uses TLS: %v", err, theyUseTLS)
			}
		}
	})
}

// Over TLS, with the server's name verified.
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
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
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
		t.Error("an unknown authority was accepted")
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

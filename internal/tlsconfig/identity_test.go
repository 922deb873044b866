package tlsconfig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/youmark/pkcs8"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// files returns the settings of a server that has a certificate from ca and requires client
// certificates.
func files(ca *testca.CA, name string) Files {
	cert, key := ca.Issue(name, time.Hour)
	return Files{Cert: cert, Key: key, CACert: ca.File, ClientAuth: tls.RequireAndVerifyClientCert}
}

func open(t *testing.T, f Files) *Identity {
	t.Helper()
	id, err := Open(f)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// connect connects client to server, transfers one byte, and returns the common name of the server's
// certificate.
func connect(t *testing.T, server, client *Identity) (name string, err error) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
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
	nc, err := client.Dialer(new(net.Dialer).DialContext)(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		return "", err
	}
	defer nc.Close()
	if _, err := io.ReadAll(nc); err != nil {
		return "", err // with TLS 1.3, a rejected client certificate shows up here
	}
	return nc.(*tls.Conn).ConnectionState().PeerCertificates[0].Subject.CommonName, <-served
}

// Each side must present a valid certificate signed by a CA that the other trusts.
func TestMutualTLS(t *testing.T) {
	ours, theirs := testca.New(t), testca.New(t)
	a, b, untrusted := open(t, files(ours, "a")), open(t, files(ours, "b")), open(t, files(theirs, "c"))
	if name, err := connect(t, a, b); name != "a" || err != nil {
		t.Errorf("connect = %q, %v", name, err)
	}
	if _, err := connect(t, a, untrusted); err == nil {
		t.Error("an untrusted client was accepted")
	}
	if _, err := connect(t, untrusted, a); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("untrusted server: %v", err)
	}
	expired := files(ours, "old")
	expired.Cert, expired.Key = ours.Issue("old", -time.Minute)
	if _, err := connect(t, open(t, expired), b); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("an expired certificate: %v", err)
	}
}

// Outgoing connections use the client certificate, whose key can have its own password.
func TestClientCertificate(t *testing.T) {
	ours := testca.New(t)
	f := files(testca.New(t), "server's")
	f.CACert = ours.File
	f.ClientCert, f.ClientKey = ours.Issue("client's", time.Hour)
	f.ClientKey, f.ClientKeyPass = encrypted(t, f.ClientKey, "secret"), "secret"
	if name, err := connect(t, open(t, files(ours, "a")), open(t, f)); name != "a" || err != nil {
		t.Errorf("connect = %q, %v", name, err)
	}
	f.ClientKeyPass = "wrong"
	if _, err := Open(f); err == nil {
		t.Error("a wrong password was accepted")
	}
}

// DescribeCertError describes problems with either side's certificate, and returns "" for other errors.
func TestDescribeCertError(t *testing.T) {
	ours := testca.New(t)
	good, untrusted := open(t, files(ours, "good")), open(t, files(testca.New(t), "stranger"))
	old := files(ours, "old")
	old.Cert, old.Key = ours.Issue("old", -time.Minute)
	expired := open(t, old)
	for _, c := range []struct {
		server, client *Identity
		want           string
	}{
		{expired, good, "its TLS certificate expired on 2"},
		{untrusted, good, "signed by an untrusted CA"},
		{good, expired, "does not accept the TLS certificate of this side: "},
		{good, good, ""},
	} {
		_, err := connect(t, c.server, c.client)
		if got := DescribeCertError(err); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%v is %q, want %q", err, got, c.want)
		}
	}
	if got := DescribeCertError(io.EOF); got != "" {
		t.Error(got)
	}
}

// SniffTLS detects TLS from the first byte without consuming it.
func TestSniffTLS(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for sent, want := range map[string]bool{"\x16\x03\x01": true, "*1\r\n": false, "": false} {
		client, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(client, sent)
		client.Close()
		if got := SniffTLS(server); got != want {
			t.Errorf("%q: %v", sent, got)
		}
		if got, err := io.ReadAll(server); string(got) != sent || err != nil {
			t.Errorf("sent %q, read %q, %v", sent, got, err)
		}
		server.Close()
	}
}

// New certificates take effect on the next handshake. Invalid files leave the old ones in use and are
// retried.
func TestRefresh(t *testing.T) {
	ca := testca.New(t)
	f := files(ca, "one")
	server, client := open(t, f), open(t, files(ca, "client"))
	if changed, err := server.Refresh(); changed || err != nil {
		t.Fatalf("nothing changed: %v, %v", changed, err)
	}
	good, _ := os.ReadFile(f.Cert)
	if err := os.WriteFile(f.Cert, good[:len(good)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	if changed, err := server.Refresh(); changed || err == nil {
		t.Errorf("half a file: %v, %v", changed, err)
	}
	if name, err := connect(t, server, client); name != "one" || err != nil {
		t.Errorf("meanwhile %q, %v", name, err)
	}
	replace := func(cert, key string) {
		for from, to := range map[string]string{cert: f.Cert, key: f.Key} {
			if err := os.Rename(from, to); err != nil {
				t.Fatal(err)
			}
		}
	}
	replace(ca.Issue("late", -time.Minute))
	if changed, err := server.Refresh(); changed || err == nil || !strings.Contains(err.Error(), "expired on") {
		t.Errorf("an expired certificate: %v, %v", changed, err)
	}
	replace(ca.Issue("two", 10*time.Hour))
	if changed, err := server.Refresh(); !changed || err != nil {
		t.Errorf("new files: %v, %v", changed, err)
	}
	if name, err := connect(t, server, client); name != "two" || err != nil {
		t.Errorf("afterwards %q, %v", name, err)
	}
	if left := time.Until(server.Expires()); left < 9*time.Hour {
		t.Errorf("expires in %v", left)
	}
}

// Open rejects invalid settings with an error that names the file or value.
func TestBadFiles(t *testing.T) {
	ca := testca.New(t)
	for want, change := range map[string]func(*Files){
		"Failed to load certificate: open /nowhere": func(f *Files) { f.Cert = "/nowhere" },
		"does not match":                               func(f *Files) { _, f.Key = ca.Issue("other", time.Hour) },
		"TLSv1 and TLSv1.1 ignored: insecure":          func(f *Files) { f.Protocols = "TLSv1 TLSv1.1" },
		"Invalid tls-protocols":                        func(f *Files) { f.Protocols = "SSLv3" },
		"matches none of the supported suites: ECDHE-": func(f *Files) { f.Ciphers, f.Protocols = "RC4-MD5", "TLSv1.2" },
		"no CA certificate":                            func(f *Files) { f.CACert = f.Key },
		"expected a certificate, found PRIVATE":        func(f *Files) { f.Cert = f.Key },
		"tls-key-file-pass is not set":                 func(f *Files) { f.Key = encrypted(t, f.Key, "secret") },
		"incorrect password":                           func(f *Files) { f.Key, f.KeyPass = encrypted(t, f.Key, "secret"), "x" },
		"": func(f *Files) { // certificate and key in one file
			f.Key, f.KeyPass, f.Protocols = encrypted(t, f.Key, "secret"), "secret", "tlsv1.3"
			cert, _ := os.ReadFile(f.Cert)
			key, _ := os.ReadFile(f.Key)
			if err := os.WriteFile(f.Cert, append(cert, key...), 0o600); err != nil {
				t.Fatal(err)
			}
			f.Key = f.Cert
		},
	} {
		f := files(ca, "a")
		change(&f)
		_, err := Open(f)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// encrypted writes a password-protected copy of a key file and returns its path.
func encrypted(t *testing.T, path, pass string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	der, err := pkcs8.MarshalPrivateKey(key, []byte(pass), nil)
	if err != nil {
		t.Fatal(err)
	}
	path += ".encrypted"
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A stalled handshake fails when its context is canceled.
func TestHandshakeCanceled(t *testing.T) {
	id := open(t, files(testca.New(t), "a"))
	near, far := net.Pipe()
	defer far.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := id.Greet(ctx, near); err == nil {
		t.Error("handshake with an unresponsive client succeeded")
	}
}

package tlsconfig

import (
	"bytes"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// concatFiles concatenates files into a temporary file and returns its path.
func concatFiles(t *testing.T, paths ...string) string {
	t.Helper()
	var all []byte
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	path := filepath.Join(t.TempDir(), "joined.pem")
	if err := os.WriteFile(path, all, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// serverHandshake connects a client that uses conf and returns the server's handshake error.
func serverHandshake(t *testing.T, server *Identity, conf *tls.Config) error {
	t.Helper()
	near, far := net.Pipe()
	defer far.Close()
	go func() {
		client := tls.Client(far, conf)
		_ = client.Handshake()
		_, _ = client.Read(make([]byte, 1)) // consume any alert, so the server's write does not block
	}()
	_, err := server.Greet(t.Context(), near)
	return err
}

// A peer that has only the root CA can verify our server, client and tool certificates, wherever the
// intermediates are configured.
func TestChainIncludesIntermediates(t *testing.T) {
	root := testca.New(t)
	first := root.Intermediate("first")
	second := first.Intermediate("second")
	other := open(t, files(root, "other"))
	cert, key := second.Issue("node", time.Hour)
	for name, f := range map[string]Files{
		"in the CA file":            {Cert: cert, CACert: concatFiles(t, second.File, root.File, first.File)},
		"in the certificate's file": {Cert: concatFiles(t, cert, second.File, first.File), CACert: root.File},
		"out of order":              {Cert: concatFiles(t, first.File, root.File, cert, second.File), CACert: root.File},
		"split across both files":   {Cert: concatFiles(t, cert, second.File), CACert: concatFiles(t, root.File, first.File)},
		"in the CA directory":       {Cert: cert, CADir: hashedCADir(t, root.File, first.File, second.File)},
	} {
		t.Run(name, func(t *testing.T) {
			f.Key, f.ClientAuth = key, tls.RequireAndVerifyClientCert
			id := open(t, f)
			if got, err := connect(t, id, other); got != "node" || err != nil {
				t.Errorf("as a server: %q, %v", got, err)
			}
			if got, err := connect(t, other, id); got != "other" || err != nil {
				t.Errorf("as a client: %q, %v", got, err)
			}
			conf, err := ClientConfig(ClientOptions{Files: f})
			if err != nil {
				t.Fatal(err)
			}
			if err := serverHandshake(t, other, conf); err != nil {
				t.Errorf("as a tool: %v", err)
			}
		})
	}
}

// An intermediate CA is trusted only if its root is configured too, or if no root is configured at all.
func TestIntermediateCATrust(t *testing.T) {
	ours, public := testca.New(t), testca.New(t)
	issuer := public.Intermediate("issuer")
	untrusted, untrustedKey := issuer.Issue("stranger", time.Hour)
	for name, c := range map[string]struct {
		trusted string
		ok      bool
	}{
		"with another root": {concatFiles(t, ours.File, issuer.File), false},
		"with its own root": {concatFiles(t, ours.File, issuer.File, public.File), true},
		"alone":             {issuer.File, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := files(ours, "node")
			f.CACert, f.ClientAuth = c.trusted, tls.RequireAndVerifyClientCert
			node := open(t, f)
			other := open(t, Files{Cert: untrusted, Key: untrustedKey, CACert: concatFiles(t, ours.File, public.File, issuer.File)})
			if err := handshakeAs(t, node, other); (err == nil) != c.ok {
				t.Errorf("as a client: %v", err)
			}
			if _, err := connect(t, other, node); (err == nil) != c.ok {
				t.Errorf("as a server: %v", err)
			}
		})
	}
}

// PEM files load despite a byte order mark, CRLF line endings or surrounding text.
func TestPEMVariants(t *testing.T) {
	ca := testca.New(t)
	f := files(ca, "a")
	good, err := os.ReadFile(f.Cert)
	if err != nil {
		t.Fatal(err)
	}
	f.Cert = filepath.Join(t.TempDir(), "cert.pem")
	for name, text := range map[string][]byte{
		"a mark":                    append([]byte("\xef\xbb\xbf"), good...),
		"carriage returns":          bytes.ReplaceAll(good, []byte("\n"), []byte("\r\n")),
		"text in front":             append([]byte("Certificate:\n    Data: -----BEGIN\n"), good...),
		"TRUSTED CERTIFICATE block": bytes.ReplaceAll(good, []byte(" CERTIFICATE-"), []byte(" TRUSTED CERTIFICATE-")),
		"no newline at the end":     bytes.TrimSpace(good),
		"BOM and carriage returns":  append([]byte("\xef\xbb\xbf"), bytes.ReplaceAll(good, []byte("\n"), []byte("\r\n"))...),
	} {
		if err := os.WriteFile(f.Cert, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(f); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// As in Redis, a client certificate without its key is ignored.
func TestClientCertificateWithoutKey(t *testing.T) {
	ca := testca.New(t)
	f := files(ca, "a")
	f.ClientCert, _ = ca.Issue("client", time.Hour)
	if got := open(t, f).Remarks(); len(got) != 1 || !strings.Contains(got[0], "must be set together") {
		t.Errorf("%q", got)
	}
}

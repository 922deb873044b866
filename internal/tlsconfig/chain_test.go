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

// joined writes files one after the other into a new one.
func joined(t *testing.T, paths ...string) string {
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

// greet has a server look at what a client shows.
func greet(t *testing.T, server *Identity, conf *tls.Config) error {
	t.Helper()
	near, far := net.Pipe()
	defer far.Close()
	go func() {
		client := tls.Client(far, conf)
		_ = client.Handshake()
		_, _ = client.Read(make([]byte, 1)) // a refusal, which the server has to get rid of
	}()
	_, err := server.Greet(t.Context(), near)
	return err
}

// A peer that knows the root alone can check what we show as a server, as a client and as a tool,
// wherever the certificates in between stand.
func TestCertificatesComeWithTheirChain(t *testing.T) {
	root := testca.New(t)
	first := root.Intermediate("first")
	second := first.Intermediate("second")
	other := open(t, files(root, "other"))
	cert, key := second.Issue("node", time.Hour)
	for name, f := range map[string]Files{
		"in the authorities' file":    {Cert: cert, CACert: joined(t, second.File, root.File, first.File)},
		"in the certificate's file":   {Cert: joined(t, cert, second.File, first.File), CACert: root.File},
		"out of order":                {Cert: joined(t, first.File, root.File, cert, second.File), CACert: root.File},
		"some here, some there":       {Cert: joined(t, cert, second.File), CACert: joined(t, root.File, first.File)},
		"in a folder with hash names": {Cert: cert, CADir: linked(t, root.File, first.File, second.File)},
	} {
		t.Run(name, func(t *testing.T) {
			f.Key, f.ClientAuth = key, tls.RequireAndVerifyClientCert
			id := open(t, f)
			if got, err := meet(t, id, other); got != "node" || err != nil {
				t.Errorf("as a server: %q, %v", got, err)
			}
			if got, err := meet(t, other, id); got != "other" || err != nil {
				t.Errorf("as a client: %q, %v", got, err)
			}
			conf, err := ClientConfig(ClientOptions{Files: f})
			if err != nil {
				t.Fatal(err)
			}
			if err := greet(t, other, conf); err != nil {
				t.Errorf("as a tool: %v", err)
			}
		})
	}
}

// An authority that stands in the file because our own chain needs it lets nobody in, if its root does
// not count. Alone, it can only be there to be trusted.
func TestAuthoritiesInBetween(t *testing.T) {
	ours, public := testca.New(t), testca.New(t)
	issuer := public.Intermediate("issuer")
	stranger, strangerKey := issuer.Issue("stranger", time.Hour)
	for name, c := range map[string]struct {
		trusted string
		ok      bool
	}{
		"with another root": {joined(t, ours.File, issuer.File), false},
		"with its own root": {joined(t, ours.File, issuer.File, public.File), true},
		"alone":             {issuer.File, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := files(ours, "node")
			f.CACert, f.ClientAuth = c.trusted, tls.RequireAndVerifyClientCert
			node := open(t, f)
			other := open(t, Files{Cert: stranger, Key: strangerKey, CACert: joined(t, ours.File, public.File, issuer.File)})
			if err := greets(t, node, other); (err == nil) != c.ok {
				t.Errorf("as a client: %v", err)
			}
			if _, err := meet(t, other, node); (err == nil) != c.ok {
				t.Errorf("as a server: %v", err)
			}
		})
	}
}

// A file may come from another system, or have explanations in it.
func TestFilesAsPeopleSaveThem(t *testing.T) {
	ca := testca.New(t)
	f := files(ca, "a")
	good, err := os.ReadFile(f.Cert)
	if err != nil {
		t.Fatal(err)
	}
	f.Cert = filepath.Join(t.TempDir(), "cert.pem")
	for name, text := range map[string][]byte{
		"a mark":                      append([]byte("\xef\xbb\xbf"), good...),
		"carriage returns":            bytes.ReplaceAll(good, []byte("\n"), []byte("\r\n")),
		"text in front":               append([]byte("Certificate:\n    Data: -----BEGIN\n"), good...),
		"OpenSSL's own form":          bytes.ReplaceAll(good, []byte(" CERTIFICATE-"), []byte(" TRUSTED CERTIFICATE-")),
		"no newline at the end":       bytes.TrimSpace(good),
		"a mark and carriage returns": append([]byte("\xef\xbb\xbf"), bytes.ReplaceAll(good, []byte("\n"), []byte("\r\n"))...),
	} {
		if err := os.WriteFile(f.Cert, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(f); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// As for Redis, a client certificate without its key, or the other way round, is none.
func TestHalfAClientCertificate(t *testing.T) {
	ca := testca.New(t)
	f := files(ca, "a")
	f.ClientCert, _ = ca.Issue("client", time.Hour)
	if got := open(t, f).Remarks(); len(got) != 1 || !strings.Contains(got[0], "need each other") {
		t.Errorf("%q", got)
	}
}

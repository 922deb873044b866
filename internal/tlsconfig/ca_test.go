package tlsconfig

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// hashedCADir returns a directory with `openssl rehash`-style links to the certificate files.
func hashedCADir(t *testing.T, files ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, path := range files {
		link(t, dir, path, ".0")
	}
	return dir
}

func link(t *testing.T, dir, path, number string) (name string) {
	t.Helper()
	certs, err := readCertificates(path)
	if err != nil {
		t.Fatal(err)
	}
	name = filepath.Join(dir, nameHash(certs[0].RawSubject)+number)
	if err := os.Symlink(path, name); err != nil {
		t.Fatal(err)
	}
	return name
}

// A CA directory follows OpenSSL's lookup rules, and Refresh picks up a change to any of its files.
func TestCADir(t *testing.T) {
	ours, theirs := testca.New(t), testca.New(t) // both CAs have the same subject
	us, they := open(t, files(ours, "us")), open(t, files(theirs, "they"))
	f := files(ours, "server")
	f.CACert, f.CADir = "", hashedCADir(t, ours.File)
	server := open(t, f)
	expectAccepted := func(client *Identity, want bool, when string) {
		t.Helper()
		if _, err := server.Refresh(); err != nil {
			t.Fatal(err)
		}
		if err := handshakeAs(t, server, client); (err == nil) != want {
			t.Errorf("%s: %v", when, err)
		}
	}
	expectAccepted(us, true, "with a link")
	expectAccepted(they, false, "without one")

	gap := link(t, f.CADir, theirs.File, ".2")
	expectAccepted(they, false, "after a gap")
	next := strings.TrimSuffix(gap, "2") + "1"
	if err := os.Rename(gap, next); err != nil {
		t.Fatal(err)
	}
	expectAccepted(they, true, "second link with the same hash")
	if err := os.Rename(next, next+".bak"); err != nil {
		t.Fatal(err)
	}
	expectAccepted(they, false, "renamed")

	text, err := os.ReadFile(theirs.File)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(ours.File, text, 0o600); err != nil { // overwrite the symlink's target
		t.Fatal(err)
	}
	expectAccepted(they, true, "changed in place")
	expectAccepted(us, false, "no longer there")
}

// handshakeAs connects client to server and returns the server's handshake error.
func handshakeAs(t *testing.T, server, client *Identity) error {
	t.Helper()
	conf := client.current.Load().client.Clone()
	conf.VerifyConnection = nil // do not verify the server
	return serverHandshake(t, server, conf)
}

// Ignored files in a CA directory produce warnings.
func TestCAWarnings(t *testing.T) {
	ca := testca.New(t)
	f := files(ca, "a")
	f.CADir = filepath.Dir(ca.File)
	if got := open(t, f).Remarks(); len(got) != 1 || !strings.Contains(got[0], "openssl rehash "+f.CADir) {
		t.Errorf("%q", got)
	}
	revoked := filepath.Join(f.CADir, "01234567.r0")
	if err := os.WriteFile(revoked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	link(t, f.CADir, ca.File, ".0")
	if got := open(t, f).Remarks(); len(got) != 1 || !strings.Contains(got[0], "revoked certificates in "+revoked+" are accepted") {
		t.Errorf("%q", got)
	}
	f.CACert, f.CADir = "", t.TempDir()
	if _, err := ClientConfig(ClientOptions{Files: f}); err == nil || !strings.Contains(err.Error(), "no CA certificate in "+f.CADir) {
		t.Error(err)
	}
}

// As in Redis, a server whose CA directory has no usable certificate starts, but trusts no client.
func TestCADirWithoutCertificates(t *testing.T) {
	ca := testca.New(t)
	f := files(ca, "server")
	f.CACert, f.CADir = "", filepath.Dir(ca.File)
	server := open(t, f)
	if got := server.Remarks(); len(got) != 1 || !strings.Contains(got[0], "openssl rehash "+f.CADir) {
		t.Errorf("%q", got)
	}
	if handshakeAs(t, server, open(t, files(ca, "client"))) == nil {
		t.Error("the client was accepted")
	}
}

// nameHash matches OpenSSL for various subject encodings.
func TestNameHash(t *testing.T) {
	program := skip.WithoutProgram(t, "openssl")
	_, key := testca.New(t).Issue("key", time.Hour)
	for _, c := range []struct{ subject, kind string }{
		{"/CN=a", "utf8only"}, {"/O=  Two   Words /CN=ABC", "utf8only"}, {"/O=Äpfel & Söhne/CN=x", "utf8only"},
		{"/C=DE/O=Plain Text/CN=Test", "default"}, {"/O=Two/CN=One+OU=Set", "default"}, {"/CN=Ärger/emailAddress=A@B.example", "pkix"},
		{"/CN=Straße", "nombstr"},
	} {
		conf := filepath.Join(t.TempDir(), "conf")
		text := "[req]\ndistinguished_name=dn\nstring_mask=" + c.kind + "\n[dn]\n"
		if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cert := filepath.Join(t.TempDir(), "cert")
		if out, err := exec.Command(program, "req", "-x509", "-config", conf, "-key", key, "-utf8", "-multivalue-rdn", "-subj", c.subject, "-out", cert).CombinedOutput(); err != nil {
			t.Fatalf("%s: %s", c.subject, out)
		}
		want, err := exec.Command(program, "x509", "-in", cert, "-noout", "-subject_hash").Output()
		if err != nil {
			t.Fatal(err)
		}
		certs, err := readCertificates(cert)
		if err != nil {
			t.Fatal(err)
		}
		if got := nameHash(certs[0].RawSubject); got != strings.TrimSpace(string(want)) {
			t.Errorf("%s (%s): %s, with OpenSSL %s", c.subject, c.kind, got, want)
		}
	}
}

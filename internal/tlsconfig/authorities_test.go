package tlsconfig

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// linked is a folder in which OpenSSL finds the certificates of files.
func linked(t *testing.T, files ...string) (dir string) {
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

// A folder has the authorities that OpenSSL finds in it, and a change of any of its files counts.
func TestFolderOfAuthorities(t *testing.T) {
	ours, theirs := testca.New(t), testca.New(t) // of the same name
	us, they := open(t, files(ours, "us")), open(t, files(theirs, "they"))
	f := files(ours, "server")
	f.CACert, f.CADir = "", linked(t, ours.File)
	server := open(t, f)
	lets := func(who *Identity, want bool, when string) {
		t.Helper()
		if _, err := server.Refresh(); err != nil {
			t.Fatal(err)
		}
		if err := greets(t, server, who); (err == nil) != want {
			t.Errorf("%s: %v", when, err)
		}
	}
	lets(us, true, "with a link")
	lets(they, false, "without one")

	gap := link(t, f.CADir, theirs.File, ".2")
	lets(they, false, "after a gap")
	next := strings.TrimSuffix(gap, "2") + "1"
	if err := os.Rename(gap, next); err != nil {
		t.Fatal(err)
	}
	lets(they, true, "as the second of a name")
	if err := os.Rename(next, next+".bak"); err != nil {
		t.Fatal(err)
	}
	lets(they, false, "renamed")

	text, err := os.ReadFile(theirs.File)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(ours.File, text, 0o600); err != nil { // behind the link
		t.Fatal(err)
	}
	lets(they, true, "changed in place")
	lets(us, false, "no longer there")
}

// greets has a client be let in or not.
func greets(t *testing.T, server, client *Identity) error {
	t.Helper()
	conf := client.now.Load().client.Clone()
	conf.VerifyConnection = nil // who the server is does not matter
	return greet(t, server, conf)
}

// What a folder has and does not count is said.
func TestRemarksOnAuthorities(t *testing.T) {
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
	if _, err := ClientConfig(ClientOptions{Files: f}); err == nil || !strings.Contains(err.Error(), "no certificate of an authority in "+f.CADir) {
		t.Error(err)
	}
}

// A server whose folder has no authority starts, as Redis does, and trusts nobody.
func TestFolderWithoutAuthority(t *testing.T) {
	ca := testca.New(t)
	f := files(ca, "server")
	f.CACert, f.CADir = "", filepath.Dir(ca.File)
	server := open(t, f)
	if got := server.Remarks(); len(got) != 1 || !strings.Contains(got[0], "openssl rehash "+f.CADir) {
		t.Errorf("%q", got)
	}
	if greets(t, server, open(t, files(ca, "client"))) == nil {
		t.Error("a client is let in")
	}
}

// The hash is OpenSSL's, however a name is written.
func TestNameHash(t *testing.T) {
	program, err := exec.LookPath("openssl")
	if err != nil {
		t.Skip("openssl is not installed")
	}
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

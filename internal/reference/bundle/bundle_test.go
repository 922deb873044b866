package bundle

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/reference"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func saved(t testing.TB, now time.Time) *Directory {
	d, err := New(filepath.Join(t.TempDir(), "d"), Spec{Master: "m", ValidForDays: 730, Ports: Ports{6379, 26379, 6380, 8379},
		Hosts: []Host{{Name: "a.example"}, {Name: "10.0.0.2"}, {Name: "fd00::3"}}}, now)
	check(t, err)
	check(t, d.Save(now, false))
	d, err = Open(d.Path)
	check(t, err)
	return d
}

func readFile(t testing.TB, path string) []byte {
	text, err := os.ReadFile(path)
	check(t, err)
	return text
}

func readArchive(t testing.TB, path string) Archive {
	a, err := Read(bytes.NewReader(readFile(t, path)))
	check(t, err)
	return a
}

func TestSecretsStayWhereTheyBelong(t *testing.T) {
	d := saved(t, time.Now())
	caKey := readFile(t, d.File(caKeyFile))
	check(t, filepath.WalkDir(d.Path, func(path string, e fs.DirEntry, err error) error {
		check(t, err)
		if stat, _ := e.Info(); stat.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v", path, stat.Mode())
		}
		if e.IsDir() {
			return nil
		}
		text := readFile(t, path)
		if path != d.File(caKeyFile) && bytes.Contains(text, caKey) {
			t.Errorf("%s has the CA key", path)
		}
		for name, value := range d.Secrets {
			forApplications := name == reference.ServerDefault || name == reference.SentinelDefault
			forProxies := name == reference.ServerLocalProxy || name == reference.SentinelLocalProxy
			misplaced := forApplications && strings.HasSuffix(path, ".tar") || !forApplications && strings.HasPrefix(path, d.File(ApplicationDir)) ||
				!forProxies && path == d.ApplicationBundlePath() || strings.HasSuffix(path, ReadmeFile)
			if misplaced && bytes.Contains(text, []byte(value)) {
				t.Errorf("%s has %s", path, name)
			}
		}
		return nil
	}))
}

func verify(caPEM, pairPEM []byte, name string, at time.Time) error {
	pair, err := tls.X509KeyPair(pairPEM, pairPEM)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(caPEM)
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: name, CurrentTime: at})
	return err
}

// An extended CA certificate and its predecessor verify each other's certificates.
func TestExtendCA(t *testing.T) {
	began := time.Now()
	d := saved(t, began)
	if extended, err := d.ExtendCA(began.Add(5 * 365 * day)); extended || err != nil {
		t.Fatalf("extended after five years: %v, %v", extended, err)
	}
	now := began.Add(9 * 365 * day)
	for _, h := range d.Spec.Hosts {
		before, err := d.Bundle(h, now)
		check(t, err)
		renewed, _ := Open(d.Path)
		_, err = renewed.ExtendCA(now)
		check(t, err)
		after, err := renewed.Bundle(h, now)
		check(t, err)
		check(t, verify(before.Files[CAFile], after.Files[HostCertFile], h.Name, now))
		check(t, verify(after.Files[CAFile], before.Files[HostCertFile], h.Name, now))
		check(t, verify(after.Files[CAFile], after.Files[HostCertFile], h.Name, now.Add(729*day)))
	}
}

func TestClientCertificatesCannotServe(t *testing.T) {
	d := saved(t, time.Now())
	app := append(readFile(t, d.File(ApplicationDir+"/"+clientCertFile)), readFile(t, d.File(ApplicationDir+"/"+clientKeyFile))...)
	for _, pair := range [][]byte{app, readFile(t, d.File(operatorFile)), readArchive(t, d.ApplicationBundlePath())[ProxyCertFile]} {
		if err := verify(d.ca.CertPEM(), pair, "", time.Now()); err == nil || !strings.Contains(err.Error(), "key usage") {
			t.Errorf("verified as a server: %v", err)
		}
	}
}

// After the initial master has been replaced or removed, no configuration starts a master.
func TestOnlyTheInitialBundleStartsAMaster(t *testing.T) {
	for name, change := range map[string]func(*Spec) error{
		"reinstall": func(s *Spec) error { return s.Replace("a.example", Host{Name: "a.example"}) },
		"replace":   func(s *Spec) error { return s.Replace("a.example", Host{Name: "z"}) },
		"remove":    func(s *Spec) error { return s.Remove("a.example") },
	} {
		s := Spec{Hosts: []Host{{Name: "a.example"}, {Name: "b"}, {Name: "c"}}}
		check(t, change(&s))
		once := append([]Host(nil), s.Hosts...)
		if check(t, change(&s)); !reflect.DeepEqual(once, s.Hosts) {
			t.Errorf("%s is not idempotent: %v, then %v", name, once, s.Hosts)
		}
		for _, h := range s.Hosts {
			if text := string(s.confs(h, nil)[ServerConf]); !strings.Contains(text, "\nreplicaof ") || strings.Contains(text, "\nreplicaof "+h.Name+" ") {
				t.Errorf("%s: %s is a master or its own replica", name, h.Name)
			}
		}
	}
}

// An accepted bundle has exactly the known files of its kind, and survives a round trip.
func FuzzRead(f *testing.F) {
	d := saved(f, time.Now())
	valid := readFile(f, d.BundlePath("fd00::3"))
	if b, err := readArchive(f, d.BundlePath("fd00::3")).Host(); err != nil || b.Host != "fd00::3" {
		f.Fatal(err)
	}
	f.Add(valid)
	f.Add(valid[:3000])
	f.Add(readFile(f, d.ApplicationBundlePath()))
	check(f, errors.Join(d.SetBackup(BackupSpec{Location: "/b", Encrypted: true}, nil), d.Save(time.Now(), false)))
	f.Add(readFile(f, d.BackupBundlePath(d.Spec.Master)))
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := Read(bytes.NewReader(data))
		if err != nil {
			return
		}
		if b, err := a.Host(); err == nil && (len(a) != len(hostFiles())+len(b.OwnInstances()) || b.Self().Name != b.Host) {
			t.Errorf("accepted as the bundle of %s", b.Host)
		}
		if app, err := a.Application(); err == nil && (len(a) != len(applicationFiles()) || strings.Contains(app.Master, "/")) {
			t.Errorf("accepted as the application bundle of %s", app.Master)
		}
		if b, err := a.Backup(); err == nil && strings.ContainsAny(strings.Join(b.Backup.Arguments(), "")+b.Master, " \n$%;") {
			t.Errorf("accepted as the backup bundle of %+v", b.Backup)
		}
		text, err := a.tar(time.Now())
		check(t, err)
		if again, err := Read(bytes.NewReader(text)); err != nil || !maps.EqualFunc(a, again, bytes.Equal) {
			t.Errorf("round trip: %v", err)
		}
	})
}

func TestReadmeOffersSentinelClientsNoShardedSet(t *testing.T) {
	for shards := range 2 {
		s := DefaultSpec()
		s.Master, s.Layout.Shards = "events", shards
		if text := s.readme(); bytes.Contains(text, []byte("Master name        events")) != (shards == 0) {
			t.Errorf("%d shards:\n%s", shards, text)
		}
	}
}

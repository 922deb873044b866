package bundle

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"slices"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/ca"
)

// party is a holder of a certificate and a CA file.
type party struct {
	name  string
	cert  *x509.Certificate
	roots *x509.CertPool
}

func (p party) accepts(other party) bool {
	_, err := other.cert.Verify(x509.VerifyOptions{Roots: p.roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err == nil
}

// parties returns everything that gets a certificate from d's files.
func parties(t *testing.T, d *Directory) (all []party) {
	add := func(name string, caPEM, cert, key []byte) {
		pair, err := tls.X509KeyPair(cert, key)
		check(t, err)
		all = append(all, party{name, pair.Leaf, x509.NewCertPool()})
		all[len(all)-1].roots.AppendCertsFromPEM(caPEM)
	}
	for path, cert := range map[string]string{d.BundlePath("10.0.0.2"): HostCertFile, d.ApplicationBundlePath(): ProxyCertFile, d.BackupBundlePath(d.Spec.Master): BackupCertFile} {
		a := readArchive(t, path)
		if add(path, a[CAFile], a[cert], a[cert]); ca.BundleSerial(all[len(all)-1].cert) != d.Spec.Serial {
			t.Errorf("the certificate in %s lacks the serial number %d", path, d.Spec.Serial)
		}
	}
	file := func(name string) []byte { return readFile(t, d.File(name)) }
	add("operator", file(CAFile), file(operatorFile), file(operatorFile))
	const dir = ApplicationDir + "/"
	add("application", file(dir+CAFile), file(dir+clientCertFile), file(dir+clientKeyFile))
	java := party{name: "Java", roots: x509.NewCertPool()}
	trusted, err := pkcs12.DecodeTrustStore(file(dir+trustStoreFile), storePassword)
	check(t, err)
	for _, c := range trusted {
		java.roots.AddCert(c)
	}
	_, java.cert, err = pkcs12.Decode(file(dir+keyStoreFile), storePassword)
	check(t, err)
	return append(all, java)
}

// saveInterrupted fails to write one file, and then saves from what is on disk, as a second run does.
func saveInterrupted(t *testing.T, d *Directory, name string) *Directory {
	path := d.File(name)
	check(t, os.Rename(path, path+".kept"))
	check(t, os.MkdirAll(path+"/obstacle", 0o700))
	_ = d.Save(time.Now(), false) // not every step writes every file
	check(t, os.RemoveAll(path))
	check(t, os.Rename(path+".kept", path))
	d, err := Open(d.Path)
	check(t, err)
	check(t, d.Save(time.Now(), false))
	return d
}

// Wherever a step is interrupted, the holders of two consecutive steps accept each other.
func TestReplaceCA(t *testing.T) {
	for _, name := range []string{ApplicationDir + "/" + clientKeyFile, "bundles/application.tar", CAFile, caKeyFile, operatorFile} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := saved(t, time.Now())
			check(t, d.SetBackup(BackupSpec{Location: "/backups"}, nil))
			check(t, d.Save(time.Now(), false))
			first := parties(t, d)
			previous := first
			for i, step := range []func() error{
				func() error { return d.BeginRotation(RotateCA, nil, time.Now()) },
				func() error { return d.AdvanceRotation() },
				func() error { return d.AdvanceRotation() },
				func() error { return d.EndRotation(time.Now()) },
			} {
				serial := d.Spec.Serial
				check(t, step())
				d = saveInterrupted(t, d, name)
				if r := d.Spec.Rotation; r != nil && (r.Serial <= serial || r.Serial > d.Spec.Serial) {
					t.Errorf("step %d needs the serial number %d, but went from %d to %d", i+1, r.Serial, serial, d.Spec.Serial)
				}
				current := parties(t, d)
				for _, a := range current {
					for _, b := range slices.Concat(previous, current) {
						if !a.accepts(b) || !b.accepts(a) {
							t.Fatalf("after step %d, %s and %s do not accept each other", i+1, a.name, b.name)
						}
					}
				}
				previous = current
			}
			for _, p := range previous {
				if slices.ContainsFunc(first, p.accepts) {
					t.Errorf("%s still trusts the old CA", p.name)
				}
			}
		})
	}
}

// The directory has a new password only from the second step on, and the others stay.
func TestRotatePasswords(t *testing.T) {
	for _, kind := range []RotationKind{RotateAdmin, RotateInternal} {
		before := saved(t, time.Now())
		reopen := func() *Directory {
			d, err := Open(before.Path)
			check(t, err)
			return d
		}
		check(t, reopen().BeginRotation(kind, nil, time.Now()))
		first, d := reopen(), reopen()
		fresh, err := first.NewSecrets()
		check(t, err)
		check(t, d.AdvanceRotation())
		check(t, d.Save(time.Now(), false))
		d = reopen()
		host, err := d.Bundle(d.Spec.Hosts[0], time.Now())
		if check(t, err); first.Spec.Format == format || d.Spec.Format == format || host.Format != format {
			t.Error("during a rotation, older releases must reject the directory, and accept its bundles")
		}
		check(t, d.EndRotation(time.Now()))
		if reopen().Spec.Format != format {
			t.Error("older releases reject the directory after a rotation")
		}
		d.Spec.Rotation = host.Rotation
		for _, name := range reference.AllSecrets() {
			want, rotated := fresh[name]
			if !rotated {
				want = before.Secrets[name]
			}
			if first.Secrets[name] != before.Secrets[name] || d.Secrets[name] != want || rotated && want == before.Secrets[name] ||
				first.Spec.Rotation.Delivers(name) || d.Spec.Rotation.Delivers(name) != rotated {
				t.Errorf("rotating %s mishandles %s", kind, name)
			}
		}
	}
	// A secret that the reference gains must be assigned to a rotation.
	rotated := slices.Concat(RotateAdmin.Secrets(), RotateInternal.Secrets(), []reference.Secret{reference.ServerDefault, reference.SentinelDefault})
	if slices.Sort(rotated); !slices.Equal(rotated, slices.Sorted(slices.Values(reference.AllSecrets()))) {
		t.Errorf("the rotations cover %q, but the secrets are %q", rotated, reference.AllSecrets())
	}
}

package bundle

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// bundles/application.tar keeps its meaning when a host named "application" comes or goes.
func TestHostNamedApplication(t *testing.T) {
	now := time.Now()
	verify := func(d *Directory, application, host string) {
		t.Helper()
		check(t, d.Save(now, false))
		if _, err := readArchive(t, d.File("bundles/"+application)).Application(); err != nil {
			t.Errorf("%s: %v", application, err)
		}
		if paths, _ := filepath.Glob(d.File("bundles/application*")); host == "" && len(paths) != 1 {
			t.Errorf("the bundle of a removed host remains: %v", paths)
		} else if host != "" {
			_, err := readArchive(t, d.File("bundles/"+host)).Host()
			check(t, err)
		}
	}
	later := saved(t, now)
	check(t, later.Spec.Add(Host{Name: "application"}))
	verify(later, "application.tar", "application_host.tar")
	check(t, later.Spec.Remove("application"))
	verify(later, "application.tar", "")

	spec := later.Spec
	spec.Revision, spec.Retired, spec.Hosts = 0, nil, append(spec.Hosts, Host{Name: "application"})
	first, err := New(filepath.Join(t.TempDir(), "d"), spec, now)
	check(t, err)
	verify(first, "application_proxy.tar", "application.tar")
	first, err = Open(first.Path)
	check(t, err)
	check(t, first.Spec.Remove("application"))
	verify(first, "application_proxy.tar", "")
}

// The PKCS #12 files hold the same certificates as the PEM files, also after a renewal.
func TestKeyStores(t *testing.T) {
	d := saved(t, time.Now())
	check(t, d.ca.Extend(time.Now().Add(time.Hour)))
	check(t, d.Save(time.Now(), true))
	file := func(name string) string { return d.File(ApplicationDir + "/" + name) }
	for program, stores := range map[string]map[string]struct {
		args  string
		files []string
		label string
	}{
		"openssl": {
			keyStoreFile:   {"pkcs12 -nodes -passin pass:changeit -in", []string{clientCertFile, clientKeyFile}, ""},
			trustStoreFile: {"pkcs12 -nokeys -passin pass:changeit -in", []string{CAFile}, ""},
		},
		"keytool": {
			keyStoreFile:   {"-list -rfc -storepass changeit -keystore", []string{clientCertFile}, "PrivateKeyEntry"},
			trustStoreFile: {"-list -rfc -storepass changeit -keystore", []string{CAFile}, "trustedCertEntry"},
		},
	} {
		t.Run(program, func(t *testing.T) {
			skip.WithoutProgram(t, program)
			for store, want := range stores {
				out, err := exec.Command(program, append(strings.Fields(want.args), file(store))...).CombinedOutput()
				out = bytes.ReplaceAll(out, []byte("\r"), nil)
				for _, name := range want.files {
					if err != nil || !bytes.Contains(out, readFile(t, file(name))) || !bytes.Contains(out, []byte(want.label)) {
						t.Errorf("%s lacks %s (%v):\n%s", store, name, err, out)
					}
				}
			}
		})
	}
}

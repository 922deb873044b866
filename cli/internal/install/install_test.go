package install

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

const (
	serverConf = bundle.ServerDir + "/" + bundle.ServerConf
	serverUnit = "/etc/systemd/system/vedette-server.service"
	hostCert   = bundle.ConfigDir + "/" + bundle.HostCertFile
)

// testHost is an empty root directory, and the first bundle of a deployment that is not running.
type testHost struct {
	Options
	t          *testing.T
	deployment *bundle.Directory
	b          *bundle.Bundle
}

func newTestHost(t *testing.T) *testHost {
	h := &testHost{t: t, Options: Options{
		Root: t.TempDir(), Wait: time.Minute, Units: os.DirFS("../../../deploy/systemd"),
		Executable: "doc.go", // copied, but never run
		Validate:   func(string, string) error { return nil },
		Progress:   func(string) {},
	}}
	var err error
	h.deployment, err = bundle.New(t.TempDir(), bundle.Spec{
		Serial: 2, Master: "mymaster", ValidForDays: 30,
		Hosts: []bundle.Host{{Name: "127.0.4.1"}, {Name: "127.0.4.2"}, {Name: "127.0.4.3"}},
		Ports: bundle.Ports{Server: redistest.FreePort(t), Sentinel: redistest.FreePort(t), Proxy: redistest.FreePort(t), Dashboard: redistest.FreePort(t)},
	}, time.Now())
	h.must(err)
	h.b = h.issue(0)
	return h
}

func (h *testHost) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// issue returns a host's bundle with a new certificate.
func (h *testHost) issue(host int) *bundle.Bundle {
	b, err := h.deployment.Bundle(h.deployment.Spec.Hosts[host], time.Now())
	h.must(err)
	return b
}

func (h *testHost) install() error { return Run(h.t.Context(), h.b, h.Options) }

func (h *testHost) write(path, text string) {
	h.must(os.MkdirAll(filepath.Dir(h.Root+path), 0o700))
	h.must(os.WriteFile(h.Root+path, []byte(text), 0o600))
}

type file struct {
	mode fs.FileMode
	text string
}

// files returns the files and directories below Root by path.
func (h *testHost) files() map[string]file {
	files := map[string]file{}
	h.must(filepath.Walk(h.Root, func(path string, stat fs.FileInfo, err error) error {
		if err == nil && path != h.Root {
			text, _ := os.ReadFile(path) // empty for a directory
			files[strings.TrimPrefix(path, h.Root)] = file{stat.Mode(), string(text)}
		}
		return err
	}))
	return files
}

// checkChanged requires that exactly the paths in want differ from before.
func (h *testHost) checkChanged(before map[string]file, want ...string) {
	h.t.Helper()
	after, changed := h.files(), h.files()
	maps.Copy(changed, before)
	maps.DeleteFunc(changed, func(path string, _ file) bool { return before[path] == after[path] })
	if got := slices.Sorted(maps.Keys(changed)); !slices.Equal(got, want) {
		h.t.Errorf("changed %q, want %q", got, want)
	}
}

func TestSecretsAreNotWorldReadable(t *testing.T) {
	h := newTestHost(t)
	h.must(h.install())
	secrets, found := append(slices.Collect(maps.Values(h.deployment.Secrets)), "PRIVATE KEY"), false
	for path, f := range h.files() {
		secret := slices.ContainsFunc(secrets, func(s string) bool { return strings.Contains(f.text, s) })
		if found = found || secret; secret && f.mode&0o027 != 0 {
			t.Errorf("%s contains a secret, and has mode %v", path, f.mode)
		}
	}
	if !found {
		t.Error("no secret was installed")
	}
}

func TestRenewalReplacesOnlyCertificate(t *testing.T) {
	h := newTestHost(t)
	h.must(h.install())
	for _, path := range []string{serverConf, serverUnit, defaultBinary, bundle.ServerDir + "/dump.rdb",
		bundle.ConfigDir + "/" + string(reference.ServerAdmin), bundle.ConfigDir + "/" + string(reference.Dashboard)} {
		h.write(path, "changed")
	}
	before := h.files()
	h.b = h.issue(0)
	h.must(h.install())
	h.checkChanged(before, hostCert)
}

// An installation that is interrupted after each file in turn ends like an uninterrupted one.
func TestInterruptedInstallationResumes(t *testing.T) {
	h := newTestHost(t)
	h.must(h.install())
	want := h.files()
	h.must(os.RemoveAll(h.Root))
	interrupt := errors.New("interrupt")
	h.Progress = func(line string) {
		if strings.HasPrefix(line, "Wrote ") {
			panic(interrupt)
		}
	}
	finishes := func() bool {
		defer func() {
			if r := recover(); r != nil && r != interrupt {
				panic(r)
			}
		}()
		h.must(h.install())
		return true
	}
	interruptions := 0
	for interruptions < len(want) && !finishes() {
		interruptions++
	}
	if interruptions == 0 || interruptions == len(want) {
		t.Errorf("%d interruptions, want one per file", interruptions)
	}
	h.checkChanged(want)
}

func TestRefusalChangesNothing(t *testing.T) {
	for _, c := range []struct {
		refusal   string
		installed bool
		arrange   func(*testHost)
	}{
		{"another deployment", true, func(h *testHost) { h.b.ID = "other" }},
		{"older than the installed", true, func(h *testHost) { h.b.Serial-- }},
		{"was rebuilt", true, func(h *testHost) { h.b.Rebuild = "new" }},
		{"but the bundle is for", true, func(h *testHost) { h.b = h.issue(1) }},
		{"witness and data host", true, func(h *testHost) { h.b.Hosts[0].Witness = true }},
		{"such as dump.rdb", false, func(h *testHost) { h.write(bundle.ServerDir+"/dump.rdb", "data") }},
		{"did not create it", false, func(h *testHost) { h.write(hostCert, "foreign") }},
		{"joins a running deployment", false, func(h *testHost) { h.b.Hosts[0].Join = true }},
		{"bad directive", false, func(h *testHost) { h.Validate = func(string, string) error { return errors.New("bad directive") } }},
		{"is not available", false, func(h *testHost) {
			ln, err := net.Listen("tcp", bundle.Addr(h.b.Host, h.b.Ports.Dashboard))
			h.must(err)
			h.t.Cleanup(func() { ln.Close() })
		}},
	} {
		t.Run(c.refusal, func(t *testing.T) {
			h := newTestHost(t)
			if c.installed {
				h.write(bundle.ConfigDir+"/"+bundle.ManifestFile, string(h.b.Files[bundle.ManifestFile]))
			}
			c.arrange(h)
			before := h.files()
			if err := h.install(); !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("error %v", err)
			}
			h.checkChanged(before)
		})
	}
}

// A rebuilt server with a configuration but no data would start empty.
func TestDamagedSeedLeavesNoServer(t *testing.T) {
	h := newTestHost(t)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	_ = w.WriteHeader(&tar.Header{Name: "dump.rdb.zst", Size: 14})
	_, _ = w.Write([]byte("not a snapshot"))
	_, h.b.Data, _ = bundle.ReadUpToData(&archive)
	h.b.Seed = &bundle.Seed{File: "dump.rdb"}
	if err := h.install(); !strings.Contains(fmt.Sprint(err), "truncated or damaged") {
		t.Errorf("error %v", err)
	}
	if entries, _ := os.ReadDir(h.Root + bundle.ServerDir); len(entries) > 0 {
		t.Errorf("the server's directory contains %v", entries)
	}
}

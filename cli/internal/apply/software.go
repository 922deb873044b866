package apply

import (
	"cmp"
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

// This file identifies the binaries and packages that hosts get.

func withDigest(s plan.Software) (plan.Software, error) {
	f, err := os.Open(s.Path)
	if err != nil {
		return s, err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	s.Digest = hex.EncodeToString(sum.Sum(nil))
	return s, err
}

func platform(system, arch string) string { return strings.TrimPrefix(system+"/"+arch, "linux/") }

// goArch translates an architecture from the name that uname and rpm use.
func goArch(machine string) string {
	return cmp.Or(map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[machine], machine)
}

// RunningSoftware describes this program.
func RunningSoftware(version string) (plan.Software, error) {
	path, err := os.Executable()
	if err != nil {
		return plan.Software{}, err
	}
	return withDigest(plan.Software{Path: path, Version: version, Arch: platform(runtime.GOOS, runtime.GOARCH), Running: true})
}

// Binary describes a binary. It runs the file to learn its version, but only if that is a build of Vedette.
func Binary(ctx context.Context, path string) (plan.Software, error) {
	s, err := withDigest(plan.Software{Path: path})
	if err != nil {
		return s, err
	}
	build, err := buildinfo.ReadFile(path)
	if err != nil || build.Path != "github.com/vedette-ha/vedette" {
		return s, fmt.Errorf("%s is not a Vedette binary; a .deb or .rpm file belongs under the key package", path)
	}
	settings := map[string]string{}
	for _, setting := range build.Settings {
		settings[setting.Key] = setting.Value
	}
	if s.Arch, s.Version = platform(settings["GOOS"], settings["GOARCH"]), "from "+path; s.Arch != platform(runtime.GOOS, runtime.GOARCH) {
		s.Foreign = true
		return s, nil
	}
	ctx, cancel := context.WithTimeout(ctx, scriptTimeout)
	defer cancel()
	out, err := service.Run(ctx, fscheck.Abs(path), "version")
	if err == nil {
		_, err = fmt.Sscanf(out, "vedette %s", &s.Version)
	}
	if err != nil {
		return s, fmt.Errorf("%s does not run: %w", path, err)
	}
	return s, nil
}

// Package describes an RPM if path ends in .rpm, and otherwise a Debian package. On a machine without rpm or dpkg,
// it relies on the file's name.
func Package(ctx context.Context, path string) (plan.Software, error) {
	if filepath.Ext(path) == ".rpm" {
		return rpmPackage(ctx, path)
	}
	return debianPackage(ctx, path)
}

// rpmName matches NAME-VERSION-RELEASE.ARCH.rpm. deploy/rpm.sh always sets the same release.
var rpmName = regexp.MustCompile(`^vedette-([^-]+)-[^-]+\.(\w+)\.rpm$`)

func rpmPackage(ctx context.Context, path string) (plan.Software, error) {
	s, err := withDigest(plan.Software{Path: path, Format: plan.RPM})
	if err != nil {
		return s, err
	}
	name, err := service.Run(ctx, "rpm", "--query", "--nosignature", "--nomanifest", "--queryformat", "%{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}.rpm",
		"--package", fscheck.Abs(path))
	if errors.Is(err, exec.ErrNotFound) {
		name, err = filepath.Base(path), nil
	}
	parts := rpmName.FindStringSubmatch(name)
	if err != nil || parts == nil {
		return s, fmt.Errorf("%s is not an RPM of Vedette, such as vedette-VERSION-1.x86_64.rpm", path)
	}
	s.Version, s.Arch = parts[1], goArch(parts[2])
	return s, nil
}

func debianPackage(ctx context.Context, path string) (plan.Software, error) {
	s, err := withDigest(plan.Software{Path: path, Format: plan.Deb})
	if err != nil {
		return s, err
	}
	name, err := service.Run(ctx, "dpkg-deb", "--show", "--showformat", "${Package}_${Version}_${Architecture}", fscheck.Abs(path))
	if errors.Is(err, exec.ErrNotFound) {
		name, err = strings.TrimSuffix(filepath.Base(path), ".deb"), nil
	}
	parts := strings.Split(name, "_")
	if err != nil || len(parts) != 3 || parts[0] != "vedette" {
		return s, fmt.Errorf("%s is not a Debian package of Vedette, such as vedette_VERSION_amd64.deb", path)
	}
	s.Version, s.Arch = parts[1], parts[2]
	return s, nil
}

package apply

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
)

func TestPackageIsIdentifiedByNameWithoutItsTool(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for _, c := range []struct {
		file               string
		format             plan.PackageFormat
		version, arch, err string
	}{
		{file: "vedette_0.4.0_amd64.deb", format: plan.Deb, version: "0.4.0", arch: "amd64"},
		{file: "vedette-0.4.0-1.x86_64.rpm", format: plan.RPM, version: "0.4.0", arch: "amd64"},
		{file: "vedette-0.4.0+20270103120000-1.aarch64.rpm", format: plan.RPM, version: "0.4.0+20270103120000", arch: "arm64"},
		{file: "redis-7.0.15-1.x86_64.rpm", err: "is not an RPM of Vedette"},
		{file: "vedette.rpm", err: "is not an RPM of Vedette"},
		{file: "vedette.tar.gz", err: "is not a Debian package of Vedette"},
	} {
		path := filepath.Join(dir, c.file)
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := Package(t.Context(), path)
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: got %v, want %q", c.file, err, c.err)
			}
		} else if err != nil || s.Format != c.format || s.Version != c.version || s.Arch != c.arch {
			t.Errorf("%s: %+v, %v", c.file, s, err)
		}
	}
}

func TestSurveyNamesThePackageThatOwnsTheBinary(t *testing.T) {
	for _, c := range []struct {
		line    string
		format  plan.PackageFormat
		version string
	}{
		{"package deb 0.4.0 installed", plan.Deb, "0.4.0"},
		{"package deb 0.4.0 half-configured", plan.Deb, "0.4.0 half-configured"},
		{"package deb 0.4.0 config-files", "", ""},
		{"package deb  not-installed", "", ""},
		{"package rpm 0.4.0", plan.RPM, "0.4.0"},
		{"package rpm 0.3.0 0.4.0", plan.RPM, "0.3.0 0.4.0"}, // an interrupted upgrade
	} {
		var s plan.Survey
		for _, line := range []string{"format deb", "format rpm", c.line} {
			readFact(&s, "", line, time.Time{}, time.Time{})
		}
		if s.PackageFormat != c.format || s.Package != c.version || !slices.Equal(s.Formats, []plan.PackageFormat{plan.Deb, plan.RPM}) {
			t.Errorf("%s: format %q, version %q, formats %q", c.line, s.PackageFormat, s.Package, s.Formats)
		}
	}
}

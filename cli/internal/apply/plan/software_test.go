package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Each case gives hosts that run 0.3.0 other software, and names a refusal or a step of the plan.
func TestSoftwareMustFitTheHost(t *testing.T) {
	const binary PackageFormat = ""
	for _, c := range []struct {
		name              string
		formats           []PackageFormat // that the hosts can install
		installed, wanted PackageFormat
		version           string
		refusal, step     string
	}{
		{name: "upgrade an RPM", formats: []PackageFormat{RPM}, installed: RPM, wanted: RPM, version: "0.4.0",
			step: "db2: install the package of Vedette 0.4.0, replacing 0.3.0"},
		{name: "an RPM replaces a binary", formats: []PackageFormat{RPM}, installed: binary, wanted: RPM, version: "0.3.0",
			step: "db2: install the package of Vedette 0.3.0, replacing another build"},
		{name: "the RPM is installed", formats: []PackageFormat{RPM}, installed: RPM, wanted: RPM, version: "0.3.0"},
		{name: "a binary over an RPM", formats: []PackageFormat{RPM}, installed: RPM, wanted: binary, version: "0.4.0",
			refusal: "db2 runs the RPM, which a binary must not overwrite; add this to the file: package: PATH.rpm"},
		{name: "a binary over a Debian package", formats: []PackageFormat{Deb}, installed: Deb, wanted: binary, version: "0.4.0",
			refusal: "db2 runs the Debian package, which a binary must not overwrite; add this to the file: package: PATH.deb"},
		{name: "an RPM for Debian", formats: []PackageFormat{Deb}, installed: binary, wanted: RPM, version: "0.4.0",
			refusal: "db2 cannot install the RPM; name a .deb file instead"},
		{name: "a Debian package for an RPM-based host", formats: []PackageFormat{RPM}, installed: binary, wanted: Deb, version: "0.4.0",
			refusal: "db2 cannot install the Debian package; name a .rpm file instead"},
		{name: "no package manager", installed: binary, wanted: RPM, version: "0.4.0",
			refusal: "db2 cannot install the RPM; name a binary instead"},
		{name: "the other format of the installed version", formats: []PackageFormat{Deb, RPM}, installed: RPM, wanted: Deb, version: "0.3.0",
			refusal: "db2 runs the RPM, which the Debian package must not overwrite; name a .rpm file instead"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := &world{t: t}
			w.install(example, nil)
			for _, m := range w.machines {
				m.Formats = c.formats
				if c.installed != binary {
					m.PackageFormat, m.Package = c.installed, "0.3.0"
				}
			}
			g := w.goal(fmt.Sprintf("binary: %s\n%s", c.version, example))
			g.Software.Format = c.wanted
			p := Make(g, w.observe(g))
			if c.refusal != "" {
				if !slices.Contains(p.Refusals, c.refusal) {
					t.Errorf("refusals: %q", p.Refusals)
				}
				return
			}
			delivers := slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Action == Deliver })
			if len(p.Refusals) > 0 || delivers != (c.step != "") || !strings.Contains(fmt.Sprint(p.Steps), c.step) {
				t.Errorf("refusals: %q\nsteps: %q", p.Refusals, p.Steps)
			}
		})
	}
}

// No binary may overwrite a package, so an upgrade that also changes the form rules out the usual rollback.
func TestUpgradeFromBinaryToPackageNotesTheWayBack(t *testing.T) {
	for _, c := range []struct {
		installed PackageFormat
		version   string
		want      bool
	}{{"", "0.4.0", true}, {"", "0.3.0", false}, {Deb, "0.4.0", false}} {
		w := &world{t: t}
		w.install(example, nil)
		for _, m := range w.machines {
			m.Formats = []PackageFormat{Deb}
			if c.installed != "" {
				m.PackageFormat, m.Package = c.installed, "0.3.0"
			}
		}
		g := w.goal(fmt.Sprintf("binary: %s\n%s", c.version, example))
		g.Software.Format = Deb
		if notes := Make(g, w.observe(g)).Notes; strings.Contains(fmt.Sprint(notes), "rollback then needs Vedette 0.3.0 as a .deb file") != c.want {
			t.Errorf("%+v: notes %q", c, notes)
		}
	}
}

// A host that has only a leftover binary runs nothing that could be rolled back.
func TestNewHostNeedsNoWayBack(t *testing.T) {
	w := &world{t: t}
	g := w.goal("binary: 0.4.0\n" + example)
	g.Software.Format = Deb
	s := w.observe(g)
	for name, h := range s.Hosts {
		h.Formats, h.Version = []PackageFormat{Deb}, "0.3.0"
		s.Hosts[name] = h
	}
	if p := Make(g, s); p.Next() == nil || strings.Contains(fmt.Sprint(p.Notes), "rollback") {
		t.Errorf("next step %v, notes %q", p.Next(), p.Notes)
	}
}

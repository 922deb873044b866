package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// newApplySite returns the directory and the file of vedette init, for hosts without ssh.
func newApplySite(t *testing.T) initSite {
	s := newInitSite(t)
	t.Setenv("PATH", "")
	s.expect(1, "apply", "there is no vedette.yaml")
	s.expect(0, initThree+" --server-setting maxmemory~1gb --server-setting tls-key-file-pass~hunter2", "Wrote vedette.yaml")
	s.write("vedette.yaml", regexp.MustCompile(`- (127.*)`).ReplaceAllString(s.read("vedette.yaml"), "- {host: $1, ssh: false}"))
	return s
}

func TestApplyReadsWhatInitWrites(t *testing.T) {
	s := newApplySite(t)
	if text := s.read("vedette.yaml"); strings.Contains(text, "hunter2") || !strings.Contains(text, "maxmemory: 1gb") {
		t.Error(text)
	}
	s.write("vedette-deploy/deployment.json", "\ufeff"+s.read("vedette-deploy/deployment.json"))
	s.expect(1, "apply --json", `"changed": false`)
	s.expect(1, "apply", "with vedette-deploy/bundles/127.0.3.1.tar")

	s.write("vedette.yaml", strings.Replace(s.read("vedette.yaml"), "1gb", "2gb", 1))
	s.expect(1, "apply", "not confirmed")
	s.expect(1, "apply --dry-run --json", `"changed": true`)
	s.expect(1, "apply --yes", "[1/4] write new bundles")
	s.expect(1, "apply --yes --json", `"changed": false`)
	if text := s.read("vedette-deploy/deployment.json"); !strings.Contains(text, "maxmemory 2gb") || !strings.Contains(text, "hunter2") {
		t.Error(text)
	}
	s.expect(0, "init --add 127.0.3.4", "Updated vedette.yaml")
	s.expect(1, "apply --dry-run", "127.0.3.4: check")
	if err := os.Rename("vedette.yaml", "elsewhere.yaml"); err != nil {
		t.Fatal(err)
	}
	s.expect(1, "apply --yes", "name it with --file")
}

func TestApplyCreatesTheDirectory(t *testing.T) {
	s := newApplySite(t)
	s.write("site/vedette.yaml", s.read("vedette.yaml"))
	s.expect(1, "apply -f site/vedette.yaml --yes", "[1/4] create site/vedette-deploy")
	s.expect(1, "apply --dir site/vedette-deploy --json", `"changed": false`)
}

func TestApplyRefusesBadInput(t *testing.T) {
	s := newApplySite(t)
	good := s.read("vedette.yaml")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	for _, c := range [][3]string{
		{"maxmemory: 1gb", "fast-detection: maybe", `fast-detection cannot be "maybe"`},
		{"maxmemory: 1gb", "quorum: 0", `quorum cannot be "0"`},
		{`# reports: "+@read`, `reports: "+@raed`, "+@raed"},
		{"# backup: {", "backup: {every: often, ", "positive period"},
		{"# backup: {", "backup: {", "needs S3 keys"},
		{"# binary: vedette", "binary: vedette.yaml", "not a Vedette binary"},
		{"# binary: vedette", "package: vedette.yaml", "not a Debian package"},
	} {
		s.write("vedette.yaml", strings.Replace(good, c[0], c[1], 1))
		s.expect(1, "apply --yes", c[2])
	}
	s.expect(1, "apply --finish", "name what to rotate")
	s.expect(1, "apply other.yaml", "--file")
}

func TestInitAmendsOnlyItsOwnFile(t *testing.T) {
	s := newApplySite(t)
	text := s.read("vedette.yaml") + "directory: production\n"
	s.write("vedette.yaml", text)
	if s.expect(0, "init --add 127.0.3.4", "127.0.3.4"); s.read("vedette.yaml") != text {
		t.Error("the file of another directory was changed")
	}
}

// The hosts may have been purged one by one, or by a run that was interrupted after its last step.
func TestPurgeOfErasedHostsAllowsAFirstInstallation(t *testing.T) {
	s := newApplySite(t)
	s.write("vedette-deploy/deployment.json", strings.ReplaceAll(s.read("vedette-deploy/deployment.json"), `"name": "127`, `"join": true, "name": "127`))
	s.expect(1, "apply --dry-run", "uninstall --all-hosts --purge")
	s.expect(1, "uninstall --all-hosts --purge", "not confirmed")
	s.expect(0, "uninstall --all-hosts --purge --yes", "first installation")
	s.expect(1, "apply --dry-run", "with vedette-deploy/bundles/127.0.3.1.tar")
}

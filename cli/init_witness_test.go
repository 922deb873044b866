package cli

import (
	"os"
	"strings"
	"testing"
)

func TestInitWitness(t *testing.T) {
	s := newInitSite(t)
	for line, want := range map[string]string{
		"init a b":                                           "--witness",
		"init a --witness b --witness c":                     "more data hosts than witnesses",
		"init a b --witness a":                               "listed twice",
		"init a b --witness c:1":                             "not a host name",
		"init --replace a --witness b":                       "same role",
		"init --renew --witness b":                           "applies only",
		"init a b c --sentinel-setting sentinel~witness~yes": "manages it",
	} {
		s.expect(1, line, want)
	}
	const create = "init PORTS --witness 127.0.3.3 127.0.3.1 127.0.3.2"
	s.expect(0, create, "New writes then have only one copy")
	s.expect(0, create, "nothing was changed")
	s.expect(1, "init PORTS 127.0.3.1 127.0.3.2 127.0.3.3", "a different deployment")
	s.expect(1, "init --add 127.0.3.3", "cannot change between witness and data host")
	s.expect(1, "init --add --witness 127.0.3.4", "more data hosts than witnesses")

	// Older versions accept only format 1. They may still run a local proxy.
	for file, want := range map[string]string{"deployment.json": "2", "bundles/127.0.3.1.tar": "2", "bundles/127.0.3.3.tar": "2", "bundles/application.tar": "1"} {
		if !strings.Contains(s.read("vedette-deploy/"+file), `"format": `+want) {
			t.Errorf("%s does not have format %s", file, want)
		}
	}
	if profile := s.read("vedette-deploy/profile"); strings.Contains(profile, "127.0.3.3:"+s.ports[1]) || !strings.Contains(profile, "127.0.3.3:"+s.ports[5]) {
		t.Errorf("the profile must list the witness's proxy, but no data server there:\n%s", profile)
	}
	s.expect(0, "install vedette-deploy/bundles/127.0.3.3.tar --root w --no-start", "vedette sentinel")
	if _, err := os.Stat("w/var/lib/vedette"); err == nil || !strings.Contains(s.read("w/var/lib/vedette-sentinel/sentinel.conf"), "sentinel witness yes") {
		t.Error("the host was not installed as a witness")
	}

	// The address returns as a data host.
	s.expect(0, "init --replace 127.0.3.3 127.0.3.4", "")
	if strings.Contains(s.read("vedette-deploy/bundles/127.0.3.4.tar"), "server.conf") {
		t.Error("the successor of the witness has a data server")
	}
	s.expect(0, "init --add 127.0.3.3", "no-loss-prefer safety")
	s.expect(1, "install vedette-deploy/bundles/127.0.3.3.tar --root w --no-start", "cannot change between witness and data host")
}

// Only a new deployment with two data hosts prefers consistency, and only if its settings allow that.
func TestInitWitnessPreference(t *testing.T) {
	const witness, line = "init PORTS 127.0.3.1 127.0.3.2 --witness 127.0.3.3", "sentinel no-loss-prefer mymaster consistency"
	for command, want := range map[string]bool{
		witness: true,
		"init PORTS 127.0.3.1 127.0.3.2 127.0.3.3":                               false,
		witness + " --server-setting appendfsync~everysec":                       false,
		witness + " --sentinel-setting sentinel~no-loss~mymaster~no":             false,
		witness + " --sentinel-setting sentinel~no-loss-prefer~mymaster~safety":  false,
		witness + " --sentinel-setting sentinel~no-loss-other-zone~mymaster~yes": false,
	} {
		s := newInitSite(t)
		if s.expect(0, command, ""); strings.Contains(s.read("vedette-deploy/bundles/127.0.3.1.tar"), line) != want {
			t.Errorf("%s: want consistency: %t", command, want)
		}
	}
	s := newInitSite(t)
	s.expect(1, witness+" --server-setting appendonly~no --sentinel-setting "+strings.ReplaceAll(line, " ", "~"), "cannot be combined with appendonly no")

	// An earlier version wrote no such line.
	s.expect(0, witness, "")
	const spec = "vedette-deploy/deployment.json"
	if err := os.WriteFile(spec, []byte(strings.Replace(s.read(spec), `"`+line+`"`, "", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	s.expect(0, witness, "nothing was changed")
	if s.expect(0, "init --renew", ""); strings.Contains(s.read("vedette-deploy/bundles/127.0.3.1.tar"), line) {
		t.Error("an existing deployment got the new default")
	}
}

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"
)

func TestProxySetsFollowTheirFile(t *testing.T) {
	const a, b = "--master a --port 1\n", "--master b --port 2 --shard-ports 10-19 --sentinel 127.0.0.1:3 --hold-timeout 9s\n"
	const onlyA, onlyB = "a 1 [127.0.0.1:1 127.0.0.1:2] 5s;", "b 2 [127.0.0.1:3] 9s;"
	path := filepath.Join(t.TempDir(), "sets")
	app := &cli.App{Flags: proxyFlags(), Action: func(c *cli.Context) error {
		s := &proxySets{c: c, log: zerolog.Nop(), newLog: zerolog.Nop}
		for _, step := range []struct{ text, want, problem string }{
			{a, onlyA, ""},
			{a + b, onlyA + onlyB, ""},
			{"", onlyA + onlyB, "lists no set"},
			{a + "--master a --port 2", onlyA + onlyB, ":2: the set a is listed twice"},
			{b + "--master c --port 15", onlyA + onlyB, "port 15 belongs to the set b"},
			{"--master c --typo", onlyA + onlyB, "typo"},
			{"--master c --http-port 5", onlyA + onlyB, "belongs on the command line"},
			{"--master c --shard-ports 9-8", onlyA + onlyB, "must be a range"},
			{"--master c --shard-ports 8-9 --read-port 7", onlyA + onlyB, "cannot be combined"},
			{"--master a --port 3\n" + b, onlyA + onlyB, "needs a restart"},
			{b + "--master c --password-file " + path + ".missing", onlyB, "c: read the password"},
		} {
			if err := os.WriteFile(path, []byte(step.text), 0o600); err != nil {
				return err
			}
			got := ""
			for _, o := range s.current(t.Context()) {
				got += fmt.Sprintf("%s %d %v %v;", o.Master, o.Port, o.Sentinels, o.HoldTimeout)
			}
			if got != step.want || !strings.Contains(s.logged, step.problem) || step.problem == "" && s.logged != "" {
				t.Errorf("%q: serving %s (%s)", step.text, got, s.logged)
			}
		}
		return nil
	}}
	if err := app.Run(append(strings.Fields("proxy --profile none --sentinel 127.0.0.1:1,127.0.0.1:2 --hold-timeout 5s --sets"), path)); err != nil {
		t.Fatal(err)
	}
}

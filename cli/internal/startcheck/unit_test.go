package startcheck

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEditedUnit(t *testing.T) {
	const unit, start = "vedette-server.service", "ExecStart=/bin/sh server a.conf"
	for _, c := range []struct{ file, text, want string }{
		{unit, start + "\nLimitNOFILE=9", "<nil>"},
		{unit, start + " \\\n --good 1", "<nil>"},
		{unit, start + " --bad $X", "<nil>"},
		{unit, start + "\nEnvironmentFile=-/nonexistent\n#ExecStart=/nonexistent", "<nil>"},
		{unit, start + "\nStateDirectory=nonexistent\nWorkingDirectory=/var/lib/nonexistent", "<nil>"},
		{unit, start + "\nUser=nonexistent\nDynamicUser=yes", "<nil>"},
		{unit, start + "\nUser=nonexistent", "missing account"},
		{unit, "", "masked"},
		{unit, "[Unit]\n" + start, "has no ExecStart"},
		{unit, start + " \\\n --bad 1", "new ExecStart of " + unit + ": bad directive"},
		{unit, "ExecStart /bin/sh server a.conf", "has no ExecStart"},
		{unit, start + "\n --continuation lost\nUser=nonexistent", "missing account"},
		{unit, "ExecStart=/nonexistent server", "missing file"},
		{unit + ".d/a.conf", "ExecStart=\n" + start + " --bad 1", "bad directive"},
		{unit + ".d/a.conf", "EnvironmentFile=/nonexistent", "missing file"},
		{unit + ".d/a.conf", "WorkingDirectory=/nonexistent", "missing file"},
	} {
		etc, lib := t.TempDir(), t.TempDir()
		write := func(dir, name, text string) {
			path := filepath.Join(dir, name)
			_ = os.MkdirAll(filepath.Dir(path), 0o700)
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(lib, unit, "[Service]\n"+start+"\nUser=root")
		write(lib, "check-start", `case "$*" in *--bad*) echo '`+CannotStart+`bad directive'; exit 1; esac`)
		if FindUnit([]string{etc, lib}, []string{"/bin/sh", "server", "b.conf"}) != nil {
			t.Fatal("found the unit of another process")
		}
		u := FindUnit([]string{etc, lib}, []string{"/bin/sh", "server", "a.conf"})
		if c.text != "" {
			c.text = "[Service]\n" + c.text
		}
		write(etc, c.file, c.text)
		if got := fmt.Sprint(u.Check(t.Context(), &Binary{path: "/bin/sh", dir: lib})); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s, want %s", c.text, got, c.want)
		}
	}
}

func TestDeletedUnit(t *testing.T) {
	if u := (Unit{dirs: []string{t.TempDir()}, name: "vedette-server.service"}); u.Check(t.Context(), nil) == nil {
		t.Error("a deleted unit would start")
	}
}

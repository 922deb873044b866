package systemd

import (
	"slices"
	"strings"
	"testing"
)

// The syntax is that of systemd.syntax(7).
func TestParseUnit(t *testing.T) {
	for _, text := range []string{
		"[Service]\nExecStart=a b",
		"[Service]\ngarbage\nExecStart=a b\nmore \\\ngarbage",
		"[Service]\r\n  ExecStart = a b \r\n",
		"[Service]\nExecStart=a\\\nb\n",
		"[Service]\r\nExecStart=a \\\r\n b\r\n",
		"[Service]\nExecStart=a \\\n# x \\\n ; y\n b\n",
		"[Service]\n#ExecStart=x \\\nExecStart=a b\n",
		"[Service]\nExecStart=x\nExecStart=\nExecStart=a b\n[Install]\nExecStart=x\n",
	} {
		u, err := ParseUnit([]byte(text))
		if got := u.Service()["ExecStart"]; err != nil || !slices.Equal(strings.Fields(got), []string{"a", "b"}) {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	for _, line := range []string{"[Service] garbage", "A=" + strings.Repeat("x", 3000)} {
		if u, err := ParseUnit([]byte("[Service]\nB=1\n" + line + "\n")); err == nil || u.Service()["B"] != "1" {
			t.Errorf("%.10q gives %q, %v", line, &u, err)
		}
	}
}

func TestEditUnit(t *testing.T) {
	u, err := ParseUnit([]byte("[Unit]\nA=1\n[Service]\nA=1\nB=1\nEmpty=\n[Install]\nB=1\n"))
	u.Set("Unit", "A", "2")
	u.Add("Service", "A", "3")
	u.Set("Service", "C", "4")
	u.Remove("Service", "B")
	if want := "[Unit]\nA=2\n\n[Service]\nA=1\nEmpty=\nA=3\nC=4\n\n[Install]\nB=1\n"; err != nil || u.String() != want {
		t.Errorf("got %q, %v, want %q", &u, err, want)
	}
}

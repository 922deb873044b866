package acl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
)

// A password file is reread on Refresh, and is saved as a path rather than a hash. ACL SETUSER rejects
// passfile and passenv.
func TestPasswordFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "my pass")
	write := func(pass string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(pass+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("one")
	us := New(testTable())
	text := "user a on >plain \"passfile=" + path + "\" +get\n"
	if _, err := us.Load("f", text); err != nil {
		t.Fatal(err)
	}
	if got := us.Text(); !strings.Contains(got, "\"passfile="+path+"\"") || strings.Contains(got, hashPassword([]byte("one"))) {
		t.Errorf("written as %s", got)
	}
	log := zerolog.Nop()
	valid := func(want ...string) {
		t.Helper()
		us.Refresh(&log)
		for _, pass := range []string{"plain", "one", "two"} {
			if got, want := us.Authenticate("a", []byte(pass)) != nil, strings.Contains(strings.Join(want, " "), pass); got != want {
				t.Errorf("%s is valid: %v", pass, got)
			}
		}
	}
	valid("plain", "one")
	write("two")
	valid("plain", "two")
	write("")
	valid("plain", "two")
	if _, err := us.Set("a", []string{"resetpass"}); err != nil {
		t.Fatal(err)
	}
	valid()
	e := &Env{Users: us, User: us.Default(), Out: &resp.Writer{}, Now: time.Now()}
	for _, rule := range []string{"passfile=" + path, "passenv=HOME"} {
		err := e.setUser([][]byte{[]byte("ACL"), []byte("SETUSER"), []byte("a"), []byte(rule)})
		if err == nil || !strings.Contains(err.Error(), errExternalPassword.Error()) {
			t.Errorf("SETUSER %s: %v", rule, err)
		}
	}
}

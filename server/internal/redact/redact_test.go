package redact

import (
	"errors"
	"testing"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// hide-user-data-from-log redacts keys, values and arguments in logged errors.
func TestLogWithoutUserData(t *testing.T) {
	cfg := config.New()
	for text, want := range map[string]string{
		`the value of key "a\"b" has too many elements`:                    `the value of key (redacted) has too many elements`,
		"ERR unknown command 'x', with args beginning with: 'it's' 'two' ": "ERR unknown command (redacted) ",
		"ERR no such key": "ERR no such key",
		"it's over":       "it's over",
	} {
		err := resp.NewError(text)
		cfg.HideUserDataFromLog = false
		if got := Error(cfg, err); got.Error() != text {
			t.Errorf("%s: %s without hide-user-data-from-log", text, got)
		}
		cfg.HideUserDataFromLog = true
		if got := Error(cfg, err); got.Error() != want || !errors.Is(got, err) {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
	if err := Error(cfg, nil); err != nil {
		t.Errorf("Error(nil) = %v", err)
	}
}

// The slow log and MONITOR redact ACL user names.
func TestUserNamesAreRedacted(t *testing.T) {
	cfg := config.New()
	for _, sub := range []string{"SETUSER", "DELUSER", "GETUSER"} {
		args := [][]byte{[]byte("ACL"), []byte(sub), []byte("alice")}
		shown := Args(cfg, &command.Command{Spec: frontend.Spec{Name: "ACL " + sub}}, args)
		if string(shown[1]) != sub || string(shown[2]) != string(redacted) {
			t.Errorf("ACL %s alice is shown as %q", sub, shown)
		}
	}
}

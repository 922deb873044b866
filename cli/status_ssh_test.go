package cli

import (
	"cmp"
	"testing"
)

func TestWithoutSSHToSelf(t *testing.T) {
	for command, want := range map[string]string{
		`ssh 127.0.0.1 'ls '\''a b'\'''`:                  "ls 'a b'",
		"ping -c 3 -- 127.0.0.1 && ssh 127.0.0.1 'df -h'": "df -h",
		"ssh 127.0.0.1 'df -h'; ssh other 'df -h'":        "", // unchanged
	} {
		if got := withoutSSHToSelf(command); got != cmp.Or(want, command) {
			t.Errorf("%s: got %s", command, got)
		}
	}
}

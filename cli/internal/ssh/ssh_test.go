package ssh

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

// local returns a host whose ssh gives the command to a shell on this machine, as sshd would.
func local(t *testing.T) Host {
	dir := t.TempDir()
	for name, script := range map[string]string{"ssh": `for last; do :; done; exec sh -c "$last"`, "sudo": `shift; exec "$@"`} {
		if err := os.WriteFile(dir+"/"+name, []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return Host{Destination: "unused"}
}

func TestArgumentsStayText(t *testing.T) {
	var got []string
	want := []string{"$(echo x)", "`echo x`", `it's "a" \b`, "", "-n", "*", "a; echo b", "input"}
	err := local(t).Run(t.Context(), strings.NewReader("input"), func(line string) { got = append(got, line) },
		`printf '%s\n' "$@"; cat; echo reason >&2; false; echo unreached`, want[:len(want)-1]...)
	if err == nil || err.Error() != "reason" || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestLockNamesItsHolderAndEndsWithIt(t *testing.T) {
	h, path := local(t), t.TempDir()+"/lock"
	hold := func(holder string, while func()) (held bool, err error) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		err = h.Hold(ctx, path, holder, func() { held = true; while(); cancel() })
		return held, err
	}
	first, _ := hold("alice", func() {
		if held, err := hold("bob", func() {}); held || !errors.Is(err, LockedError{"alice"}) {
			t.Errorf("during the first lock: %v, %v", held, err)
		}
	})
	if second, err := hold("bob", func() {}); !first || !second {
		t.Errorf("locked: %v, then %v: %v", first, second, err)
	}
}

package containment

import (
	"crypto/sha256"
	"fmt"
	"testing"
)

// Sentinels built with different Go releases must derive the same key, so it cannot depend on which
// characters a release considers printable.
func TestKeyDoesNotDependOnTheUnicodeVersion(t *testing.T) {
	for password, quoted := range map[string]string{
		"secret":     `"secret"`,
		"caf\u00e9":  `"caf\u00e9"`,
		"\U0001FAE9": `"\U0001fae9"`, // printable since Unicode 16
	} {
		want := fmt.Sprintf("%x", sha256.Sum256([]byte(`request digests "cluster" `+quoted)))
		if got := (listSource{cluster: "cluster", password: password}).list().Key; got != want {
			t.Errorf("the key for password %s is %s, want %s", quoted, got, want)
		}
	}
}

package resp

import (
	"strings"
	"testing"
)

// Client names must be printable ASCII without spaces, and within the length limit.
func TestClientNames(t *testing.T) {
	for name, want := range map[string]string{
		"": "", "app-7:~": "", strings.Repeat("x", MaxClientNameLen): "",
		"a b":                                   "ERR Client names cannot contain spaces, newlines or special characters.",
		"a\xff":                                 "ERR Client names cannot contain spaces, newlines or special characters.",
		strings.Repeat("x", MaxClientNameLen+1): "ERR Client names cannot be longer than 1024 bytes.",
	} {
		got := ""
		if err := CheckClientName("Client names", []byte(name)); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%.20q: %q, not %q", name, got, want)
		}
	}
}

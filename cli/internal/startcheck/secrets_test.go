package startcheck

import "testing"

func TestRedactSecrets(t *testing.T) {
	for line, want := range map[string]string{
		"requirepass a b":                       "requirepass (redacted)",
		"  Masterauth \"x":                      "  Masterauth (redacted)",
		"sentinel auth-pass m secret more":      "sentinel auth-pass (redacted)",
		"sentinel sentinel-pass  x y":           "sentinel sentinel-pass (redacted)",
		"tls-key-file-pass x y":                 "tls-key-file-pass (redacted)",
		"requirepass-file /run/x y":             "requirepass-file /run/x y",
		"requirepass":                           "requirepass",
		"maxmemry 5":                            "maxmemry 5",
		"user a on >x \">two words\" +nosuch":   "user a on >(redacted) >(redacted) +nosuch",
		"user a on >two words ~* nopass":        "user a on >(redacted) (redacted) ~* nopass",
		"user a on  +nosuch":                    "user a on  +nosuch",
		"user a on >\"x":                        "user (redacted)",
		"sentinel monitor m 127.0.0.1 pass 2 3": "sentinel monitor m 127.0.0.1 pass 2 3",
	} {
		if got := RedactSecrets(line); got != want {
			t.Errorf("%s\n is %s, want %s", line, got, want)
		}
	}
}

package tlsconfig

import (
	"crypto/tls"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// selectedSuites returns the names of the suites that a cipher list selects, in table order.
func selectedSuites(list string) (selected []string, err error) {
	l, err := parseCipherList(list)
	for _, s := range suites {
		if slices.Contains(l.ids, s.id) {
			selected = append(selected, s.name)
		}
	}
	return selected, err
}

// The suites table matches Go's TLS 1.2 suites, so DEFAULT is equivalent to no list.
func TestSuitesMatchGo(t *testing.T) {
	var ours, theirs []uint16
	for _, s := range suites {
		ours = append(ours, s.id)
	}
	for _, s := range tls.CipherSuites() {
		if slices.Contains(s.SupportedVersions, tls.VersionTLS12) {
			theirs = append(theirs, s.ID)
		}
	}
	slices.Sort(ours)
	slices.Sort(theirs)
	if !slices.Equal(ours, theirs) {
		t.Errorf("Go offers %x, we know %x", theirs, ours)
	}
}

// Commonly used cipher lists have the same meaning as in OpenSSL.
func TestCommonCipherLists(t *testing.T) {
	for list, want := range map[string]int{
		"DEFAULT:!MEDIUM":                                10,
		"HIGH:!aNULL:!MD5":                               10,
		"PROFILE=SYSTEM":                                 10, // Red Hat extension
		"DEFAULT@SECLEVEL=1":                             10,
		"EECDH+AESGCM:EDH+AESGCM":                        4,
		"ECDHE-RSA-AES128-GCM-SHA256":                    1,
		"ecdhe-rsa-aes128-gcm-sha256":                    1,
		"ALL:!SHA1:!AES128:-ECDSA:ECDSA":                 4,
		"HIGH !RC4-MD5, !DHE-RSA-DES-CBC3-SHA;!CHACHA20": 8,
		"HIGH:DHE-RSA-AES128-GCM-SHA256:XYZ":             10,
		"DEFAULT:@SECLEVEL=2":                            10,
		"MEDIUM:LOW":                                     0,
		"HIGH:!ALL:HIGH":                                 0,
	} {
		if selected, err := selectedSuites(list); err != nil || len(selected) != want {
			t.Errorf("%s selects %q, %v", list, selected, err)
		}
	}
	for list, want := range map[string]string{
		"HIGH:!AESGMC":       "!AESGMC is not known, so the exclusion cannot be enforced; supported suites: ECDHE-",
		"DEFAULT@SECLEVEL=4": "@SECLEVEL=4 excludes TLS 1.3 suites",
		"DEFAULT@SECLEVEL=x": "@SECLEVEL=x excludes",
		"DEFAULT@FAST":       "@FAST is not known",
		"!":                  "! is not known",
	} {
		if selected, err := selectedSuites(list); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s selects %q, %v", list, selected, err)
		}
	}
}

// Random cipher lists select the same suites as in OpenSSL, among those that Go supports.
func TestCipherListsMatchOpenSSL(t *testing.T) {
	program := skip.WithoutProgram(t, "openssl")
	words := strings.Fields(unsupportedKeywords)
	for _, c := range classes {
		words = append(words, strings.Fields(c.words)...)
	}
	words = slices.DeleteFunc(words, func(w string) bool { // drop name fragments and keywords that must come first
		return slices.Contains([]string{"DEFAULT", "PROFILE=SYSTEM", "CBC", "CBC3", "GCM", "CCM", "CCM8", "128", "256", "POLY1305"}, w)
	})
	for _, s := range suites {
		words = append(words, s.name)
	}
	r := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		list := []string{"DEFAULT"}
		for range 1 + r.IntN(5) {
			item := []string{"", "", "!", "-", "+"}[r.IntN(5)] + words[r.IntN(len(words))]
			if r.IntN(3) == 0 {
				item += "+" + words[r.IntN(len(words))]
			}
			list = append(list, item)
		}
		if r.IntN(2) == 0 {
			list[0] = "" // keep a leading colon, or openssl would parse -ALL as a flag
		}
		text := strings.Join(list, ":")
		theirs, _ := exec.Command(program, "ciphers", text).Output() // fails if no suite matches
		var want []string
		for _, s := range suites {
			if slices.Contains(strings.Split(strings.TrimSpace(string(theirs)), ":"), s.name) {
				want = append(want, s.name)
			}
		}
		if got, err := selectedSuites(text); !slices.Equal(got, want) || err != nil {
			t.Errorf("%s selects %q, %v; OpenSSL selects %q", text, got, err, want)
		}
	}
}

// No cipher list causes a panic or selects an unsupported suite.
func FuzzCipherSuites(f *testing.F) {
	for _, list := range []string{"DEFAULT:!MEDIUM", "EECDH+AESGCM:-aRSA:+SHA1@STRENGTH", "!+-:@", "ECDHE-RSA-AES128-SHA+"} {
		f.Add(list)
	}
	f.Fuzz(func(t *testing.T, list string) {
		selected, err := selectedSuites(list)
		l, _ := parseCipherList(list)
		if len(selected) != len(l.ids) || l.level < 0 || l.level >= len(minKeyBits) {
			t.Errorf("%q selects %q, %v", list, selected, err)
		}
	})
}

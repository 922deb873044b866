package tlsconfig

import (
	"crypto/tls"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// names are the suites that a list leaves, in the order of the table.
func names(list string) (left []string, err error) {
	l, err := readCipherList(list)
	for _, s := range suites {
		if slices.Contains(l.ids, s.id) {
			left = append(left, s.name)
		}
	}
	return left, err
}

// What Go offers is what we know, so DEFAULT is the same as no list.
func TestSuitesAreThoseOfGo(t *testing.T) {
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

// Lists that people have in their configurations mean what they mean to OpenSSL.
func TestCipherListsOfPeople(t *testing.T) {
	for list, want := range map[string]int{
		"DEFAULT:!MEDIUM":                                10,
		"HIGH:!aNULL:!MD5":                               10,
		"PROFILE=SYSTEM":                                 10, // of Red Hat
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
		if left, err := names(list); err != nil || len(left) != want {
			t.Errorf("%s leaves %q, %v", list, left, err)
		}
	}
	for list, want := range map[string]string{
		"HIGH:!AESGMC":       "!AESGMC is not known, so what it excludes would be offered; these are: ECDHE-",
		"DEFAULT@SECLEVEL=4": "@SECLEVEL=4 excludes suites of TLS 1.3",
		"DEFAULT@SECLEVEL=x": "@SECLEVEL=x excludes",
		"DEFAULT@FAST":       "@FAST is not known",
		"!":                  "! is not known",
	} {
		if left, err := names(list); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s leaves %q, %v", list, left, err)
		}
	}
}

// OpenSSL makes the same of lists at random, of its suites that we have.
func TestCipherListsAreThoseOfOpenSSL(t *testing.T) {
	program, err := exec.LookPath("openssl")
	if err != nil {
		t.Skip("openssl is not installed")
	}
	words := strings.Fields(othersWords)
	for _, c := range classes {
		words = append(words, strings.Fields(c.words)...)
	}
	words = slices.DeleteFunc(words, func(w string) bool { // parts of names, and what counts only in front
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
			list[0] = "" // openssl would take -ALL in front for an option
		}
		text := strings.Join(list, ":")
		theirs, _ := exec.Command(program, "ciphers", text).Output() // it fails if nothing is left
		var want []string
		for _, s := range suites {
			if slices.Contains(strings.Split(strings.TrimSpace(string(theirs)), ":"), s.name) {
				want = append(want, s.name)
			}
		}
		if got, err := names(text); !slices.Equal(got, want) || err != nil {
			t.Errorf("%s leaves %q, %v; with OpenSSL %q", text, got, err, want)
		}
	}
}

// No list does harm, and what is taken is offered by Go.
func FuzzCipherSuites(f *testing.F) {
	for _, list := range []string{"DEFAULT:!MEDIUM", "EECDH+AESGCM:-aRSA:+SHA1@STRENGTH", "!+-:@", "ECDHE-RSA-AES128-SHA+"} {
		f.Add(list)
	}
	f.Fuzz(func(t *testing.T, list string) {
		left, err := names(list)
		l, _ := readCipherList(list)
		if len(left) != len(l.ids) || l.level < 0 || l.level >= len(shortestKeys) {
			t.Errorf("%q leaves %q, %v", list, left, err)
		}
	})
}

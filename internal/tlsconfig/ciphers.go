package tlsconfig

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// suites are those of TLS 1.2 that Go holds for safe, as OpenSSL calls them.
var suites = [...]struct {
	name string
	id   uint16
}{
	{"ECDHE-ECDSA-AES128-GCM-SHA256", tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256},
	{"ECDHE-RSA-AES128-GCM-SHA256", tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256},
	{"ECDHE-ECDSA-AES256-GCM-SHA384", tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384},
	{"ECDHE-RSA-AES256-GCM-SHA384", tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384},
	{"ECDHE-ECDSA-CHACHA20-POLY1305", tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256},
	{"ECDHE-RSA-CHACHA20-POLY1305", tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256},
	{"ECDHE-ECDSA-AES128-SHA", tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA},
	{"ECDHE-RSA-AES128-SHA", tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA},
	{"ECDHE-ECDSA-AES256-SHA", tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA},
	{"ECDHE-RSA-AES256-SHA", tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA},
}

// classes are OpenSSL's words for several suites at once, and what the names of those of ours
// contain, between hyphens.
var classes = [...]struct{ words, part string }{
	{"ALL DEFAULT PROFILE=SYSTEM HIGH ECDHE EECDH kECDHE kEECDH ECDH", "-ECDHE-"},
	{"ECDSA aECDSA", "-ECDSA-"},
	{"aRSA", "-RSA-"},
	{"AESGCM", "-GCM-"},
	{"AES128", "-AES128-"},
	{"AES256", "-AES256-"},
	{"AES FIPS", "-AES"},
	{"CHACHA20", "-CHACHA20-"},
	{"SHA SHA1 CBC TLSv1 TLSv1.0", "-SHA-"},
	{"TLSv1.2", "-GCM-"},
	{"TLSv1.2", "-POLY1305-"},
}

// othersWords are the classes to which none of our suites belongs, and parts of others' names.
const othersWords = " MEDIUM LOW EXP EXPORT EXPORT40 EXPORT56 COMPLEMENTOFDEFAULT COMPLEMENTOFALL eNULL NULL aNULL" +
	" RSA kRSA DH DHE EDH ADH AECDH kDH kDHE kEDH kDHr kDHd kECDH aDH aECDH DSS aDSS SSLv3 SSLv2" +
	" 3DES DES CBC3 RC2 RC4 IDEA SEED MD5 SHA256 SHA384 AESCCM AESCCM8 CCM CCM8 GCM 128 256 POLY1305" +
	" ARIA ARIA128 ARIA256 ARIAGCM CAMELLIA CAMELLIA128 CAMELLIA256 GOST GOST94 GOST89MAC kGOST aGOST aGOST01" +
	" aECDH kECDHr kECDHe TLSv1.1 TLSv1.3 PSK kPSK aPSK kRSAPSK kECDHEPSK kDHEPSK SRP kSRP aSRP KRB5 aKRB5 kKRB5 "

// cipherList is what a list in OpenSSL's form comes to, such as "DEFAULT:!MEDIUM" or
// "EECDH+AESGCM:!aNULL". The order of a list has no meaning: Go puts the fastest first that is
// safe.
type cipherList struct {
	ids     []uint16
	missing []string // items that would add what Go does not have
	others  bool     // some of them are known: it is suites of others that they add
	level   int      // @SECLEVEL
}

// readCipherList reads such a list. An item that adds suites Go does not have adds nothing, and
// one that removes them is right already; OpenSSL does the same with suites it does not have.
func readCipherList(list string) (l cipherList, err error) {
	var removed []uint16 // for good
	separator := func(r rune) bool { return strings.ContainsRune(":,; ", r) }
	for _, item := range strings.FieldsFunc(strings.ReplaceAll(list, "@", ":@"), separator) {
		if item[0] == '@' {
			if err := l.command(item); err != nil {
				return l, err
			}
			continue
		}
		words := strings.TrimLeft(item, "!-+")
		chosen, known := chosenSuites(words)
		if !known && item != words && item[0] != '+' {
			return l, fmt.Errorf("tls-ciphers: %s is not known, so what it excludes would be offered; these are: %s", item, suiteNames())
		} else if !known || len(chosen) == 0 && words == item {
			l.missing, l.others = append(l.missing, item), l.others || known
		}
		among := func(id uint16) bool { return slices.Contains(chosen, id) }
		switch item[0] {
		case '+': // it only moves them to the end
		case '!':
			removed = append(removed, chosen...)
			l.ids = slices.DeleteFunc(l.ids, among)
		case '-':
			l.ids = slices.DeleteFunc(l.ids, among)
		default:
			for _, id := range chosen {
				if !slices.Contains(removed, id) && !slices.Contains(l.ids, id) {
					l.ids = append(l.ids, id)
				}
			}
		}
	}
	return l, nil
}

// command is an item that is about the whole list.
func (l *cipherList) command(item string) error {
	digit, isLevel := strings.CutPrefix(item, "@SECLEVEL=")
	switch {
	case item == "@STRENGTH": // an order
	case isLevel && len(digit) == 1 && digit[0] >= '0' && int(digit[0]-'0') < len(shortestKeys):
		l.level = int(digit[0] - '0')
	case isLevel:
		return fmt.Errorf("tls-ciphers: %s excludes suites of TLS 1.3 that are always offered; levels up to %d can be kept", item, len(shortestKeys)-1)
	default:
		return fmt.Errorf("tls-ciphers: %s is not known; @STRENGTH and @SECLEVEL=%d are", item, len(shortestKeys)-1)
	}
	return nil
}

// chosenSuites are those to which all words apply, which have a + in between. Known is false if
// one of them says nothing to anybody.
func chosenSuites(words string) (ids []uint16, known bool) {
	list := strings.Split(words, "+")
	known = !slices.ContainsFunc(list, func(w string) bool { return !isCipherWord(w) })
	for _, s := range suites {
		if known && !slices.ContainsFunc(list, func(w string) bool { return !belongs(s.name, w) }) {
			ids = append(ids, s.id)
		}
	}
	return ids, known
}

// belongs reports whether a suite has that name, or is of that class.
func belongs(name, word string) bool {
	if strings.EqualFold(name, word) {
		return true
	}
	for _, c := range classes {
		if contains(c.words, word) && strings.Contains("-"+name+"-", c.part) {
			return true
		}
	}
	return false
}

// isCipherWord reports whether a word is a class of OpenSSL's or the name of a suite, of ours or
// another one.
func isCipherWord(word string) bool {
	return !slices.ContainsFunc(strings.Split(word, "-"), func(part string) bool {
		known := contains(othersWords, part)
		for _, c := range classes {
			known = known || contains(c.words, part)
		}
		return !known
	})
}

// contains reports whether a word is one of those in the text.
func contains(text, word string) bool {
	return slices.ContainsFunc(strings.Fields(text), func(w string) bool { return strings.EqualFold(w, word) })
}

func suiteNames() string {
	var names []string
	for _, s := range suites {
		names = append(names, s.name)
	}
	return strings.Join(names, ":")
}

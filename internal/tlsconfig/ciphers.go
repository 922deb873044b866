package tlsconfig

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// suites lists the TLS 1.2 cipher suites that Go considers secure, with their OpenSSL names.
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

// classes maps OpenSSL's cipher group keywords to a substring that identifies the matching suite names.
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

// unsupportedKeywords lists the OpenSSL groups that match none of our suites, and the components of
// other suites' names.
const unsupportedKeywords = " MEDIUM LOW EXP EXPORT EXPORT40 EXPORT56 COMPLEMENTOFDEFAULT COMPLEMENTOFALL eNULL NULL aNULL" +
	" RSA kRSA DH DHE EDH ADH AECDH kDH kDHE kEDH kDHr kDHd kECDH aDH aECDH DSS aDSS SSLv3 SSLv2" +
	" 3DES DES CBC3 RC2 RC4 IDEA SEED MD5 SHA256 SHA384 AESCCM AESCCM8 CCM CCM8 GCM 128 256 POLY1305" +
	" ARIA ARIA128 ARIA256 ARIAGCM CAMELLIA CAMELLIA128 CAMELLIA256 GOST GOST94 GOST89MAC kGOST aGOST aGOST01" +
	" aECDH kECDHr kECDHe TLSv1.1 TLSv1.3 PSK kPSK aPSK kRSAPSK kECDHEPSK kDHEPSK SRP kSRP aSRP KRB5 aKRB5 kKRB5 "

// cipherList is a parsed OpenSSL cipher list, such as "DEFAULT:!MEDIUM" or "EECDH+AESGCM:!aNULL". Order
// is ignored, because Go applies its own preference order.
type cipherList struct {
	ids          []uint16
	missing      []string // items that add no suite that Go supports
	knownMissing bool     // at least one missing item is a valid OpenSSL name
	level        int      // @SECLEVEL
}

// parseCipherList parses an OpenSSL cipher list. As in OpenSSL, adding or removing an unsupported suite
// has no effect.
func parseCipherList(list string) (l cipherList, err error) {
	var removed []uint16 // permanently excluded with "!"
	separator := func(r rune) bool { return strings.ContainsRune(":,; ", r) }
	for _, item := range strings.FieldsFunc(strings.ReplaceAll(list, "@", ":@"), separator) {
		if item[0] == '@' {
			if err := l.command(item); err != nil {
				return l, err
			}
			continue
		}
		words := strings.TrimLeft(item, "!-+")
		chosen, known := matchingSuites(words)
		if !known && item != words && item[0] != '+' {
			return l, fmt.Errorf("tls-ciphers: %s is not known, so the exclusion cannot be enforced; supported suites: %s", item, suiteNames())
		} else if !known || len(chosen) == 0 && words == item {
			l.missing, l.knownMissing = append(l.missing, item), l.knownMissing || known
		}
		among := func(id uint16) bool { return slices.Contains(chosen, id) }
		switch item[0] {
		case '+': // only changes the order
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

// command applies an "@" item, which affects the whole list.
func (l *cipherList) command(item string) error {
	digit, isLevel := strings.CutPrefix(item, "@SECLEVEL=")
	switch {
	case item == "@STRENGTH": // only changes the order
	case isLevel && len(digit) == 1 && digit[0] >= '0' && int(digit[0]-'0') < len(minKeyBits):
		l.level = int(digit[0] - '0')
	case isLevel:
		return fmt.Errorf("tls-ciphers: %s excludes TLS 1.3 suites that cannot be disabled; the highest supported level is %d", item, len(minKeyBits)-1)
	default:
		return fmt.Errorf("tls-ciphers: %s is not known; use @STRENGTH, or up to @SECLEVEL=%d", item, len(minKeyBits)-1)
	}
	return nil
}

// matchingSuites returns the suites that match all of the "+"-separated keywords. known is false if a
// keyword is unrecognized.
func matchingSuites(words string) (ids []uint16, known bool) {
	list := strings.Split(words, "+")
	known = !slices.ContainsFunc(list, func(w string) bool { return !isCipherKeyword(w) })
	for _, s := range suites {
		if known && !slices.ContainsFunc(list, func(w string) bool { return !suiteMatches(s.name, w) }) {
			ids = append(ids, s.id)
		}
	}
	return ids, known
}

// suiteMatches reports whether word is the suite's name or a group that contains it.
func suiteMatches(name, word string) bool {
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

// isCipherKeyword reports whether word is an OpenSSL group or suite name, whether or not Go supports
// it.
func isCipherKeyword(word string) bool {
	return !slices.ContainsFunc(strings.Split(word, "-"), func(part string) bool {
		known := contains(unsupportedKeywords, part)
		for _, c := range classes {
			known = known || contains(c.words, part)
		}
		return !known
	})
}

// contains reports whether the space-separated list text contains word, ignoring case.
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

package tlsconfig

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Lists of versions and suites may name more than Go has, as those for OpenSSL do. What both
// have is spoken. Never is something spoken that a list leaves out.

// speak applies the lists. It returns what of them has no effect, and the security level, which
// is about keys.
func (f *Files) speak(c *tls.Config) (remarks []string, level int, err error) {
	remarks, err = versions(c, f.Protocols)
	if err != nil {
		return nil, 0, err
	}
	more, err := suitesOf13(c, f.CipherSuites)
	if err != nil {
		return nil, 0, err
	}
	chosen, err := readCipherList(f.Ciphers)
	switch {
	case err != nil:
		return nil, 0, err
	case strings.TrimSpace(f.Ciphers) == "" || c.MinVersion > tls.VersionTLS12:
		chosen.missing = nil // they are for TLS 1.2
	case len(chosen.ids) == 0 && chosen.others && c.MaxVersion > tls.VersionTLS12:
		c.MinVersion = tls.VersionTLS13
		more = append(more, "tls-ciphers: it has no suite of TLS 1.2 that is offered here, so TLS 1.3 is spoken alone")
	case len(chosen.ids) == 0:
		return nil, 0, fmt.Errorf("tls-ciphers: %q leaves none of what is offered: %s", f.Ciphers, suiteNames())
	default:
		c.CipherSuites = chosen.ids
	}
	if len(chosen.missing) > 0 {
		more = append(more, "tls-ciphers: not offered here, and left out: "+strings.Join(chosen.missing, " "))
	}
	return append(remarks, more...), chosen.level, nil
}

// versions applies tls-protocols.
func versions(c *tls.Config, list string) (remarks []string, err error) {
	c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS13
	known := map[string]uint16{"tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}
	var spoken []uint16
	var broken []string
	for _, word := range strings.Fields(list) {
		switch v := known[strings.ToLower(word)]; {
		case v == 0:
			return nil, fmt.Errorf("Invalid tls-protocols specified. Use a combination of 'TLSv1.2' and 'TLSv1.3', not %q.", word)
		case v < tls.VersionTLS12:
			broken = append(broken, word)
		default:
			spoken = append(spoken, v)
		}
	}
	if len(broken) > 0 {
		remarks = []string{"tls-protocols: " + strings.Join(broken, " and ") + " can be broken, and is not spoken here"}
	}
	if len(spoken) > 0 {
		c.MinVersion, c.MaxVersion = slices.Min(spoken), slices.Max(spoken)
	} else if len(broken) > 0 {
		return nil, errors.New(remarks[0] + ". 'TLSv1.2' and 'TLSv1.3' are")
	}
	return remarks, nil
}

// suitesOf13 checks tls-ciphersuites: Go always offers all that it has.
func suitesOf13(c *tls.Config, list string) (remarks []string, err error) {
	named := strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(":, ", r) })
	if len(named) == 0 || c.MaxVersion < tls.VersionTLS13 {
		return nil, nil
	}
	var offered, excluded []string
	for _, s := range tls.CipherSuites() {
		if slices.Contains(s.SupportedVersions, tls.VersionTLS13) {
			offered = append(offered, s.Name)
			if !slices.Contains(named, s.Name) {
				excluded = append(excluded, s.Name)
			}
		}
	}
	if len(excluded) > 0 {
		return nil, fmt.Errorf("tls-ciphersuites: %s would be offered, too: with TLS 1.3 there is no choice. Name all of %s, or none; or set tls-protocols TLSv1.2",
			strings.Join(excluded, " and "), strings.Join(offered, ":"))
	}
	for _, name := range named {
		if !slices.Contains(offered, name) {
			remarks = append(remarks, "tls-ciphersuites: "+name+" is not offered here")
		}
	}
	return remarks, nil
}

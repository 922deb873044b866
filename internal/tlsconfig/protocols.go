package tlsconfig

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Version and cipher lists written for OpenSSL may include entries that Go does not support. We enable
// the intersection, and never anything that a list excludes.

// applyProtocolSettings applies the version and cipher lists to c. It returns warnings for ignored
// entries, and the OpenSSL security level, which sets the minimum key size.
func (f *Files) applyProtocolSettings(c *tls.Config) (warnings []string, level int, err error) {
	warnings, err = applyVersions(c, f.Protocols)
	if err != nil {
		return nil, 0, err
	}
	more, err := checkTLS13Suites(c, f.CipherSuites)
	if err != nil {
		return nil, 0, err
	}
	chosen, err := parseCipherList(f.Ciphers)
	switch {
	case err != nil:
		return nil, 0, err
	case strings.TrimSpace(f.Ciphers) == "" || c.MinVersion > tls.VersionTLS12:
		chosen.missing = nil // tls-ciphers applies only to TLS 1.2
	case len(chosen.ids) == 0 && chosen.knownMissing && c.MaxVersion > tls.VersionTLS12:
		c.MinVersion = tls.VersionTLS13
		more = append(more, "tls-ciphers: no supported TLS 1.2 suite is listed, so only TLS 1.3 is enabled")
	case len(chosen.ids) == 0:
		return nil, 0, fmt.Errorf("tls-ciphers: %q matches none of the supported suites: %s", f.Ciphers, suiteNames())
	default:
		c.CipherSuites = chosen.ids
	}
	if len(chosen.missing) > 0 {
		more = append(more, "tls-ciphers: ignoring unsupported entries: "+strings.Join(chosen.missing, " "))
	}
	return append(warnings, more...), chosen.level, nil
}

// applyVersions applies tls-protocols.
func applyVersions(c *tls.Config, list string) (warnings []string, err error) {
	c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS13
	known := map[string]uint16{"tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}
	var enabled []uint16
	var insecure []string
	for word := range strings.FieldsSeq(list) {
		switch v := known[strings.ToLower(word)]; {
		case v == 0:
			return nil, fmt.Errorf("Invalid tls-protocols specified. Use a combination of 'TLSv1.2' and 'TLSv1.3', not %q.", word)
		case v < tls.VersionTLS12:
			insecure = append(insecure, word)
		default:
			enabled = append(enabled, v)
		}
	}
	if len(insecure) > 0 {
		warnings = []string{"tls-protocols: " + strings.Join(insecure, " and ") + " ignored: insecure and not supported"}
	}
	if len(enabled) > 0 {
		c.MinVersion, c.MaxVersion = slices.Min(enabled), slices.Max(enabled)
	} else if len(insecure) > 0 {
		return nil, errors.New(warnings[0] + ". Use 'TLSv1.2' or 'TLSv1.3'")
	}
	return warnings, nil
}

// checkTLS13Suites validates tls-ciphersuites. Go always offers all of its TLS 1.3 suites, so the list
// must include them.
func checkTLS13Suites(c *tls.Config, list string) (warnings []string, err error) {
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
		return nil, fmt.Errorf("tls-ciphersuites: %s cannot be disabled with TLS 1.3. List all of %s, leave the list empty, or set tls-protocols TLSv1.2",
			strings.Join(excluded, " and "), strings.Join(offered, ":"))
	}
	for _, name := range named {
		if !slices.Contains(offered, name) {
			warnings = append(warnings, "tls-ciphersuites: "+name+" is not supported")
		}
	}
	return warnings, nil
}

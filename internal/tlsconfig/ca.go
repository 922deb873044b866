package tlsconfig

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// caSet holds the certificates from tls-ca-cert-file and tls-ca-cert-dir. They are used to verify peers
// and to complete our own chain.
type caSet struct {
	certs    []*x509.Certificate
	stamps   []fileStamp
	warnings []string // describe entries that were ignored
}

// loadCAs reads the CA file and directories.
func (f *Files) loadCAs() (*caSet, error) {
	a := &caSet{}
	if f.CACert != "" {
		a.stamps = append(a.stamps, stampOf(f.CACert))
		if err := a.addFile(f.CACert); err != nil {
			return nil, fmt.Errorf("Failed to configure CA certificate(s) file: %w", err)
		}
	}
	for _, dir := range filepath.SplitList(f.CADir) {
		a.stamps = append(a.stamps, stampOf(dir))
		a.addDir(dir)
	}
	if len(a.certs) == 0 && f.CACert != "" {
		return nil, a.noCAError(f.CACert)
	}
	return a, nil // as in OpenSSL, a directory may be empty; then no peer is trusted
}

func (a *caSet) noCAError(path string) error {
	return fmt.Errorf("no CA certificate in %s: %s", path, strings.Join(a.warnings, ", "))
}

// emptySequence is the size in bytes of empty DER-encoded trust settings.
const emptySequence = 2

// addFile loads a PEM bundle. Certificates that Go cannot parse are skipped with a warning.
func (a *caSet) addFile(path string) error {
	blocks, err := readPEM(path)
	if err != nil {
		return err
	}
	for _, b := range blocks {
		c, trust, err := parseCertificate(b)
		switch {
		case err != nil:
			a.warnf("a certificate in %s cannot be used: %v", path, err)
		case len(trust) > emptySequence:
			a.warnf("ignoring a certificate in %s: per-purpose trust settings are not supported", path)
		case c != nil:
			a.certs = append(a.certs, c)
		case b.Type == "X509 CRL":
			a.warnCRLIgnored(path)
		}
	}
	return nil
}

// hashedName matches the certificate and CRL links that `openssl rehash` creates.
var hashedName = regexp.MustCompile(`^([0-9a-f]{8})\.(r?)([0-9]+)$`)

// addDir loads the certificates that OpenSSL would find in dir: files named <subject hash>.<n>, with n
// consecutive from 0.
func (a *caSet) addDir(dir string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		a.warnf("tls-ca-cert-dir: %v", err)
		return
	}
	linked := false
	for _, e := range entries {
		m := hashedName.FindStringSubmatch(e.Name())
		switch {
		case m == nil:
		case m[2] != "":
			a.warnCRLIgnored(filepath.Join(dir, e.Name()))
		case m[3] == "0":
			linked = true
			a.addHashed(filepath.Join(dir, m[1]), m[1])
		}
	}
	if !linked {
		a.warnf("no hash-named certificate files in %s: run openssl rehash %s to create the links", dir, dir)
	}
}

func (a *caSet) addHashed(base, hash string) {
	for i := 0; ; i++ {
		path := fmt.Sprintf("%s.%d", base, i)
		if _, err := os.Stat(path); err != nil {
			return
		}
		a.stamps = append(a.stamps, stampOf(path))
		certs, err := readCertificates(path)
		if err != nil {
			a.warnf("%v", err)
		}
		for _, c := range certs {
			if nameHash(c.RawSubject) == hash {
				a.certs = append(a.certs, c)
			} else {
				a.warnf("ignoring a certificate in %s: its subject hash %s does not match the file name", path, nameHash(c.RawSubject))
			}
		}
	}
}

func (a *caSet) warnCRLIgnored(path string) {
	a.warnf("the revoked certificates in %s are accepted: CRLs are ignored, as in Redis", path)
}

func (a *caSet) warnf(format string, args ...any) {
	a.warnings = append(a.warnings, fmt.Sprintf(format, args...))
}

package tlsconfig

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// authorities are the certificates of tls-ca-cert-file and tls-ca-cert-dir: whom we trust, and
// what may lie between our own certificate and its root.
type authorities struct {
	certs   []*x509.Certificate
	read    []stamp
	remarks []string // what is in them and does not count
}

// authorities reads the file and the folders.
func (f *Files) authorities() (*authorities, error) {
	a := &authorities{}
	if f.CACert != "" {
		a.read = append(a.read, stampOf(f.CACert))
		if err := a.addFile(f.CACert); err != nil {
			return nil, fmt.Errorf("Failed to configure CA certificate(s) file: %w", err)
		}
	}
	for _, dir := range filepath.SplitList(f.CADir) {
		a.read = append(a.read, stampOf(dir))
		a.addFolder(dir)
	}
	if len(a.certs) == 0 && f.CACert != "" {
		return nil, a.noneIn(f.CACert)
	}
	return a, nil // a folder may be without any, as for OpenSSL: then nobody is trusted
}

func (a *authorities) noneIn(path string) error {
	return fmt.Errorf("no certificate of an authority in %s: %s", path, strings.Join(a.remarks, ", "))
}

// emptySequence is the size of the trust settings of a certificate that has none.
const emptySequence = 2

// addFile takes a bundle. One certificate that Go cannot read does not spoil the others.
func (a *authorities) addFile(path string) error {
	blocks, err := readPEM(path)
	if err != nil {
		return err
	}
	for _, b := range blocks {
		c, trust, err := parseCertificate(b)
		switch {
		case err != nil:
			a.remark("a certificate in %s cannot be used: %v", path, err)
		case len(trust) > emptySequence:
			a.remark("a certificate in %s is trusted for some purposes only, which is not understood here: it does not count", path)
		case c != nil:
			a.certs = append(a.certs, c)
		case b.Type == "X509 CRL":
			a.remarkRevocations(path)
		}
	}
	return nil
}

// hashed is how `openssl rehash` names the links to certificates in a folder, and those to
// lists of revoked ones.
var hashed = regexp.MustCompile(`^([0-9a-f]{8})\.(r?)([0-9]+)$`)

// addFolder takes those certificates of a folder that OpenSSL would find: under the hash of their name
// and a number, from 0 on without a gap.
func (a *authorities) addFolder(dir string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		a.remark("tls-ca-cert-dir: %v", err)
		return
	}
	linked := false
	for _, e := range entries {
		m := hashed.FindStringSubmatch(e.Name())
		switch {
		case m == nil:
		case m[2] != "":
			a.remarkRevocations(filepath.Join(dir, e.Name()))
		case m[3] == "0":
			linked = true
			a.addHashed(filepath.Join(dir, m[1]), m[1])
		}
	}
	if !linked {
		a.remark("no file in %s has the hash of a certificate as its name: openssl rehash %s makes such links", dir, dir)
	}
}

func (a *authorities) addHashed(base, hash string) {
	for i := 0; ; i++ {
		path := fmt.Sprintf("%s.%d", base, i)
		if _, err := os.Stat(path); err != nil {
			return
		}
		a.read = append(a.read, stampOf(path))
		certs, err := readCertificates(path)
		if err != nil {
			a.remark("%v", err)
		}
		for _, c := range certs {
			if nameHash(c.RawSubject) == hash {
				a.certs = append(a.certs, c)
			} else {
				a.remark("%s has a certificate with another hash, %s, which does not count", path, nameHash(c.RawSubject))
			}
		}
	}
}

func (a *authorities) remarkRevocations(path string) {
	a.remark("the revoked certificates in %s are accepted: lists of them have no effect, as in Redis", path)
}

func (a *authorities) remark(format string, args ...any) {
	a.remarks = append(a.remarks, fmt.Sprintf(format, args...))
}

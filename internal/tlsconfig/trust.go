package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
)

// trust checks the certificates of others. As for OpenSSL, a certificate that another authority has
// signed is only a step on the way to that one: a file may have it because our own chain needs it.
// If there is no root among them, the authorities in between are all that can be meant.
type trust struct {
	all, roots, between *x509.CertPool
	mixed               bool // there are both
	level               int  // of security, for the length of keys
}

func (a *authorities) trust(level int) *trust {
	t := &trust{all: x509.NewCertPool(), roots: x509.NewCertPool(), between: x509.NewCertPool(), level: level}
	var roots int
	for _, c := range a.certs {
		t.all.AddCert(c)
		if isRoot(c) {
			t.roots.AddCert(c)
			roots++
		} else {
			t.between.AddCert(c)
		}
	}
	if roots == 0 {
		t.roots = t.between
	}
	t.mixed = roots > 0 && roots < len(a.certs)
	return t
}

// server checks the certificate of a server, whatever name it carries.
func (t *trust) server(s tls.ConnectionState) error {
	if len(s.PeerCertificates) == 0 {
		return errNoCertificate
	}
	return t.signed(s.PeerCertificates, x509.ExtKeyUsageServerAuth)
}

// client checks what package tls does not when it compares a client with all of them.
func (t *trust) client(s tls.ConnectionState) error {
	if t.mixed && len(s.PeerCertificates) > 0 && !s.DidResume {
		return t.signed(s.PeerCertificates, x509.ExtKeyUsageClientAuth)
	}
	return longEnough(t.level, s.PeerCertificates)
}

func (t *trust) signed(chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	between := t.between.Clone()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	o := x509.VerifyOptions{Roots: t.roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{usage}}
	if _, err := chain[0].Verify(o); err != nil {
		return err
	}
	return longEnough(t.level, chain)
}

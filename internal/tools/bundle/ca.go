package bundle

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"
)

const (
	day        = 24 * time.Hour
	caValidFor = 3650 * day
	// clockSkew backdates certificates, so that a host whose clock is behind accepts them.
	clockSkew = day
)

// authority is the CA of a deployment.
type authority struct {
	cert *x509.Certificate
	key  any
}

func newAuthority(name string, now time.Time) (a *authority, keyPEM []byte, err error) {
	key, keyPEM, err := newKey()
	if err != nil {
		return nil, nil, err
	}
	a = &authority{key: key, cert: &x509.Certificate{Subject: pkix.Name{CommonName: name}, PublicKey: key.Public()}}
	return a, keyPEM, a.extend(now)
}

func loadAuthority(certFile, keyFile string) (*authority, error) {
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, err
	}
	return &authority{cert: pair.Leaf, key: pair.PrivateKey}, nil
}

// extend signs a new CA certificate with the same key and subject. The old and the new one verify the
// same certificates, so hosts and clients can switch in any order.
func (a *authority) extend(now time.Time) error {
	template := &x509.Certificate{
		Subject: a.cert.Subject, RawSubject: a.cert.RawSubject, SubjectKeyId: a.cert.SubjectKeyId,
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(caValidFor),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, a.cert.PublicKey, a.key)
	if err != nil {
		return err
	}
	a.cert, err = x509.ParseCertificate(der)
	return err
}

func (a *authority) certPEM() []byte { return encodeCertificate(a.cert.Raw) }

// issue returns a new certificate and its key. Without serverNames it is only a client certificate, so
// that its holder cannot pose as a server.
func (a *authority) issue(name string, serverNames []string, now time.Time, validFor time.Duration) (certPEM, keyPEM []byte, err error) {
	key, keyPEM, err := newKey()
	if err != nil {
		return nil, nil, err
	}
	const maxCommonName = 64 // RFC 5280
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name[:min(len(name), maxCommonName)]}, NotBefore: now.Add(-clockSkew), NotAfter: now.Add(validFor),
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if len(serverNames) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, name := range serverNames {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key)
	return encodeCertificate(der), keyPEM, err
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func newKey() (*ecdsa.PrivateKey, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

package tlsconfig

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/youmark/pkcs8"
)

// readKeyPair reads a certificate and its key. It completes the chain with intermediates from the same
// file, in any order, or from known, so peers need only the root.
func readKeyPair(certFile, keyFile, pass string, known []*x509.Certificate) (own tls.Certificate, err error) {
	certs, err := readCertificates(certFile)
	if err != nil {
		return own, fmt.Errorf("Failed to load certificate: %w", err)
	}
	key, err := readKey(keyFile, pass)
	if err != nil {
		return own, fmt.Errorf("Failed to load private key: %w", err)
	}
	leaf := slices.IndexFunc(certs, func(c *x509.Certificate) bool {
		own, err = tls.X509KeyPair(pem.EncodeToMemory(&pem.Block{Type: blockCertificate, Bytes: c.Raw}), key)
		return err == nil
	})
	if leaf < 0 {
		return own, fmt.Errorf("Failed to load private key: %s, for the certificate in %s: %w", keyFile, certFile, err)
	}
	rest := slices.Concat(certs[:leaf], certs[leaf+1:])
	for _, c := range buildChain(certs[leaf], rest, known) {
		own.Certificate = append(own.Certificate, c.Raw)
	}
	return own, nil
}

// maxChainLength bounds chain building, since cross-signed CAs can form a cycle.
const maxChainLength = 10

// buildChain returns the certificates to send after leaf. It follows issuers through rest (the other
// certificates in the leaf's file) and known, then appends the remainder of rest. Roots in known are
// omitted, because a peer that trusts them already has them.
func buildChain(leaf *x509.Certificate, rest, known []*x509.Certificate) (chain []*x509.Certificate) {
	signer := func(list []*x509.Certificate, of *x509.Certificate) int {
		return slices.IndexFunc(list, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, of.RawIssuer) && of.CheckSignatureFrom(c) == nil
		})
	}
	known = slices.DeleteFunc(slices.Clone(known), isRoot)
	for last := leaf; !isRoot(last) && len(chain) < maxChainLength; last = chain[len(chain)-1] {
		if i := signer(rest, last); i >= 0 {
			chain = append(chain, rest[i])
			rest = slices.Delete(rest, i, i+1)
		} else if i := signer(known, last); i >= 0 {
			chain = append(chain, known[i])
			known = slices.Delete(known, i, i+1)
		} else {
			break
		}
	}
	return append(chain, rest...)
}

func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }

const blockCertificate = "CERTIFICATE"

// parseCertificate parses a PEM block; c is nil if it is not a certificate. For OpenSSL's TRUSTED
// CERTIFICATE format it also returns the trailing trust settings.
func parseCertificate(b *pem.Block) (c *x509.Certificate, trust []byte, err error) {
	switch b.Type {
	case blockCertificate, "X509 CERTIFICATE":
		c, err = x509.ParseCertificate(b.Bytes)
	case "TRUSTED CERTIFICATE":
		var first asn1.RawValue
		if trust, err = asn1.Unmarshal(b.Bytes, &first); err == nil {
			c, err = x509.ParseCertificate(first.FullBytes)
		}
	}
	return c, trust, err
}

// readCertificates returns the certificates in a PEM file, or an error if there are none.
func readCertificates(path string) (certs []*x509.Certificate, err error) {
	blocks, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	for _, b := range blocks {
		c, _, err := parseCertificate(b)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		if c != nil {
			certs = append(certs, c)
		}
	}
	if len(certs) == 0 {
		return nil, fmt.Errorf("%s: expected a certificate, found %s", path, blocks[0].Type)
	}
	return certs, nil
}

// readKey returns the private key in a file as unencrypted PEM.
func readKey(path, pass string) ([]byte, error) {
	blocks, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(blocks, func(b *pem.Block) bool { return strings.HasSuffix(b.Type, "PRIVATE KEY") })
	if i < 0 { // the file may hold the certificate, too
		return nil, fmt.Errorf("%s: expected a private key, found %s", path, blocks[0].Type)
	}
	block, err := decrypt(blocks[i], pass)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return pem.EncodeToMemory(block), nil
}

// decrypt decrypts a password-protected key. An unencrypted key is returned unchanged.
func decrypt(block *pem.Block, pass string) (*pem.Block, error) {
	//lint:ignore SA1019 OpenSSL's old form is weak, but people have such files
	old := x509.IsEncryptedPEMBlock(block)
	if !old && block.Type != "ENCRYPTED PRIVATE KEY" {
		return block, nil
	}
	if pass == "" {
		return nil, errors.New("the key is encrypted, but tls-key-file-pass is not set")
	}
	if old {
		//lint:ignore SA1019 see above
		der, err := x509.DecryptPEMBlock(block, []byte(pass))
		return &pem.Block{Type: block.Type, Bytes: der}, err
	}
	key, err := pkcs8.ParsePKCS8PrivateKey(block.Bytes, []byte(pass))
	if err != nil && strings.Contains(err.Error(), "only PBES2") {
		return nil, errors.New("the key uses an unsupported legacy encryption scheme; re-encrypt it with openssl pkcs8 -topk8")
	} else if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return &pem.Block{Type: "PRIVATE KEY", Bytes: der}, err
}

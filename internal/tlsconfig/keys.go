package tlsconfig

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"fmt"
)

// shortestKeys are the bits that keys must have at each security level of OpenSSL. From level 4
// on it also excludes AES128, which Go always offers with TLS 1.3.
var shortestKeys = [...]struct{ rsa, curve int }{{}, {1024, 160}, {2048, 224}, {3072, 256}}

// longEnough is an error if a certificate of a chain has a key that the level excludes.
func longEnough(level int, chain []*x509.Certificate) error {
	for _, c := range chain {
		bits, least := 0, 0
		switch key := c.PublicKey.(type) {
		case *rsa.PublicKey:
			bits, least = key.N.BitLen(), shortestKeys[level].rsa
		case *ecdsa.PublicKey:
			bits, least = key.Curve.Params().BitSize, shortestKeys[level].curve
		}
		if bits < least {
			return fmt.Errorf("the key of %s has %d bits, and with @SECLEVEL=%d in tls-ciphers it needs %d", c.Subject, bits, level, least)
		}
	}
	return nil
}

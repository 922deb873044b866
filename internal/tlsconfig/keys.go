package tlsconfig

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"fmt"
)

// minKeyBits lists the minimum key sizes for each OpenSSL security level. Levels 4 and up are
// unsupported: they exclude AES128, which Go always offers with TLS 1.3.
var minKeyBits = [...]struct{ rsa, curve int }{{}, {1024, 160}, {2048, 224}, {3072, 256}}

// checkKeySizes returns an error if a key in chain is too short for the security level.
func checkKeySizes(level int, chain []*x509.Certificate) error {
	for _, c := range chain {
		bits, minBits := 0, 0
		switch key := c.PublicKey.(type) {
		case *rsa.PublicKey:
			bits, minBits = key.N.BitLen(), minKeyBits[level].rsa
		case *ecdsa.PublicKey:
			bits, minBits = key.Curve.Params().BitSize, minKeyBits[level].curve
		}
		if bits < minBits {
			return fmt.Errorf("the key of %s has %d bits, but @SECLEVEL=%d in tls-ciphers requires %d", c.Subject, bits, level, minBits)
		}
	}
	return nil
}

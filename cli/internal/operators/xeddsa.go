package operators

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha512"
	"errors"
	"slices"
	"strings"

	"filippo.io/edwards25519"
	"filippo.io/edwards25519/field"
)

// An age key is an X25519 key, for which age has no signatures. XEdDSA makes Ed25519 signatures with such a key, so
// the standard library verifies them.
//
// Source: https://signal.org/docs/specifications/xeddsa/

// signXEdDSA is xeddsa_sign, in section 3.
func signXEdDSA(private, message []byte) ([]byte, error) {
	a, err := edwards25519.NewScalar().SetBytesWithClamping(private)
	if err != nil {
		return nil, err
	}
	public := new(edwards25519.Point).ScalarBaseMult(a).Bytes()
	if public[31]&0x80 != 0 { // an X25519 public key does not have this sign bit, so it is taken to be 0
		a.Negate(a)
		public[31] &^= 0x80
	}
	nonce := make([]byte, 64)
	rand.Read(nonce)
	hash1 := append([]byte{0xfe}, slices.Repeat([]byte{0xff}, 31)...)
	r := hashToScalar(hash1, a.Bytes(), message, nonce)
	commitment := new(edwards25519.Point).ScalarBaseMult(r).Bytes()
	s := edwards25519.NewScalar().MultiplyAdd(hashToScalar(commitment, public, message), a, r)
	return append(commitment, s.Bytes()...), nil
}

func hashToScalar(parts ...[]byte) *edwards25519.Scalar {
	sum := sha512.Sum512(slices.Concat(parts...))
	s, _ := edwards25519.NewScalar().SetUniformBytes(sum[:]) // it has the required 64 bytes
	return s
}

// edwardsPublicKey is convert_mont, in section 2.3: y = (u - 1) / (u + 1).
func edwardsPublicKey(montgomery []byte) (ed25519.PublicKey, error) {
	u, err := new(field.Element).SetBytes(montgomery)
	if err != nil {
		return nil, errors.New("invalid age key")
	}
	one := new(field.Element).One()
	denominator := new(field.Element).Add(u, one)
	y := new(field.Element).Subtract(u, one)
	return y.Multiply(y, denominator.Invert(denominator)).Bytes(), nil
}

// ageKeyBytes returns the X25519 key in a public or private key that age has accepted. These are in Bech32, whose
// last six characters are a checksum, and age does not export the bytes.
func ageKeyBytes(key string) (decoded []byte) {
	const alphabet = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
	var pending, bits uint
	for _, c := range strings.ToLower(key[strings.LastIndexByte(key, '1')+1 : len(key)-6]) {
		if pending, bits = pending<<5|uint(strings.IndexRune(alphabet, c)), bits+5; bits >= 8 {
			bits -= 8
			decoded = append(decoded, byte(pending>>bits))
		}
	}
	return decoded
}

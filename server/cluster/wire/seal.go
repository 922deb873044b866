package wire

import (
	"crypto/hmac"
	"crypto/sha256"
)

// macBytes is the size of the truncated MAC, which fills the reserved bytes of the header.
const macBytes = atOtherPort - atMAC

// Seal authenticates an encoded packet by writing a truncated HMAC-SHA256 into its header. Redis
// ignores these bytes.
func Seal(packet, secret []byte) {
	copy(packet[atMAC:atOtherPort], mac(packet, secret))
}

// Sealed reports whether an encoded packet has a valid HMAC for secret.
func Sealed(packet, secret []byte) bool {
	return hmac.Equal(packet[atMAC:atOtherPort], mac(packet, secret))
}

func mac(packet, secret []byte) []byte {
	h := hmac.New(sha256.New, secret)
	h.Write(packet[:atMAC])
	h.Write(packet[atOtherPort:])
	return h.Sum(nil)[:macBytes]
}

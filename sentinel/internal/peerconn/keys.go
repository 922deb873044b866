package peerconn

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"sync/atomic"
	"time"
)

// Sentinels authenticate each other with the cluster-secret. Each derives a key from the secret, and a
// subkey for each purpose, so that the secret is never exposed on the wire:
//
//   - Peer connections use mutual TLS based on the key (auth.go). Recorded traffic is useless, and a
//     man in the middle can only relay or drop the connection.
//   - Hello messages on data nodes carry a MAC. They can be replayed, but only yield an address, and
//     the process at that address must still authenticate.
//
// Keys are saved in the Raft store, the configured one first. While a secret is being added, rotated or
// removed, the previous key stays valid until every member has announced the new one. Neither a
// rotation nor a wrong or missing line in one sentinel.conf locks a member out.
//
// The empty key means "no secret". If it is the only key, all peers are accepted. Alongside other keys
// it admits existing members and Redis Sentinels, but no new members.

const (
	// certificateKey is the pseudo-key for authentication with a TLS certificate signed by the
	// configured CA.
	certificateKey = "certificate"
	// pbkdf2Iterations slows down brute-force attacks. Deriving a key takes about 20 ms.
	pbkdf2Iterations = 1 << 16
	// maxKeys limits the number of keys accepted at the same time.
	maxKeys = 4
)

// authKey is a peer authentication key with its derived subkeys.
type authKey struct {
	stored      string // persisted form: 64 hex digits, certificateKey or ""
	fingerprint string // public identifier that reveals nothing about the key
	// helloKey is the HMAC key for hello messages. It and the tls field are nil if there is no
	// cluster-secret.
	helloKey []byte
	tls      *tls.Config
}

// DeriveKey returns the persisted form of the key for secret. If secret is empty, certificates selects
// authentication with TLS certificates instead of none.
func DeriveKey(secret string, certificates bool) (string, error) {
	switch {
	case secret == "" && certificates:
		return certificateKey, nil
	case secret == "":
		return "", nil
	}
	b, err := pbkdf2.Key(sha256.New, secret, []byte("vedette cluster-secret 1"), pbkdf2Iterations, sha256.Size)
	return hex.EncodeToString(b), err
}

func newAuthKey(stored string) (*authKey, error) {
	if stored == "" || stored == certificateKey {
		return &authKey{stored: stored, fingerprint: stored}, nil
	}
	key, err := hex.DecodeString(stored)
	if err != nil {
		return nil, fmt.Errorf("decode a cluster-secret key: %w", err)
	}
	derive := func(purpose string) []byte {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(purpose))
		return mac.Sum(nil)
	}
	k := &authKey{stored: stored, fingerprint: hex.EncodeToString(derive("name")[:8]), helloKey: derive("hello")}
	k.tls, err = mutualTLS(derive("connection"))
	return k, err
}

var errKeyMismatch = errors.New("the peer has a different key")

// mutualTLS returns a TLS config for both client and server. Each side presents a certificate derived
// from seed and requires the same public key from its peer.
func mutualTLS(seed []byte) (*tls.Config, error) {
	key := ed25519.NewKeyFromSeed(seed)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<36, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		Certificates:           []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // VerifyConnection pins the public key instead
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) != 1 || !key.Public().(ed25519.PublicKey).Equal(s.PeerCertificates[0].PublicKey) {
				return errKeyMismatch
			}
			return nil
		},
	}, nil
}

// WithKey returns the list of accepted keys with key at the front. If no secret is in use it returns
// nil, which is what older Vedette versions store.
func WithKey(stored []string, key string) []string {
	keys := append([]string{key}, slices.DeleteFunc(slices.Clone(stored), func(k string) bool { return k == key })...)
	if keys = keys[:min(len(keys), maxKeys)]; len(keys) == 1 && key == "" {
		return nil
	}
	return keys
}

// Keys is an immutable list of the accepted keys, the configured one first. It is never empty.
type Keys []*authKey

// Keyring holds the keys that are in effect.
type Keyring struct{ atomic.Pointer[Keys] }

// ParseKeys decodes the persisted form of the keys. nil means that there is no secret.
func ParseKeys(stored []string) (keys Keys, err error) {
	if stored == nil {
		stored = []string{""}
	}
	for _, k := range stored {
		key, err := newAuthKey(k)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func findKey(keys []*authKey, name string) *authKey {
	for _, k := range keys {
		if k.fingerprint == name {
			return k
		}
	}
	return nil
}

// Fingerprint identifies the configured key. It is "" if no secret is configured.
func (ks Keys) Fingerprint() string { return ks[0].fingerprint }

// Fingerprints returns a text that changes whenever the list does.
func (ks Keys) Fingerprints() (text string) {
	for _, k := range ks {
		text += "," + k.fingerprint
	}
	return text
}

// Has reports whether the key with the given fingerprint is accepted.
func (ks Keys) Has(fingerprint string) bool { return findKey(ks, fingerprint) != nil }

// Rotating reports whether a previous key is still accepted.
func (ks Keys) Rotating() bool { return len(ks) > 1 }

// Required reports whether every peer must authenticate.
func (ks Keys) Required() bool { return !ks.Has("") }

// RequiredToJoin reports whether new members must authenticate.
func (ks Keys) RequiredToJoin() bool { return ks.Rotating() || ks.Fingerprint() != "" }

// Authorize reports whether subcommand sub is allowed on a connection that was authenticated with key ("" for
// none). JOIN is checked more strictly than the other requests: they are signed with a separate key that the
// members share, whereas JOIN delivers that key.
func (ks Keys) Authorize(key, sub string) bool {
	switch {
	case !ks.RequiredToJoin():
		return true
	case key != "":
		return ks.Has(key)
	}
	return sub != SubJoin && !ks.Required()
}

// Hello messages need a MAC because any client with Pub/Sub access to a data node can read or publish
// them.

// helloMAC returns the truncated HMAC of a hello message.
func (k *authKey) helloMAC(text string) string {
	mac := hmac.New(sha256.New, k.helloKey)
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// SignHello returns the MAC for an outgoing hello message, or "" while there may be peers that cannot parse it.
func (ks Keys) SignHello(text string) string {
	if k := ks[0]; ks.Required() && k.helloKey != nil {
		return k.helloMAC(text)
	}
	return ""
}

// VerifyHello reports whether a hello message has a valid MAC or needs none.
func (ks Keys) VerifyHello(text, code string) bool {
	return !ks.Required() || slices.ContainsFunc(ks, func(k *authKey) bool {
		return k.stored == certificateKey || k.helloKey != nil && equalMAC(code, k.helloMAC(text))
	})
}

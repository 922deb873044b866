package quorum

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
	"time"

	"github.com/rs/zerolog"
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

// SecretLeast is the minimum length of a cluster-secret. An attacker who records an authentication
// exchange can brute-force the secret offline.
const SecretLeast = 16

// ErrShortSecret is returned for a cluster-secret shorter than SecretLeast.
var ErrShortSecret = fmt.Errorf("cluster-secret must have %d characters or more; generate one with openssl rand -hex 32", SecretLeast)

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

// deriveKey returns the persisted form of the key for secret. If secret is empty, certificates selects
// authentication with TLS certificates instead of none.
func deriveKey(secret string, certificates bool) (string, error) {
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

// readKeys determines the accepted keys at startup.
func (q *Quorum) readKeys() error {
	key, err := deriveKey(q.cfg.Secret, q.cfg.Certificates)
	if err != nil {
		return err
	}
	stored := q.meta.Keys
	if stored == nil && (key == "" || q.cfg.Acquainted || q.meta.Cluster != "" || len(q.meta.Peers) > 0) {
		stored = []string{""} // existing peers may not have a secret yet
	}
	m := *q.meta
	if m.Keys = withKey(stored, key); !slices.Equal(m.Keys, q.meta.Keys) {
		if err := q.cfg.Store.saveMeta(&m); err != nil {
			return err
		}
		q.meta = &m
	}
	if q.keys, err = parseAuthKeys(q.meta.Keys); err != nil {
		return err
	}
	q.keysChangedAt, q.priorAddrs = time.Now(), slices.Clone(q.cfg.KnownAddrs)
	switch {
	case key == "" && len(q.keys) == 1:
		q.log.Warn().Msg("no cluster-secret: any client that can reach this port, or publish to a master's hello channel, " +
			"can join the sentinel cluster as a voter")
	case !q.authRequiredLocked():
		q.log.Info().Msg("sentinels without the cluster-secret are accepted until every member of the cluster has it")
	}
	return nil
}

// withKey returns the list of accepted keys with key at the front. If no secret is in use it returns
// nil, which is what older Vedette versions store.
func withKey(stored []string, key string) []string {
	keys := append([]string{key}, slices.DeleteFunc(slices.Clone(stored), func(k string) bool { return k == key })...)
	if keys = keys[:min(len(keys), maxKeys)]; len(keys) == 1 && key == "" {
		return nil
	}
	return keys
}

func parseAuthKeys(stored []string) (keys []*authKey, err error) {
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

// SetSecret changes this sentinel's cluster-secret; "" removes it. The previous secret stays valid
// until every member has the new one.
func (q *Quorum) SetSecret(secret string) error {
	if secret != "" && len(secret) < SecretLeast {
		return ErrShortSecret
	}
	key, err := deriveKey(secret, q.cfg.Certificates)
	if err != nil {
		return err
	}
	if !q.lockStore() {
		return ErrStopping
	}
	defer q.unlockStore()
	stored := q.readMeta().Keys
	if stored == nil {
		stored = []string{""}
	}
	return q.installKeys(withKey(stored, key))
}

// DropFormerSecrets ends a secret rotation, so that only the current setting is accepted.
func (q *Quorum) DropFormerSecrets() error {
	if !q.lockStore() {
		return ErrStopping
	}
	defer q.unlockStore()
	if stored := q.readMeta().Keys; len(stored) > 1 {
		return q.installKeys(withKey(nil, stored[0]))
	}
	return nil
}

// installKeys persists and activates the keys, and closes connections that use retired ones. The caller
// holds storeLock.
func (q *Quorum) installKeys(stored []string) error {
	keys, err := parseAuthKeys(stored)
	if err != nil {
		return err
	}
	if err := q.updateMeta(func(m *storeMeta) error { m.Keys = stored; return nil }); err != nil {
		return err
	}
	q.mu.Lock()
	if q.keys[0].stored == "" {
		q.priorAddrs = nil
		for _, p := range q.peers {
			q.priorAddrs = append(q.priorAddrs, p.addr)
		}
	}
	q.keys, q.keysChangedAt = keys, time.Now()
	if q.authRequiredLocked() {
		q.dropUnauthenticated()
	}
	var former []*raftStream
	for s := range q.streams {
		if findKey(keys, s.key) == nil {
			former = append(former, s)
		}
	}
	q.mu.Unlock()
	for _, s := range former {
		s.Close()
	}
	q.pool.closeIdle()
	q.scheduleHandshakes()
	signal(q.changed)
	return nil
}

// dropUnauthenticated forgets all unauthenticated peers except cluster members. The caller holds mu.
func (q *Quorum) dropUnauthenticated() {
	for id, p := range q.peers {
		if p.handshake.key == "" && !q.isMember(id) {
			delete(q.peers, id)
		}
	}
}

// authRequiredLocked reports whether every peer must authenticate. The caller holds mu.
func (q *Quorum) authRequiredLocked() bool { return findKey(q.keys, "") == nil }

// joinNeedsAuthLocked reports whether new members must authenticate. The caller holds mu.
func (q *Quorum) joinNeedsAuthLocked() bool { return len(q.keys) > 1 || q.keys[0].stored != "" }

func (q *Quorum) joinNeedsAuth() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.joinNeedsAuthLocked()
}

func findKey(keys []*authKey, name string) *authKey {
	for _, k := range keys {
		if k.fingerprint == name {
			return k
		}
	}
	return nil
}

// isMember reports whether the myid is in the Raft configuration. The caller holds mu.
func (q *Quorum) isMember(id string) bool {
	return q.node != nil && slices.ContainsFunc(q.node.configuration(), func(m member) bool { return myIDOf(m.ID) == id })
}

// downgradeWindow is how long unauthenticated messages are rejected from a peer after it last
// authenticated. After that, the peer may legitimately have lost or removed its secret.
const downgradeWindow = time.Minute

// acceptsPeerLocked reports whether to accept messages from sentinel id on a connection authenticated
// with key ("" for none). The caller holds mu.
func (q *Quorum) acceptsPeerLocked(key, id string) bool {
	switch {
	case !q.joinNeedsAuthLocked():
		return true
	case key != "":
		return findKey(q.keys, key) != nil
	case q.authRequiredLocked() || !q.isMember(id):
		return false
	}
	p := q.peers[id]
	return p == nil || time.Since(p.authenticatedAt) >= downgradeWindow
}

// finishKeyRotation retires the previous keys once every member has the current one. Until then it logs
// the members that lack it.
func (q *Quorum) finishKeyRotation(node *raftNode) error {
	q.mu.Lock()
	// Give all peers time to reconnect with the new keys.
	settled := min(time.Since(q.keysChangedAt), time.Since(q.peerKeyChangedAt)) > 2*q.cfg.HelloPeriod
	due, left := len(q.keys) > 1 && q.meta.Ready, 0
	if due {
		lacking := q.secretMismatchesLocked(node)
		if time.Since(q.keysChangedAt) > secretMismatchLogDelay {
			q.logSecretMismatches(lacking)
		}
		due = settled && len(lacking) == 0 && (q.authRequiredLocked() || q.keys[0].stored == "" || node.voters() > q.foreignLocked())
		left = len(q.keys) - 1
	}
	q.mu.Unlock()
	if !due || left == 0 {
		return nil
	}
	if err := q.DropFormerSecrets(); err != nil {
		return err
	}
	q.log.Info().Msg("all members have the same cluster-secret: it is now required of every sentinel")
	return nil
}

// secretMismatchLogDelay is how long members may lack a new secret before they are logged.
const secretMismatchLogDelay = 10 * time.Second

// secretMismatchesLocked returns the myids of the members that have not announced the current secret.
// The caller holds mu.
func (q *Quorum) secretMismatchesLocked(node *raftNode) (ids []string) {
	if node == nil || !q.joinNeedsAuthLocked() {
		return nil
	}
	for _, m := range node.configuration() {
		id := myIDOf(m.ID)
		if p := q.peers[id]; id != q.meta.MyID && (p == nil || p.handshake.Server != m.ID || p.handshake.Secret != q.keys[0].fingerprint) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (q *Quorum) logSecretMismatches(ids []string) {
	for _, id := range ids {
		p := q.peers[id]
		if p == nil || !q.repliedRecently(p) {
			continue // unresponsive, so its secret is unknown
		}
		q.logOnceLocked("secret "+id+q.keys[0].fingerprint, func(e *zerolog.Event) {
			e.Str("peer", id).Str("addr", p.addr).Msg("a sentinel has a different cluster-secret, or none. " +
				"The previous secret stays valid until you run SENTINEL CONFIG SET cluster-secret on that sentinel")
		})
	}
}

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

// A sentinel of the set is a process that has its cluster-secret. Each sentinel makes a key of
// the secret, and of the key whatever it is used for, so that nothing that is sent tells the
// secret:
//
//   - a connection between two sentinels is encrypted, and both prove that they have the key
//     before anything is said on it (prove.go). A recorded connection is of no use to anybody,
//     and who stands in between can only pass it on or cut it;
//   - a hello on a data node has a code that only the key gives. Recorded, it may be published
//     again; all it says is where a sentinel was, and who answers there has to prove himself.
//
// A sentinel keeps its keys in its store, that of its configuration first. While a secret is
// introduced, changed or taken away, the former key counts, too, until every member has said
// that it has the new one. So no member is lost on the way, nor because a line of its
// sentinel.conf is wrong or missing.
//
// The empty key stands for "no secret". If it is the only one, everybody is heard. If there
// are others, it lets members of the cluster be heard, and Redis's sentinels; nobody joins
// with it.

// SecretLeast is the fewest characters of a cluster-secret. Who has recorded a proof can try
// out secrets as fast as his machines allow.
const SecretLeast = 16

// ErrShortSecret says what a cluster-secret must be.
var ErrShortSecret = fmt.Errorf("cluster-secret must have %d characters or more; openssl rand -hex 32 makes a good one", SecretLeast)

const (
	// certificateKey stands for a TLS certificate that the authority of ours has signed.
	certificateKey = "certificate"
	// secretRounds make trying out secrets slow; making a key takes some 20 ms.
	secretRounds = 1 << 16
	// keysMax bounds the keys that count at one time.
	keysMax = 4
)

// passkey is what a sentinel proves to have.
type passkey struct {
	kept  string // as it is in the store: 64 hex digits, certificateKey or empty
	name  string // tells it from others, and tells nothing of it
	hello []byte // for the codes of hellos; nil where there is no secret behind it, as ...
	tls   *tls.Config
}

// keyOf makes the key of a secret, as it is kept. certificates counts without a secret.
func keyOf(secret string, certificates bool) (string, error) {
	switch {
	case secret == "" && certificates:
		return certificateKey, nil
	case secret == "":
		return "", nil
	}
	b, err := pbkdf2.Key(sha256.New, secret, []byte("vedette cluster-secret 1"), secretRounds, sha256.Size)
	return hex.EncodeToString(b), err
}

func newPasskey(kept string) (*passkey, error) {
	if kept == "" || kept == certificateKey {
		return &passkey{kept: kept, name: kept}, nil
	}
	key, err := hex.DecodeString(kept)
	if err != nil {
		return nil, fmt.Errorf("a key of a cluster-secret: %w", err)
	}
	made := func(purpose string) []byte {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(purpose))
		return mac.Sum(nil)
	}
	k := &passkey{kept: kept, name: hex.EncodeToString(made("name")[:8]), hello: made("hello")}
	k.tls, err = mutualTLS(made("connection"))
	return k, err
}

var errOtherKey = errors.New("the other side has another key")

// mutualTLS is for both sides of a connection: each shows the certificate that is made of
// seed, and wants to see the same.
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
		InsecureSkipVerify:     true, // VerifyConnection does
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) != 1 || !key.Public().(ed25519.PublicKey).Equal(s.PeerCertificates[0].PublicKey) {
				return errOtherKey
			}
			return nil
		},
	}, nil
}

// readKeys finds out which keys count at a start.
func (q *Quorum) readKeys() error {
	key, err := keyOf(q.cfg.Secret, q.cfg.Certificates)
	if err != nil {
		return err
	}
	kept := q.meta.Keys
	if kept == nil && (key == "" || q.cfg.Acquainted || q.meta.Cluster != "" || len(q.meta.Peers) > 0) {
		kept = []string{""} // others may be there that never heard of a secret
	}
	m := *q.meta
	if m.Keys = withKey(kept, key); !slices.Equal(m.Keys, q.meta.Keys) {
		if err := q.cfg.Store.saveMeta(&m); err != nil {
			return err
		}
		q.meta = &m
	}
	if q.keys, err = passkeys(q.meta.Keys); err != nil {
		return err
	}
	q.keyed, q.priorAddrs = time.Now(), slices.Clone(q.cfg.KnownAddrs)
	switch {
	case key == "" && len(q.keys) == 1:
		q.log.Warn().Msg("no cluster-secret: everybody who reaches this port, or may publish to the hello channel of a master, " +
			"can become one of the sentinels that decide")
	case !q.closedLocked():
		q.log.Info().Msg("sentinels without the cluster-secret count until every member of the cluster has it")
	}
	return nil
}

// withKey puts a key in front of others. Without any secret the list is nil, as older
// versions have it.
func withKey(kept []string, key string) []string {
	keys := append([]string{key}, slices.DeleteFunc(slices.Clone(kept), func(k string) bool { return k == key })...)
	if keys = keys[:min(len(keys), keysMax)]; len(keys) == 1 && key == "" {
		return nil
	}
	return keys
}

func passkeys(kept []string) (keys []*passkey, err error) {
	if kept == nil {
		kept = []string{""}
	}
	for _, k := range kept {
		key, err := newPasskey(k)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// SetSecret changes the cluster-secret of this sentinel; empty takes it away. The former one
// counts until every member of the cluster has the new one.
func (q *Quorum) SetSecret(secret string) error {
	if secret != "" && len(secret) < SecretLeast {
		return ErrShortSecret
	}
	key, err := keyOf(secret, q.cfg.Certificates)
	if err != nil {
		return err
	}
	if !q.lock() {
		return ErrStopping
	}
	defer q.unlock()
	kept := q.readMeta().Keys
	if kept == nil {
		kept = []string{""}
	}
	return q.useKeys(withKey(kept, key))
}

// DropFormerSecrets ends the time in which a former secret, or none, counts.
func (q *Quorum) DropFormerSecrets() error {
	if !q.lock() {
		return ErrStopping
	}
	defer q.unlock()
	if kept := q.readMeta().Keys; len(kept) > 1 {
		return q.useKeys(withKey(nil, kept[0]))
	}
	return nil
}

// useKeys stores keys and goes by them from here on. The caller has the turn.
func (q *Quorum) useKeys(kept []string) error {
	keys, err := passkeys(kept)
	if err != nil {
		return err
	}
	if err := q.change(func(m *storeMeta) error { m.Keys = kept; return nil }); err != nil {
		return err
	}
	q.mu.Lock()
	if q.keys[0].kept == "" {
		q.priorAddrs = nil
		for _, p := range q.peers {
			q.priorAddrs = append(q.priorAddrs, p.addr)
		}
	}
	q.keys, q.keyed = keys, time.Now()
	if q.closedLocked() {
		q.dropUnproven()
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
	q.calls.drop()
	q.greetAll()
	signal(q.changed)
	return nil
}

// dropUnproven forgets whom we know without a proof, apart from members. The caller holds mu.
func (q *Quorum) dropUnproven() {
	for id, p := range q.peers {
		if p.greeting.key == "" && !q.isMember(id) {
			delete(q.peers, id)
		}
	}
}

// closedLocked reports that nobody is heard without a proof. The caller holds mu.
func (q *Quorum) closedLocked() bool { return findKey(q.keys, "") == nil }

// demandsLocked reports that nobody joins without a proof. The caller holds mu.
func (q *Quorum) demandsLocked() bool { return len(q.keys) > 1 || q.keys[0].kept != "" }

func (q *Quorum) demands() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.demandsLocked()
}

func findKey(keys []*passkey, name string) *passkey {
	for _, k := range keys {
		if k.name == name {
			return k
		}
	}
	return nil
}

// isMember reports whether a sentinel is in the configuration of our cluster. The caller
// holds mu.
func (q *Quorum) isMember(id string) bool {
	return q.node != nil && slices.ContainsFunc(q.node.configuration(), func(m member) bool { return myIDOf(m.ID) == id })
}

// provenFor is for how long a sentinel that has proven the secret is not heard without: by
// then it may have lost it, or been told that there is none any more.
const provenFor = time.Minute

// credits reports whether what the sentinel id says counts, on a connection on which that key
// was proven. The caller holds mu.
func (q *Quorum) credits(key, id string) bool {
	switch {
	case !q.demandsLocked():
		return true
	case key != "":
		return findKey(q.keys, key) != nil
	case q.closedLocked() || !q.isMember(id):
		return false
	}
	p := q.peers[id]
	return p == nil || time.Since(p.proven) >= provenFor
}

// settleKeys ends the time in which former keys count, once every member has ours. Until then
// it names those that do not.
func (q *Quorum) settleKeys(node *raftNode) error {
	q.mu.Lock()
	// Everybody has time to connect anew with what the others have by now.
	settled := min(time.Since(q.keyed), time.Since(q.spread)) > 2*q.cfg.HelloPeriod
	due, left := len(q.keys) > 1 && q.meta.Ready, 0
	if due {
		lacking := q.lackingLocked(node)
		if time.Since(q.keyed) > lackingAfter {
			q.complainOfLacking(lacking)
		}
		due = settled && len(lacking) == 0 && (q.closedLocked() || q.keys[0].kept == "" || node.voters() > q.foreignLocked())
		left = len(q.keys) - 1
	}
	q.mu.Unlock()
	if !due || left == 0 {
		return nil
	}
	if err := q.DropFormerSecrets(); err != nil {
		return err
	}
	q.log.Info().Msg("all members have the same cluster-secret: from now on every sentinel needs it")
	return nil
}

// lackingAfter is how long members may be without a new secret before the log names them.
const lackingAfter = 10 * time.Second

// lackingLocked returns the members that have not said that they have our secret, by id. The
// caller holds mu.
func (q *Quorum) lackingLocked(node *raftNode) (ids []string) {
	if node == nil || !q.demandsLocked() {
		return nil
	}
	for _, m := range node.configuration() {
		id := myIDOf(m.ID)
		if p := q.peers[id]; id != q.meta.MyID && (p == nil || p.greeting.Server != m.ID || p.greeting.Secret != q.keys[0].name) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (q *Quorum) complainOfLacking(ids []string) {
	for _, id := range ids {
		p := q.peers[id]
		if p == nil || !q.fresh(p) {
			continue // it is away, and says nothing about secrets
		}
		q.complainLocked("secret "+id+q.keys[0].name, func(e *zerolog.Event) {
			e.Str("peer", id).Str("addr", p.addr).Msg("another sentinel has another cluster-secret, or none. " +
				"Until it has ours, the former one counts, too: SENTINEL CONFIG SET cluster-secret changes it there")
		})
	}
}

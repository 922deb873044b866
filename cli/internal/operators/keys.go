// Package operators encrypts and signs copies of a deployment directory for the people who run `vedette apply`.
// Each has an age key or an ssh key, with which they both decrypt and sign. It does not decide whom to trust.
package operators

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"
)

// Key is an operator's public key.
type Key struct {
	Public  string `json:"key"` // age1… or "ssh-ed25519 AAAA…"
	Comment string `json:"comment,omitempty"`
}

// ParseKey parses a line of a public key file. An age key may be followed by a comment too. The errors do not quote
// the line, which may be a private key.
func ParseKey(line string) (k Key, err error) {
	words := strings.Fields(line)
	size := 1
	if len(words) > 1 && strings.HasPrefix(words[0], "ssh-") {
		size = 2
	}
	if len(words) > 0 {
		k = Key{strings.Join(words[:size], " "), strings.Join(words[size:], " ")}
	}
	if strings.Contains(line, "PRIVATE KEY") || strings.HasPrefix(line, "AGE-SECRET-KEY") {
		return Key{}, errors.New("this is a private key; replace it everywhere, and list its successor's public key")
	}
	if strings.HasPrefix(k.Public, "age1pq1") {
		return Key{}, errors.New("a post-quantum age key cannot sign; list an ssh key, or one from age-keygen -pq=false")
	}
	if _, err := k.recipient(); err != nil {
		return Key{}, errors.New("expected a public key that begins with age1, ssh-ed25519 or ssh-rsa; ECDSA keys and security keys cannot decrypt")
	}
	return k, nil
}

func (k Key) isAge() bool { return strings.HasPrefix(k.Public, "age1") }

func (k Key) recipient() (age.Recipient, error) {
	if k.isAge() {
		//lint:ignore SA1019 an operator's key also signs, which a post-quantum one cannot
		return age.ParseX25519Recipient(k.Public)
	}
	//lint:ignore SA1019 see above
	return agessh.ParseRecipient(k.Public)
}

// Fingerprint returns the beginning of an age key, or what ssh-keygen -l shows.
func (k Key) Fingerprint() string {
	_, encoded, isSSH := strings.Cut(k.Public, " ")
	if !isSSH {
		return k.Public[:min(len(k.Public), 24)]
	}
	blob, _ := base64.StdEncoding.DecodeString(encoded) // an invalid key has that of its valid part
	sum := sha256.Sum256(blob)
	return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
}

// plainName matches what needs no quoting in a shell.
var plainName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.@+-]{0,63}$`)

// Name returns the first word of the comment, or else the fingerprint.
func (k Key) Name() string {
	if word, _, _ := strings.Cut(k.Comment, " "); plainName.MatchString(word) {
		return word
	}
	return k.Fingerprint()
}

func (k Key) String() string {
	if k.Name() == k.Fingerprint() {
		return k.Name()
	}
	return k.Name() + " (" + k.Fingerprint() + ")"
}

// In reports whether list has k, with any comment.
func (k Key) In(list []Key) bool {
	return slices.ContainsFunc(list, func(other Key) bool { return other.Public == k.Public })
}

// verify checks a signature from [Identity.sign].
func (k Key) verify(message, signature []byte) error {
	if _, err := k.recipient(); err != nil {
		return err
	}
	if k.isAge() {
		public, err := edwardsPublicKey(ageKeyBytes(k.Public))
		if err == nil && !ed25519.Verify(public, message, signature) {
			err = errors.New("invalid signature")
		}
		return err
	}
	public, _, _, _, err := ssh.ParseAuthorizedKey([]byte(k.Public))
	if err != nil {
		return err
	}
	return public.Verify(message, &ssh.Signature{Format: algorithmOf(public), Blob: signature})
}

// algorithmOf avoids SHA-1, the default for RSA.
func algorithmOf(k ssh.PublicKey) string {
	if k.Type() == ssh.KeyAlgoRSA {
		return ssh.KeyAlgoRSASHA512
	}
	return k.Type()
}

// Identity is an operator's private key.
type Identity struct {
	Key
	decrypter age.Identity
	sign      func(message []byte) ([]byte, error)
}

// Locked is a private key that may need a passphrase.
type Locked struct {
	Key
	Unlock func() (*Identity, error)
}

// ParseIdentities parses an age key file or an ssh private key. passphrase is called only by [Locked.Unlock].
func ParseIdentities(text []byte, passphrase func() ([]byte, error)) (list []Locked, err error) {
	if strings.Contains(string(text), "PRIVATE KEY-----") {
		locked, err := parseSSHIdentity(text, passphrase)
		return []Locked{locked}, err
	}
	identities, err := age.ParseIdentities(strings.NewReader(string(text)))
	if err != nil {
		return nil, errors.New("it is neither an age key file nor an ssh private key")
	}
	for _, identity := range identities {
		if x, isNative := identity.(*age.X25519Identity); isNative {
			id := &Identity{Key{Public: x.Recipient().String()}, x, func(message []byte) ([]byte, error) { return signXEdDSA(ageKeyBytes(x.String()), message) }}
			list = append(list, Locked{id.Key, func() (*Identity, error) { return id, nil }})
		}
	}
	return list, nil
}

func parseSSHIdentity(text []byte, passphrase func() ([]byte, error)) (Locked, error) {
	private, err := ssh.ParseRawPrivateKey(text)
	if missing, ok := errors.AsType[*ssh.PassphraseMissingError](err); ok && missing.PublicKey != nil {
		return Locked{keyOf(missing.PublicKey), func() (*Identity, error) {
			secret, err := passphrase()
			if err == nil {
				private, err = ssh.ParseRawPrivateKeyWithPassphrase(text, secret)
			}
			if err != nil {
				return nil, err
			}
			return sshIdentity(private)
		}}, nil
	} else if err != nil {
		return Locked{}, err
	}
	id, err := sshIdentity(private)
	if err != nil {
		return Locked{}, err
	}
	return Locked{id.Key, func() (*Identity, error) { return id, nil }}, nil
}

func keyOf(public ssh.PublicKey) Key {
	return Key{Public: strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public)))}
}

func sshIdentity(private any) (id *Identity, err error) {
	signer, err := ssh.NewSignerFromKey(private)
	if err != nil {
		return nil, err
	}
	id = &Identity{Key: keyOf(signer.PublicKey()), sign: func(message []byte) ([]byte, error) {
		s, err := signer.(ssh.AlgorithmSigner).SignWithAlgorithm(rand.Reader, message, algorithmOf(signer.PublicKey()))
		if err != nil {
			return nil, err
		}
		return s.Blob, nil
	}}
	switch key := private.(type) {
	case *ed25519.PrivateKey:
		id.decrypter, err = agessh.NewEd25519Identity(*key)
	case ed25519.PrivateKey:
		id.decrypter, err = agessh.NewEd25519Identity(key)
	case *rsa.PrivateKey:
		id.decrypter, err = agessh.NewRSAIdentity(key)
	default:
		err = fmt.Errorf("a key of the type %s cannot decrypt", signer.PublicKey().Type())
	}
	return id, err
}

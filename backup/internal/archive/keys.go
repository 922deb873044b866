package archive

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/vedette-ha/vedette/backup/internal/catalog"
)

// Keys holds the age keys of an archive. The zero value writes without encryption.
type Keys struct {
	recipients []age.Recipient
	identities []age.Identity
}

// ParseKeys reads public keys, each given as age1… or as a file of them, and files of private keys.
func ParseKeys(recipients, identityFiles []string) (k Keys, err error) {
	for _, r := range recipients {
		if strings.HasPrefix(strings.ToUpper(r), "AGE-SECRET-KEY-") {
			return k, errors.New("--encrypt-to takes a public key (age1…), not the private key")
		}
		text := []byte(r)
		if !strings.HasPrefix(r, "age1") {
			if text, err = os.ReadFile(r); err != nil {
				return k, fmt.Errorf("--encrypt-to takes a public key (age1…) or a file of them: %w", err)
			}
		}
		//lint:ignore SA1019 existing backups have X25519 keys; post-quantum ones are accepted too
		parsed, err := age.ParseRecipients(strings.NewReader(string(text)))
		if err != nil {
			return k, fmt.Errorf("--encrypt-to %s: expected age public keys, as printed by age-keygen -y", r)
		}
		k.recipients = append(k.recipients, parsed...)
	}
	for _, name := range identityFiles {
		if strings.HasPrefix(strings.ToUpper(name), "AGE-SECRET-KEY-") {
			return k, errors.New("--identity takes the name of a file, not the private key itself")
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return k, fmt.Errorf("--identity: %w", err)
		}
		parsed, err := age.ParseIdentities(strings.NewReader(string(text)))
		if err != nil {
			return k, fmt.Errorf("--identity %s: expected a file of age private keys, as written by age-keygen", name)
		}
		k.identities = append(k.identities, parsed...)
	}
	return k, nil
}

// Encrypts reports whether new objects are encrypted.
func (k Keys) Encrypts() bool { return len(k.recipients) > 0 }

// recipientIDs returns the value of [catalog.Backup.Recipients]. A whole post-quantum key has 2000 characters.
func (k Keys) recipientIDs() (ids []string) {
	for _, r := range k.recipients {
		if key, ok := r.(fmt.Stringer); ok {
			ids = append(ids, fmt.Sprintf("%.24s", key))
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// DifferFrom reports whether b is known to be encrypted for other keys than new objects are.
func (k Keys) DifferFrom(b *catalog.Backup) bool {
	return b.Encrypted != k.Encrypts() || b.Recipients != nil && !slices.Equal(b.Recipients, k.recipientIDs())
}

// Errors of reading an encrypted object. Neither means that it is damaged.
var (
	ErrNoIdentity    = errors.New("the backup is encrypted: pass the private key with --identity FILE")
	ErrWrongIdentity = errors.New("the backup is encrypted for another key than the one in --identity")
)

const (
	// compressionWindow bounds the memory of each encoder and decoder.
	compressionWindow = 1 << 20
	// maxWindow bounds the memory that an object can make a decoder allocate.
	maxWindow = 16 << 20
)

// sealer compresses and encrypts objects, one at a time.
type sealer struct {
	keys Keys
	zstd *zstd.Encoder
}

// newSealer returns a sealer. With more than one thread, it compresses in the background.
func newSealer(keys Keys, threads int) *sealer {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(compressionWindow),
		zstd.WithEncoderConcurrency(threads))
	if err != nil {
		panic("archive: invalid zstd options: " + err.Error())
	}
	return &sealer{keys, encoder}
}

// seal writes to dst what fill writes.
func (s *sealer) seal(dst io.Writer, fill func(io.Writer) error) (err error) {
	var encrypted io.WriteCloser
	if s.keys.Encrypts() {
		if encrypted, err = age.Encrypt(dst, s.keys.recipients...); err != nil {
			return err
		}
		dst = encrypted
	}
	s.zstd.Reset(dst)
	err = fill(s.zstd)
	if closeErr := s.zstd.Close(); err == nil {
		err = closeErr
	}
	if err == nil && encrypted != nil {
		err = encrypted.Close()
	}
	return err
}

// opener decrypts and decompresses objects, one at a time. The caller must call close.
type opener struct {
	keys Keys
	zstd *zstd.Decoder
}

func newOpener(keys Keys, threads int) *opener {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecoderConcurrency(threads))
	if err != nil {
		panic("archive: invalid zstd options: " + err.Error())
	}
	return &opener{keys, decoder}
}

// open returns the contents of src. The reader is valid until the next call.
func (o *opener) open(src io.Reader, encrypted bool) (_ io.Reader, err error) {
	if encrypted && len(o.keys.identities) == 0 {
		return nil, ErrNoIdentity
	}
	if encrypted {
		src, err = age.Decrypt(src, o.keys.identities...)
		if errors.As(err, new(*age.NoIdentityMatchError)) {
			return nil, ErrWrongIdentity
		}
		if err != nil {
			return nil, err
		}
	}
	return o.zstd, o.zstd.Reset(src)
}

func (o *opener) close() { o.zstd.Close() }

package operators

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"errors"
	"reflect"
	"strings"
	"testing"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func unlock(text []byte) *Identity {
	return must(must(ParseIdentities(text, func() ([]byte, error) { return []byte("secret"), nil }))[0].Unlock())
}

func ageSecret() string {
	//lint:ignore SA1019 operators have X25519 keys
	return must(age.GenerateX25519Identity()).String()
}

func ageIdentity() *Identity {
	return unlock([]byte("# a comment\n" + ageSecret() + "\n"))
}

func identities() map[string]*Identity {
	_, ed, _ := ed25519.GenerateKey(rand.Reader)
	_, protected, _ := ed25519.GenerateKey(rand.Reader)
	return map[string]*Identity{
		"age":        ageIdentity(),
		"ed25519":    unlock(pem.EncodeToMemory(must(ssh.MarshalPrivateKey(ed, "")))),
		"passphrase": unlock(pem.EncodeToMemory(must(ssh.MarshalPrivateKeyWithPassphrase(protected, "", []byte("secret"))))),
		"rsa":        unlock(pem.EncodeToMemory(must(ssh.MarshalPrivateKey(must(rsa.GenerateKey(rand.Reader, 2048)), "")))),
	}
}

var example = Files{"tls/ca.key": []byte("the key of the CA")}

func TestEveryOperatorOpensTheCopyOfEveryOther(t *testing.T) {
	team, h := identities(), Header{Deployment: "d", Number: 7}
	for name, id := range team {
		h.Operators = append(h.Operators, must(ParseKey(id.Public+" "+name+" at home")))
	}
	for signer, id := range team {
		c := must(Parse(must(Seal(h, example, id))))
		if c.Number != 7 || c.Signer.Name() != signer {
			t.Errorf("signed by %s: %+v", signer, c.Header)
		}
		for reader, id := range team {
			if files, err := c.Open(id); err != nil || !reflect.DeepEqual(files, example) {
				t.Errorf("%s reads the copy of %s: %v, %v", reader, signer, files, err)
			}
		}
		if _, err := c.Open(ageIdentity()); err == nil {
			t.Error("another key decrypts it")
		}
	}
}

// Half of all keys have the sign bit that XEdDSA has to correct.
func TestSignaturesOfAgeKeys(t *testing.T) {
	other := ageIdentity()
	for range 64 {
		id := ageIdentity()
		signature := must(id.sign([]byte("message")))
		if id.verify([]byte("message"), signature) != nil || id.verify([]byte("massage"), signature) == nil || other.verify([]byte("message"), signature) == nil {
			t.Fatalf("with the key %s", id.Public)
		}
	}
}

func TestNoChangeToACopyGoesUnnoticed(t *testing.T) {
	for name, id := range identities() {
		text := must(Seal(Header{Number: 1, Operators: []Key{id.Key}}, example, id))
		signatureEnd := bytes.Index(text, []byte("\nage-encryption"))
		for i := range text {
			changed := bytes.Clone(text)
			changed[i] ^= 1
			isPadding := i < signatureEnd && i > signatureEnd-4 // the last digit of base64 has unused bits
			if _, err := Parse(changed); err == nil && !isPadding {
				t.Fatalf("%s: byte %d is not covered", name, i)
			}
		}
		if _, err := Parse(text[:len(text)-1]); err == nil {
			t.Errorf("%s: a truncated copy passes", name)
		}
	}
}

func TestCopyStaysInItsDirectory(t *testing.T) {
	id := ageIdentity()
	for _, name := range []string{"../x", "/x", "a/../../x"} {
		c := must(Parse(must(Seal(Header{Operators: []Key{id.Key}}, Files{name: nil}, id))))
		if _, err := c.Open(id); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestErrorsQuoteNoKey(t *testing.T) {
	secret := ageSecret()
	for _, line := range []string{secret, strings.ToLower(secret), "", "ssh-ed25519", "ecdsa-sha2-nistp256 AAAA", "age1abc"} {
		if _, err := ParseKey(line); err == nil || strings.Contains(strings.ToUpper(err.Error()), secret[20:]) {
			t.Errorf("%.16q: %v", line, err)
		}
	}
	_, key, _ := ed25519.GenerateKey(rand.Reader)
	declined := errors.New("no terminal")
	locked := must(ParseIdentities(pem.EncodeToMemory(must(ssh.MarshalPrivateKeyWithPassphrase(key, "", []byte("x")))), func() ([]byte, error) { return nil, declined }))
	if _, err := locked[0].Unlock(); !errors.Is(err, declined) || !strings.HasPrefix(locked[0].Public, "ssh-ed25519 ") {
		t.Errorf("without the passphrase: %v, %v", locked[0].Key, err)
	}
}

func FuzzParse(f *testing.F) {
	id := ageIdentity()
	valid := must(Seal(Header{Operators: []Key{id.Key}}, example, id))
	f.Add(valid)
	f.Add([]byte(firstLine + "\n{\"signer\":{\"key\":\"age1\"}}\n\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		c, err := Parse(text)
		_ = c.Signer.String()
		if err == nil && c.Signer.Public == id.Public {
			if files, err := c.Open(id); err != nil || !reflect.DeepEqual(files, example) {
				t.Errorf("a forged copy: %v, %v", files, err)
			}
		}
	})
}

func TestPostQuantumKeyIsRefusedWithARemedy(t *testing.T) {
	public := must(age.GenerateHybridIdentity()).Recipient().String()
	if _, err := ParseKey(public + " bob"); err == nil || !strings.Contains(err.Error(), "age-keygen -pq=false") {
		t.Errorf("got %v, want the command that makes a usable key", err)
	}
}

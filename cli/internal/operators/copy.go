package operators

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"

	"filippo.io/age"
)

// A copy has three lines and a body:
//
//	vedette-directory 1
//	the Header, in JSON
//	the signature, in base64, of the first two lines and the body's SHA-256
//	the files by name, in JSON, compressed with gzip and encrypted with age
const (
	magic     = "vedette-directory "
	firstLine = magic + "1"
)

// MaxBytes limits a copy, and its files together. It is far above those of the largest deployment.
const MaxBytes = 64 << 20

// Header describes a copy. It is not encrypted.
type Header struct {
	Deployment string `json:"deployment"`
	Number     int    `json:"number"` // increases with each copy of a deployment
	Signer     Key    `json:"signer"`
	Operators  []Key  `json:"operators"` // who can decrypt it
}

// Files are the contents of a directory, by slash-separated path.
type Files map[string][]byte

// Seal returns a copy of files for the operators in h, signed by id.
func Seal(h Header, files Files, id *Identity) ([]byte, error) {
	var recipients []age.Recipient
	h.Signer = id.Key
	for _, k := range h.Operators {
		r, err := k.recipient()
		if err != nil {
			return nil, fmt.Errorf("the key of %v: %w", k, err)
		}
		recipients = append(recipients, r)
		if k.Public == id.Public {
			h.Signer = k // with its name
		}
	}
	var body bytes.Buffer
	encrypted, err := age.Encrypt(&body, recipients...)
	if err != nil {
		return nil, err
	}
	compressed := gzip.NewWriter(encrypted)
	if err := errors.Join(json.NewEncoder(compressed).Encode(files), compressed.Close(), encrypted.Close()); err != nil {
		return nil, err
	}
	header, _ := json.Marshal(h) // strings and a number
	signature, err := id.sign(signed(header, body.Bytes()))
	return fmt.Appendf(nil, "%s\n%s\n%s\n%s", firstLine, header, base64.StdEncoding.EncodeToString(signature), &body), err
}

func signed(header, body []byte) []byte {
	return fmt.Appendf(nil, "%s\n%s\n%x", firstLine, header, sha256.Sum256(body))
}

// Copy is a copy whose signature is that of its Signer.
type Copy struct {
	Header
	body []byte
}

// Parse verifies a copy. With an error, the header may still hold what the copy claims.
func Parse(text []byte) (c Copy, err error) {
	lines := bytes.SplitN(text, []byte("\n"), 4)
	switch {
	case len(lines) == 4 && string(lines[0]) == firstLine && json.Unmarshal(lines[1], &c.Header) == nil:
	case len(lines) == 4 && string(lines[0]) != firstLine && bytes.HasPrefix(text, []byte(magic)):
		return c, errors.New("a newer version of Vedette has written it")
	default:
		return Copy{}, errors.New("it is damaged")
	}
	signature, err := base64.StdEncoding.DecodeString(string(lines[2]))
	if err != nil || c.Signer.verify(signed(lines[1], lines[3]), signature) != nil {
		return c, errors.New("its signature is invalid")
	}
	c.body = lines[3]
	return c, nil
}

// Open decrypts a copy.
func (c *Copy) Open(id *Identity) (files Files, err error) {
	decrypted, err := age.Decrypt(bytes.NewReader(c.body), id.decrypter)
	if err != nil {
		return nil, err
	}
	plain, err := gzip.NewReader(decrypted)
	if err == nil {
		err = json.NewDecoder(io.LimitReader(plain, MaxBytes)).Decode(&files)
	}
	if err != nil {
		return nil, err
	}
	if names := slices.Collect(maps.Keys(files)); slices.ContainsFunc(names, func(name string) bool { return !fs.ValidPath(name) }) {
		return nil, errors.New("it names a file outside the directory")
	}
	return files, nil
}

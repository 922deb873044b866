package tlsconfig

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// readPEM returns the PEM blocks of a file. Like OpenSSL, it tolerates surrounding text, a byte order
// mark and CRLF line endings.
func readPEM(path string) (blocks []*pem.Block, err error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text := []byte("\n" + conf.UTF8(raw))
	begun := bytes.Count(text, []byte("\n-----BEGIN "))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	const derSequence = 0x30 // first byte of every DER certificate and key
	switch {
	case len(blocks) < begun:
		return nil, fmt.Errorf("%s: malformed PEM block", path)
	case len(blocks) == 0 && len(raw) > 0 && raw[0] == derSequence:
		return nil, fmt.Errorf("%s: the file is DER, not PEM; convert it with openssl x509 -inform DER (openssl pkey for a key)", path)
	case len(blocks) == 0:
		return nil, fmt.Errorf("%s: no PEM block found", path)
	}
	return blocks, nil
}

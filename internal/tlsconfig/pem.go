package tlsconfig

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// readPEM returns the blocks of a file. As for OpenSSL, there may be text around them, a byte
// order mark in front and carriage returns at the ends of lines.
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
	const derSequence = 0x30 // which every certificate and key begins with
	switch {
	case len(blocks) < begun:
		return nil, fmt.Errorf("%s: a PEM block in it is damaged", path)
	case len(blocks) == 0 && len(raw) > 0 && raw[0] == derSequence:
		return nil, fmt.Errorf("%s: it is DER, and PEM is needed: openssl x509, or openssl pkey for a key, with -inform DER converts it", path)
	case len(blocks) == 0:
		return nil, fmt.Errorf("%s: there is no PEM block in it", path)
	}
	return blocks, nil
}

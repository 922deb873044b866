package command

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"testing"

	"github.com/zeebo/xxh3"
)

// Digests and stored idempotence IDs depend on XXH3. Both hashes match libxxhash 0.8.1 for every
// input length up to just over two blocks.
func TestXXH3AgreesWithLibxxhash(t *testing.T) {
	const want = "d1c626b48380c9febd7773769d8f000af6eb627ad1bb88f786fe9e7b672f666c"
	var input, sums []byte
	for i := range 2201 {
		wide := xxh3.Hash128(input)
		for _, sum := range []uint64{xxh3.Hash(input), wide.Lo, wide.Hi} {
			sums = binary.LittleEndian.AppendUint64(sums, sum)
		}
		input = append(input, byte(i*i+7*i+i/251))
	}
	if got := sha256.Sum256(sums); hex.EncodeToString(got[:]) != want {
		t.Errorf("SHA-256 of all hashes = %x, want %s", got, want)
	}
}

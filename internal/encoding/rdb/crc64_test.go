package rdb

import (
	"math/rand/v2"
	"testing"
)

func TestFoldedCRCEqualsTableCRC(t *testing.T) {
	p := make([]byte, 600<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(p)
	for n := 0; n < len(p)-16; n += 1 + n/256*n/4 {
		if crc, part := uint64(n)*0x9e3779b97f4a7c15, p[n%16:][:n]; CRC64(crc, part) != tableCRC(crc, part) {
			t.Fatalf("%d bytes", n)
		}
	}
}

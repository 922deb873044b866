package replication

import (
	"crypto/rand"
	"encoding/hex"
)

// ReplID is a replication ID: 40 hexadecimal digits that identify a history of writes. Two servers with
// the same ReplID and Offset have the same data.
type ReplID string

// Offset is a zero-based byte position in the replication stream.
type Offset int64

// replIDLen is the number of digits of a ReplID.
const replIDLen = 40

// noReplID is the placeholder for an unset ID in INFO and in PSYNC log lines.
const noReplID ReplID = "0000000000000000000000000000000000000000"

// NewReplID returns a random replication ID.
func NewReplID() ReplID {
	var b [replIDLen / 2]byte
	_, _ = rand.Read(b[:]) // never fails: crypto/rand crashes the process instead
	return ReplID(hex.EncodeToString(b[:]))
}

// orZeros returns id, or 40 zeros if id is empty.
func (id ReplID) orZeros() ReplID {
	if id == "" {
		return noReplID
	}
	return id
}

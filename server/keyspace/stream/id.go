package stream

import (
	"math"
	"math/bits"
	"strconv"
)

// ID is a stream entry ID: a Unix time in milliseconds and a sequence number.
type ID struct{ MS, Seq uint64 }

// MaxID is the largest ID. The zero ID is smaller than any valid entry ID.
var MaxID = ID{math.MaxUint64, math.MaxUint64}

// IDLen is the length of an id as bytes.
const IDLen = 16

// Compare returns -1, 0 or 1 if a is less than, equal to or greater than b.
func (a ID) Compare(b ID) int {
	switch {
	case a == b:
		return 0
	case a.Less(b):
		return -1
	}
	return 1
}

// Less reports whether a comes before b.
func (a ID) Less(b ID) bool { return a.MS < b.MS || a.MS == b.MS && a.Seq < b.Seq }

// IsZero reports whether a is 0-0.
func (a ID) IsZero() bool { return a == ID{} }

// Next returns the successor of a, or 0-0 and false if a is MaxID.
func (a ID) Next() (ID, bool) {
	switch {
	case a.Seq < math.MaxUint64:
		return ID{a.MS, a.Seq + 1}, true
	case a.MS < math.MaxUint64:
		return ID{a.MS + 1, 0}, true
	}
	return ID{}, false
}

// Prev returns the predecessor of a, or MaxID and false if a is 0-0.
func (a ID) Prev() (ID, bool) {
	switch {
	case a.Seq > 0:
		return ID{a.MS, a.Seq - 1}, true
	case a.MS > 0:
		return ID{a.MS - 1, math.MaxUint64}, true
	}
	return MaxID, false
}

// Append appends the id as text, ms-seq.
func (a ID) Append(dst []byte) []byte {
	dst = strconv.AppendUint(dst, a.MS, 10)
	dst = append(dst, '-')
	return strconv.AppendUint(dst, a.Seq, 10)
}

// String returns the id as text, ms-seq.
func (a ID) String() string { return string(a.Append(nil)) }

// sharedBytes returns the length of the common prefix of a and b in big-endian encoding.
func (a ID) sharedBytes(b ID) int {
	if x := a.MS ^ b.MS; x != 0 {
		return bits.LeadingZeros64(x) / 8
	}
	return 8 + bits.LeadingZeros64(a.Seq^b.Seq)/8
}

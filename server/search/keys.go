package search

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strconv"
)

// Keys are compressed in groups of 32 consecutive document IDs, since neighboring keys tend to be
// similar. A group starts with its size (2 bytes), then a varint holding the common prefix length << 1,
// then the prefix.
//
// If the keys differ only in a numeric suffix, like "user:1000", the varint's low bit is set. The
// prefix is then followed by the smallest number (varint), a bit width (1 byte) and each key's
// bit-packed offset from that number. Other keys are front-coded:
//
//	high 4 bits: bytes shared with the previous key beyond the common prefix (at most 15)
//	low 4 bits:  suffix length (if 15, a varint with the remainder follows)
//	suffix bytes
const (
	groupDocs = 32
	// Keys longer than maxGroupedKeyLen bytes are stored outside their group.
	maxGroupedKeyLen = 2000
)

// appendKeys encodes a group of keys. Nil entries get placeholders that are never read.
func appendKeys(dst []byte, keys *[groupDocs][]byte) []byte {
	dst = append(dst, 0, 0)
	if shared, numbers, ok := splitNumericSuffixes(keys); ok {
		dst = append(binary.AppendUvarint(dst, uint64(len(shared))<<1|1), shared...)
		dst = appendNumbers(dst, &numbers)
	} else {
		dst = appendFrontCoded(dst, keys)
	}
	binary.LittleEndian.PutUint16(dst, uint16(len(dst)))
	return dst
}

// maxKeyDigits is the longest key suffix that is encoded as a number.
const maxKeyDigits = 16

// splitNumericSuffixes splits keys into a common prefix and decimal suffixes, and reports whether all
// keys have that form.
func splitNumericSuffixes(keys *[groupDocs][]byte) (shared []byte, numbers [groupDocs]uint64, ok bool) {
	filler := uint64(0)
	for i, k := range keys {
		if k == nil {
			continue
		}
		at := len(k)
		for at > 0 && '0' <= k[at-1] && k[at-1] <= '9' {
			at--
		}
		if at == len(k) || len(k)-at > maxKeyDigits || k[at] == '0' && at+1 < len(k) || ok && !bytes.Equal(k[:at], shared) {
			return nil, numbers, false
		}
		shared, ok = k[:at], true
		for _, c := range k[at:] {
			numbers[i] = numbers[i]*10 + uint64(c-'0')
		}
		filler = numbers[i]
	}
	for i, k := range keys {
		if k == nil {
			numbers[i] = filler
		}
	}
	return shared, numbers, ok
}

func appendNumbers(dst []byte, numbers *[groupDocs]uint64) []byte {
	base := slices.Min(numbers[:])
	size := uint8(bits.Len64(slices.Max(numbers[:]) - base))
	w := bitWriter{data: append(binary.AppendUvarint(dst, base), size)}
	for _, n := range numbers {
		n -= base
		w.put(n&math.MaxUint32, min(size, 32))
		w.put(n>>32, max(size, 32)-32)
	}
	return w.finish()
}

// appendFrontCoded encodes a group of keys with front coding.
func appendFrontCoded(dst []byte, keys *[groupDocs][]byte) []byte {
	var shared []byte
	nonEmpty := false
	for _, k := range keys {
		if k != nil && !nonEmpty {
			shared, nonEmpty = k, true
		}
		if k != nil {
			shared = shared[:commonPrefixLen(shared, k)]
		}
	}
	dst = append(binary.AppendUvarint(dst, uint64(len(shared))<<1), shared...)
	prev := shared
	for _, k := range keys {
		if k == nil {
			k = prev[:min(len(prev), len(shared)+15)]
		}
		same := min(commonPrefixLen(prev, k)-len(shared), 15)
		rest := k[len(shared)+same:]
		if dst = append(dst, byte(same<<4|min(len(rest), 15))); len(rest) >= 15 {
			dst = binary.AppendUvarint(dst, uint64(len(rest)-15))
		}
		dst = append(dst, rest...)
		prev = k
	}
	return dst
}

func commonPrefixLen(a, b []byte) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// readKey decodes the key at the given index of a group, reusing buf.
func readKey(buf, group []byte, at uint32) []byte {
	shared, n := binary.Uvarint(group[2:])
	group = group[2+n:]
	isNumber := shared&1 != 0
	shared >>= 1
	key := append(buf[:0], group[:shared]...)
	group = group[shared:]
	if isNumber {
		base, n := binary.Uvarint(group)
		size := uint32(group[n])
		r := bitReader{&group[n+1], at * size}
		return strconv.AppendUint(key, base+r.peek()&(1<<size-1), 10)
	}
	for ; ; at-- {
		b := group[0]
		size := uint64(b & 15)
		if group = group[1:]; size == 15 {
			more, n := binary.Uvarint(group)
			size, group = 15+more, group[n:]
		}
		key = append(key[:shared+uint64(b>>4)], group[:size]...)
		if group = group[size:]; at == 0 {
			return key
		}
	}
}

// keyPage holds the key group references for pageDocs documents.
type keyPage [pageDocs / groupDocs]uint32

const keyPageBytes = pageDocs / groupDocs * 4

// keyStore maps document IDs to keys.
type keyStore struct {
	mem       *arena
	alive     func(n uint32) bool
	pages     []uint32 // keyPage references; 0 if the page has no live documents
	tailStart uint32   // first ID whose key is still uncompressed in tail
	tail      [groupDocs][]byte
	long      map[uint32][]byte // keys too long for a group
	bytes     int64             // total size of groups and pages
	heap      int64             // total size of the keys in long
	buf       []byte            // scratch buffer for the last decoded key
	groupBuf  []byte            // scratch buffer for a group's decoded keys
}

func (k *keyStore) group(n uint32) *uint32 {
	return &(*keyPage)(k.mem.at(k.pages[n>>docsShift]))[n&(pageDocs-1)/groupDocs]
}

func (k *keyStore) data(ref uint32) []byte {
	return k.mem.bytes(ref, int(binary.LittleEndian.Uint16(k.mem.bytes(ref, 2))))
}

// get returns the key of a live document. The result is valid until the next call.
func (k *keyStore) get(n uint32) []byte {
	if n >= k.tailStart {
		return k.tail[n-k.tailStart]
	}
	if key, ok := k.long[n]; ok {
		return key
	}
	k.buf = readKey(k.buf, k.data(*k.group(n)), n%groupDocs)
	return k.buf
}

// add appends the key of document n.
func (k *keyStore) add(n uint32, key []byte) {
	if n%groupDocs == 0 && n > 0 {
		k.pack(k.tailStart)
		k.tailStart = n
	}
	if n%pageDocs == 0 {
		ref, _ := k.mem.alloc(keyPageBytes)
		k.pages = append(k.pages, ref)
		k.bytes += keyPageBytes
	}
	k.tail[n-k.tailStart] = append(k.tail[n-k.tailStart][:0], key...)
}

// remove drops the key of a dead document. live is the number of live documents left in its group.
func (k *keyStore) remove(n uint32, live int) {
	if n >= k.tailStart {
		return
	}
	k.heap -= int64(len(k.long[n]))
	delete(k.long, n)
	// To amortize the cost, re-encode the group only when its live count is zero or a power of two.
	if live&(live-1) == 0 {
		k.pack(n - n%groupDocs)
	}
}

// pack re-encodes the group that starts at ID first, keeping only live keys.
func (k *keyStore) pack(first uint32) {
	if k.pages[first>>docsShift] == 0 {
		return
	}
	var group [groupDocs][]byte
	nonEmpty := false
	k.groupBuf = k.groupBuf[:0]
	for i := range uint32(groupDocs) {
		if !k.alive(first + i) {
			continue
		}
		nonEmpty = true
		key := k.get(first + i)
		if len(key) <= maxGroupedKeyLen {
			k.groupBuf = append(k.groupBuf, key...)
			group[i] = k.groupBuf[len(k.groupBuf)-len(key):]
		} else if first == k.tailStart {
			if k.long == nil {
				k.long = make(map[uint32][]byte)
			}
			k.long[first+i], k.tail[i] = key, nil
			k.heap += int64(len(key))
		}
	}
	at := k.group(first)
	if *at != 0 {
		size := len(k.data(*at))
		k.bytes -= int64(allocSize(size))
		k.mem.release(*at, size)
		*at = 0
	}
	if nonEmpty {
		k.buf = appendKeys(k.buf[:0], &group)
		*at, _ = k.mem.allocNoZero(len(k.buf))
		copy(k.mem.bytes(*at, len(k.buf)), k.buf)
		k.bytes += int64(allocSize(len(k.buf)))
	}
}

// dropPage frees page i, whose documents have all been deleted or replaced.
func (k *keyStore) dropPage(i int) {
	k.mem.release(k.pages[i], keyPageBytes)
	k.pages[i] = 0
	k.bytes -= keyPageBytes
}

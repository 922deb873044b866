package search

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"strconv"
)

// The keys of 32 documents with consecutive numbers lie together, since they are alike, as a rule. A group begins with its
// size, in two bytes. Then comes, as a varint, the length of what all keys begin with, times two, and these bytes.
//
// Keys that end in a number, like "user:1000", add one to the length. The lowest number follows as a varint, then how many
// bits the others need, and how much higher each is, in that number of bits. Of other keys, there is
//
//	a byte: how much of the one before it a key has, behind what all have (at most 15), times 16, plus
//	        how many bytes follow (15: a varint has the rest of the number)
//	the bytes that follow
const (
	groupDocs = 32
	// groupedMost is how long a key is at most to be among others.
	groupedMost = 2000
)

// appendKeys writes a group of keys. Those that are nil will not be read.
func appendKeys(dst []byte, keys *[groupDocs][]byte) []byte {
	dst = append(dst, 0, 0)
	if shared, numbers, ok := numbered(keys); ok {
		dst = append(binary.AppendUvarint(dst, uint64(len(shared))<<1|1), shared...)
		dst = appendNumbers(dst, &numbers)
	} else {
		dst = appendNames(dst, keys)
	}
	binary.LittleEndian.PutUint16(dst, uint16(len(dst)))
	return dst
}

// digitsInKey is how many digits a number at the end of a key has at most.
const digitsInKey = 16

// numbered returns the numbers at the end of keys, and what all have before them.
func numbered(keys *[groupDocs][]byte) (shared []byte, numbers [groupDocs]uint64, ok bool) {
	one := uint64(0)
	for i, k := range keys {
		if k == nil {
			continue
		}
		at := len(k)
		for at > 0 && '0' <= k[at-1] && k[at-1] <= '9' {
			at--
		}
		if at == len(k) || len(k)-at > digitsInKey || k[at] == '0' && at+1 < len(k) || ok && !bytes.Equal(k[:at], shared) {
			return nil, numbers, false
		}
		shared, ok = k[:at], true
		for _, c := range k[at:] {
			numbers[i] = numbers[i]*10 + uint64(c-'0')
		}
		one = numbers[i]
	}
	for i, k := range keys {
		if k == nil {
			numbers[i] = one
		}
	}
	return shared, numbers, ok
}

func appendNumbers(dst []byte, numbers *[groupDocs]uint64) []byte {
	least := slices.Min(numbers[:])
	size := uint8(bits.Len64(slices.Max(numbers[:]) - least))
	w := bitWriter{data: append(binary.AppendUvarint(dst, least), size)}
	for _, n := range numbers {
		n -= least
		w.put(n&math.MaxUint32, min(size, 32))
		w.put(n>>32, max(size, 32)-32)
	}
	return w.end()
}

// appendNames writes keys that are not alike but for a number.
func appendNames(dst []byte, keys *[groupDocs][]byte) []byte {
	var shared []byte
	some := false
	for _, k := range keys {
		if k != nil && !some {
			shared, some = k, true
		}
		if k != nil {
			shared = shared[:common(shared, k)]
		}
	}
	dst = append(binary.AppendUvarint(dst, uint64(len(shared))<<1), shared...)
	before := shared
	for _, k := range keys {
		if k == nil {
			k = before[:min(len(before), len(shared)+15)]
		}
		same := min(common(before, k)-len(shared), 15)
		rest := k[len(shared)+same:]
		if dst = append(dst, byte(same<<4|min(len(rest), 15))); len(rest) >= 15 {
			dst = binary.AppendUvarint(dst, uint64(len(rest)-15))
		}
		dst = append(dst, rest...)
		before = k
	}
	return dst
}

// common returns how many bytes a and b begin with alike.
func common(a, b []byte) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// readKey returns the key at a place of a group, in the memory of buf.
func readKey(buf, group []byte, at uint32) []byte {
	shared, n := binary.Uvarint(group[2:])
	group = group[2+n:]
	isNumber := shared&1 != 0
	shared >>= 1
	key := append(buf[:0], group[:shared]...)
	group = group[shared:]
	if isNumber {
		least, n := binary.Uvarint(group)
		size := uint32(group[n])
		r := bitReader{&group[n+1], at * size}
		return strconv.AppendUint(key, least+r.peek()&(1<<size-1), 10)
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

// keyPage has the references to the keys of pageDocs documents.
type keyPage [pageDocs / groupDocs]uint32

const keyPageBytes = pageDocs / groupDocs * 4

// keys are those of an index, by the numbers of the documents.
type keys struct {
	mem    *memory
	alive  func(n uint32) bool
	pages  []uint32 // 0: nobody there is alive
	filled uint32   // number from which on keys are in last, and not yet in a group
	last   [groupDocs][]byte
	long   map[uint32][]byte // those too long for a group
	bytes  int64             // that groups and pages take
	heap   int64             // bytes of long
	buf    []byte            // has the key that was read last
	all    []byte            // has those of a group
}

func (k *keys) group(n uint32) *uint32 {
	return &(*keyPage)(k.mem.at(k.pages[n>>docsShift]))[n&(pageDocs-1)/groupDocs]
}

func (k *keys) data(ref uint32) []byte {
	return k.mem.bytes(ref, int(binary.LittleEndian.Uint16(k.mem.bytes(ref, 2))))
}

// get returns the key of a document that is alive. It is good until the next call.
func (k *keys) get(n uint32) []byte {
	if n >= k.filled {
		return k.last[n-k.filled]
	}
	if key, is := k.long[n]; is {
		return key
	}
	k.buf = readKey(k.buf, k.data(*k.group(n)), n%groupDocs)
	return k.buf
}

// add appends the key of document n.
func (k *keys) add(n uint32, key []byte) {
	if n%groupDocs == 0 && n > 0 {
		k.pack(k.filled)
		k.filled = n
	}
	if n%pageDocs == 0 {
		ref, _ := k.mem.take(keyPageBytes)
		k.pages = append(k.pages, ref)
		k.bytes += keyPageBytes
	}
	k.last[n-k.filled] = append(k.last[n-k.filled][:0], key...)
}

// remove forgets the key of a document that has died. left is how many of its group are alive.
func (k *keys) remove(n uint32, left int) {
	if n >= k.filled {
		return
	}
	k.heap -= int64(len(k.long[n]))
	delete(k.long, n)
	if left&(left-1) == 0 { // now and then
		k.pack(n - n%groupDocs)
	}
}

// pack writes a group with the keys that are alive, in the place of what there was.
func (k *keys) pack(first uint32) {
	if k.pages[first>>docsShift] == 0 {
		return
	}
	var group [groupDocs][]byte
	some := false
	k.all = k.all[:0]
	for i := range uint32(groupDocs) {
		if !k.alive(first + i) {
			continue
		}
		some = true
		key := k.get(first + i)
		if len(key) <= groupedMost {
			k.all = append(k.all, key...)
			group[i] = k.all[len(k.all)-len(key):]
		} else if first == k.filled {
			if k.long == nil {
				k.long = make(map[uint32][]byte)
			}
			k.long[first+i], k.last[i] = key, nil
			k.heap += int64(len(key))
		}
	}
	at := k.group(first)
	if *at != 0 {
		size := len(k.data(*at))
		k.bytes -= int64(sizeOf(size))
		k.mem.give(*at, size)
		*at = 0
	}
	if some {
		k.buf = appendKeys(k.buf[:0], &group)
		*at, _ = k.mem.takeDirty(len(k.buf))
		copy(k.mem.bytes(*at, len(k.buf)), k.buf)
		k.bytes += int64(sizeOf(len(k.buf)))
	}
}

// dropPage gives back the page of documents that are all dead.
func (k *keys) dropPage(i int) {
	k.mem.give(k.pages[i], keyPageBytes)
	k.pages[i] = 0
	k.bytes -= keyPageBytes
}

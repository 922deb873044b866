package rdb

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"math"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// checkPacked checks that a well-formed listpack is a valid set, hash or sorted set, according to k.
func (in *input) checkPacked(at int64, k Kind, lp []byte) {
	n, stride := listpack.Len(lp), 1
	if k != KindSet {
		stride = 2
	}
	if n%stride != 0 {
		in.failf(at, "a %v has an odd number of elements", k)
		return
	}
	if k == KindZSet && !validScores(lp) {
		in.fail(at, "a sorted set has invalid or unordered scores")
		return
	}
	if !in.distinct(lp, n, stride) {
		in.failf(at, "a %v contains the same element twice", k)
	}
}

// validScores reports whether every other element is a score and the pairs are in
// the order of a sorted set.
func validScores(lp []byte) bool {
	last, lastMember := math.Inf(-1), []byte(nil)
	var spare []byte
	for i := listpack.First(lp); i >= 0; {
		member := listpack.Get(lp, i).Append(spare[:0])
		i = listpack.Next(lp, i)
		score, ok := parseScore(listpack.Get(lp, i))
		if !ok || score < last || score == last && bytes.Compare(member, lastMember) < 0 {
			return false
		}
		last, lastMember, spare = score, member, lastMember
		i = listpack.Next(lp, i)
	}
	return true
}

// parseScore parses a sorted set score from a listpack element. It accepts only decimal numbers and
// infinities.
func parseScore(e listpack.Element) (float64, bool) {
	if e.IsInt {
		return float64(e.Int), true
	}
	switch string(e.Str) {
	case "inf":
		return math.Inf(1), true
	case "-inf":
		return math.Inf(-1), true
	}
	for _, c := range e.Str {
		if (c < '0' || c > '9') && c != '.' && c != '-' && c != '+' && c != 'e' && c != 'E' {
			return 0, false
		}
	}
	score, err := strconv.ParseFloat(string(e.Str), 64)
	return score, err == nil
}

// fingerprint is the hash and offset of a listpack element.
type fingerprint struct {
	sum uint64
	at  int
}

// distinct reports whether the keys in lp are unique. lp has n elements in groups of stride, and the
// first of each group is the key.
func (in *input) distinct(lp []byte, n, stride int) bool {
	if n/stride < 2 {
		return true
	}
	prints := in.fingerprints[:0]
	var text []byte
	for i := listpack.First(lp); i >= 0; i = listpack.Next(lp, i) {
		text = listpack.Get(lp, i).Append(text[:0])
		prints = append(prints, fingerprint{maphash.Bytes(in.seed(), text), i})
		for range stride - 1 {
			i = listpack.Next(lp, i)
		}
	}
	in.fingerprints = prints
	slices.SortFunc(prints, func(a, b fingerprint) int { return cmp.Compare(a.sum, b.sum) })
	for i := 1; i < len(prints); i++ {
		for j := i - 1; j >= 0 && prints[j].sum == prints[i].sum; j-- {
			text = listpack.Get(lp, prints[j].at).Append(text[:0])
			if listpack.Get(lp, prints[i].at).Equal(text) {
				return false
			}
		}
	}
	return true
}

func (in *input) seed() maphash.Seed {
	if in.hashSeed == (maphash.Seed{}) {
		in.hashSeed = maphash.MakeSeed()
	}
	return in.hashSeed
}

// littleEndianInt decodes a signed integer of 1 to 8 bytes.
func littleEndianInt(p []byte) int64 {
	var n uint64
	for i, b := range p {
		n |= uint64(b) << (8 * i)
	}
	shift := 64 - 8*len(p)
	return int64(n<<shift) >> shift
}

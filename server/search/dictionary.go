package search

import (
	"cmp"
	"iter"
	"slices"
)

// Dictionary is a sorted set of words. The zero value is empty.
type Dictionary struct {
	parts []Part
	count int
	bytes int64
}

// Part is an immutable chunk of a dictionary: sorted words, each with a two-byte length prefix. Updates
// are copy-on-write.
type Part string

// partBytes is the target size of a Part. Adding or deleting a word rewrites one Part.
const partBytes = 1024

// Words iterates over the words of p in order.
func (p Part) Words() iter.Seq[string] {
	return func(yield func(string) bool) {
		for len(p) > 0 {
			w := p.first()
			if p = p[2+len(w):]; !yield(w) {
				return
			}
		}
	}
}

func (p Part) first() string { return string(p[2 : 2+int(p[0])+int(p[1])<<8]) }

// Len returns the number of words.
func (d *Dictionary) Len() int { return d.count }

// Memory returns the size of the dictionary in bytes.
func (d *Dictionary) Memory() int64 { return d.bytes + int64(len(d.parts))*16 }

// Parts returns a snapshot that any goroutine may read while the dictionary changes.
func (d *Dictionary) Parts() []Part { return slices.Clone(d.parts) }

// Add adds words and returns how many were new. Overlong words are truncated.
func (d *Dictionary) Add(words [][]byte) int { return d.change(words, true) }

// Delete removes words and returns how many were present.
func (d *Dictionary) Delete(words [][]byte) int { return d.change(words, false) }

// Has reports whether a word is in the dictionary.
func (d *Dictionary) Has(word string) bool {
	if at := d.partOf(word); at < len(d.parts) {
		for w := range d.parts[at].Words() {
			if w >= word {
				return w == word
			}
		}
	}
	return false
}

// partOf returns the index of the Part that would contain word.
func (d *Dictionary) partOf(word string) int {
	at, ok := slices.BinarySearchFunc(d.parts, word, func(p Part, w string) int { return cmp.Compare(p.first(), w) })
	if !ok && at > 0 {
		at--
	}
	return at
}

func (d *Dictionary) change(words [][]byte, add bool) (changed int) {
	sorted := make([]string, len(words))
	for i, w := range words {
		sorted[i] = string(truncateTerm(w))
	}
	slices.Sort(sorted)
	for sorted = slices.Compact(sorted); len(sorted) > 0; {
		at, n := d.partOf(sorted[0]), len(sorted)
		if at+1 < len(d.parts) {
			n, _ = slices.BinarySearch(sorted, d.parts[at+1].first())
		}
		old, end := Part(""), min(at+1, len(d.parts))
		if at < end {
			old = d.parts[at]
		}
		merged, c := old.merge(sorted[:n], add)
		if sorted = sorted[n:]; c > 0 {
			changed += c
			d.bytes += int64(len(merged) - len(old))
			d.parts = slices.Replace(d.parts, at, end, splitIntoParts(merged)...)
		}
	}
	if add {
		d.count += changed
	} else {
		d.count -= changed
	}
	return changed
}

// merge returns the encoding of p with the given sorted words added or, if add is false, removed.
func (p Part) merge(words []string, add bool) (merged []byte, changed int) {
	put := func(w string) { merged = append(append(merged, byte(len(w)), byte(len(w)>>8)), w...) }
	pass := func() {
		if add {
			put(words[0])
			changed++
		}
		words = words[1:]
	}
	for w := range p.Words() {
		for len(words) > 0 && words[0] < w {
			pass()
		}
		if len(words) > 0 && words[0] == w {
			if words = words[1:]; !add {
				changed++
				continue
			}
		}
		put(w)
	}
	for len(words) > 0 {
		pass()
	}
	return merged, changed
}

// splitIntoParts splits encoded words into Parts of roughly equal size.
func splitIntoParts(packed []byte) (parts []Part) {
	if len(packed) == 0 {
		return nil
	}
	size := len(packed) / (len(packed)/partBytes + 1)
	from := 0
	for at := 0; at < len(packed); {
		at += 2 + int(packed[at]) + int(packed[at+1])<<8
		if at-from >= size || at == len(packed) {
			parts = append(parts, Part(packed[from:at]))
			from = at
		}
	}
	return parts
}

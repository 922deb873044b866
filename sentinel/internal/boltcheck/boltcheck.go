// Package boltcheck verifies the page structure of a bbolt file without mapping it. It does not
// interpret values.
//
// bbolt trusts its file: a short one raises SIGBUS, a bad page a panic or an endless descent, and
// with one bad meta page it silently rolls back the last transaction. Its own Tx.Check needs an
// open database.
package boltcheck

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"slices"
)

// ErrCorrupt is wrapped by every error that reports damage.
var ErrCorrupt = errors.New("corrupt")

// Version 2 of the file format. Numbers are in the byte order of the host.
const (
	magic   = 0xED0CDAED
	version = 2

	headerBytes  = 16 // page id (8), type (2), element count (2), overflow pages (4)
	elementBytes = 16
	bucketBytes  = 16 // root page (8), sequence (8); an inline page follows if the root is 0
	metaBytes    = 64

	branchPage   = 0x01
	leafPage     = 0x02
	metaPage     = 0x04
	freelistPage = 0x10

	bucketElement = 0x01
	longFreelist  = 0xFFFF // count value meaning that the first element holds the real count
)

func u16(b []byte) uint64 { return uint64(binary.NativeEndian.Uint16(b)) }
func u32(b []byte) uint64 { return uint64(binary.NativeEndian.Uint32(b)) }
func u64(b []byte) uint64 { return binary.NativeEndian.Uint64(b) }

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...))
}

type meta struct{ pageBytes, root, freelist, pages, txid uint64 }

type checker struct {
	file io.ReaderAt
	size uint64
	meta
	seen []bool // by page id
}

// Verify returns nil if both meta pages are valid and each other page is either free or a
// well-formed part of one tree. A read error or an unknown format version is not [ErrCorrupt].
func Verify(file io.ReaderAt, size int64) error {
	c := &checker{file: file, size: uint64(size)}
	for id := range uint64(2) {
		m, err := c.readMeta(id)
		if err != nil {
			return err
		}
		if m.txid >= c.txid {
			c.meta = m
		}
	}
	if c.pages > c.size/c.pageBytes {
		return corrupt("truncated to %d of %d bytes", size, c.pages*c.pageBytes)
	}
	c.seen = make([]bool, c.pages)
	if err := errors.Join(c.claim(0), c.claim(1), c.checkFreelist()); err != nil {
		return err
	}
	if err := c.checkTree(c.root, nil); err != nil {
		return err
	}
	if id := slices.Index(c.seen, false); id >= 0 {
		return corrupt("page %d is neither used nor free", id)
	}
	return nil
}

func (c *checker) read(id, length uint64) ([]byte, error) {
	if id*c.pageBytes+length > c.size {
		return nil, corrupt("truncated to %d bytes", c.size)
	}
	b := make([]byte, length)
	_, err := c.file.ReadAt(b, int64(id*c.pageBytes))
	return b, err
}

func (c *checker) readMeta(id uint64) (meta, error) {
	page, err := c.read(id, headerBytes+metaBytes)
	if err != nil {
		return meta{}, err
	}
	b, sum := page[headerBytes:], fnv.New64a()
	sum.Write(b[:metaBytes-8])
	m := meta{pageBytes: u32(b[8:]), root: u64(b[16:]), freelist: u64(b[32:]), pages: u64(b[40:]), txid: u64(b[48:])}
	if u64(page) != id || u16(page[8:]) != metaPage || u32(b) != magic || u64(b[metaBytes-8:]) != sum.Sum64() ||
		m.pageBytes < headerBytes+metaBytes {
		return m, corrupt("meta page %d is invalid", id)
	}
	if v := u32(b[4:]); v != version {
		return m, fmt.Errorf("bbolt format version %d is not supported", v)
	}
	return m, nil
}

// claim marks a page as referenced, and fails if it already was. This also rules out cycles.
func (c *checker) claim(id uint64) error {
	if id >= c.pages || c.seen[id] {
		return corrupt("invalid reference to page %d", id)
	}
	c.seen[id] = true
	return nil
}

// readPage returns a page with its overflow pages, and marks them all as referenced.
func (c *checker) readPage(id uint64) ([]byte, error) {
	if err := c.claim(id); err != nil {
		return nil, err
	}
	header, err := c.read(id, headerBytes)
	if err != nil {
		return nil, err
	}
	if u64(header) != id {
		return nil, corrupt("page %d has an invalid header", id)
	}
	overflow := u32(header[12:])
	for i := range overflow {
		if err := c.claim(id + 1 + i); err != nil {
			return nil, err
		}
	}
	return c.read(id, (1+overflow)*c.pageBytes)
}

func (c *checker) checkFreelist() error {
	page, err := c.readPage(c.freelist)
	if err != nil {
		return err
	}
	count, ids := u16(page[10:]), page[headerBytes:]
	if count == longFreelist {
		count, ids = u64(ids), ids[8:]
	}
	if u16(page[8:]) != freelistPage || count > uint64(len(ids)/8) {
		return corrupt("the freelist is invalid")
	}
	for i := range count {
		if err := c.claim(u64(ids[8*i:])); err != nil {
			return err
		}
	}
	return nil
}

// checkTree checks a page and its descendants. firstKey is its key in the parent, nil for a root.
func (c *checker) checkTree(id uint64, firstKey []byte) error {
	page, err := c.readPage(id)
	if err != nil {
		return err
	}
	return c.checkNode(id, page, firstKey)
}

// checkNode validates a branch or leaf page. It relies on bbolt packing keys and values directly after
// the element array.
func (c *checker) checkNode(id uint64, page, firstKey []byte) error {
	invalid := corrupt("page %d is invalid", id)
	kind, count := u16(page[8:]), u16(page[10:])
	next := headerBytes + count*elementBytes
	if kind != branchPage && kind != leafPage || next > uint64(len(page)) {
		return invalid
	}
	if count == 0 && (kind == branchPage || len(bytes.Trim(page[headerBytes:], "\x00")) > 0) {
		return invalid
	}
	var previous []byte
	for i := range count {
		offset := headerBytes + i*elementBytes
		e := page[offset:]
		flags, pos, keyBytes, valueBytes := u32(e), u32(e[4:]), u32(e[8:]), u32(e[12:])
		if kind == branchPage {
			flags, pos, keyBytes, valueBytes = 0, u32(e), u32(e[4:]), 0
		}
		end := next + keyBytes + valueBytes
		if flags > bucketElement || offset+pos != next || end > uint64(len(page)) {
			return invalid
		}
		key, value := page[next:next+keyBytes], page[next+keyBytes:end]
		var err error
		switch {
		case bytes.Compare(previous, key) >= 0, i == 0 && firstKey != nil && !bytes.Equal(key, firstKey):
			err = invalid
		case kind == branchPage:
			err = c.checkTree(u64(e[8:]), key)
		case flags == bucketElement:
			err = c.checkBucket(id, value)
		}
		if err != nil {
			return err
		}
		previous, next = key, end
	}
	return nil
}

func (c *checker) checkBucket(id uint64, value []byte) error {
	switch {
	case len(value) == bucketBytes:
		return c.checkTree(u64(value), nil)
	case len(value) >= bucketBytes+headerBytes && u64(value) == 0 && u64(value[bucketBytes:]) == 0:
		return c.checkNode(id, value[bucketBytes:], nil)
	}
	return corrupt("page %d has an invalid bucket", id)
}

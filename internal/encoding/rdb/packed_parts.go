package rdb

import (
	"encoding/binary"
	"math"
)

// packedBlockBytes is the approximate size of a PackedParts block.
const packedBlockBytes = 1 << 20

// PackedParts is a compact list of module parts that uses about as much memory as their RDB encoding.
type PackedParts struct {
	blocks [][]byte // whole parts: a code, then a number or a length-prefixed string
	at     int      // offset of the next part in blocks[0]
}

// add appends a copy of p.
func (l *PackedParts) add(p *ModulePart) {
	last := len(l.blocks) - 1
	needed := 1 + binary.MaxVarintLen64 + len(p.String)
	if last < 0 || len(l.blocks[last])+needed > cap(l.blocks[last]) && len(l.blocks[last])+needed > packedBlockBytes {
		l.blocks = append(l.blocks, nil)
		last++
	}
	b := l.blocks[last]
	switch p.Code {
	case ModuleString:
		b = binary.AppendUvarint(append(b, p.Code), uint64(len(p.String)))
		b = append(b, p.String...)
	case ModuleDouble:
		b = binary.LittleEndian.AppendUint64(append(b, p.Code), math.Float64bits(p.Float))
	default:
		b = binary.AppendUvarint(append(b, p.Code), p.Int)
	}
	l.blocks[last] = b
}

// Next consumes and returns the next part. A copy of l iterates independently. The part's String
// aliases l's storage.
func (l *PackedParts) Next() (p ModulePart, ok bool) {
	if len(l.blocks) == 0 {
		return p, false
	}
	b := l.blocks[0][l.at:]
	if p.Code = b[0]; p.Code == ModuleDouble {
		p.Float = math.Float64frombits(binary.LittleEndian.Uint64(b[1:]))
		l.at += 1 + 8
	} else {
		x, n := binary.Uvarint(b[1:])
		l.at += 1 + n
		if p.Code == ModuleString {
			p.String = b[1+n:][:x:x]
			l.at += int(x)
		} else {
			p.Int = x
		}
	}
	if l.at == len(l.blocks[0]) {
		l.blocks, l.at = l.blocks[1:], 0
	}
	return p, true
}

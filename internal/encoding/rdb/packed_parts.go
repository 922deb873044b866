package rdb

import (
	"encoding/binary"
	"math"
)

// packedPiece is about how many bytes of parts lie together.
const packedPiece = 1 << 20

// PackedParts are parts in about as many bytes as they had in the file.
type PackedParts struct {
	pieces [][]byte // of whole parts: a code, and a number, or a length and bytes
	at     int      // of the next part in the first piece
}

// add takes a part over.
func (l *PackedParts) add(p *ModulePart) {
	last := len(l.pieces) - 1
	room := 1 + binary.MaxVarintLen64 + len(p.String)
	if last < 0 || len(l.pieces[last])+room > cap(l.pieces[last]) && len(l.pieces[last])+room > packedPiece {
		l.pieces = append(l.pieces, nil)
		last++
	}
	b := l.pieces[last]
	switch p.Code {
	case ModuleString:
		b = binary.AppendUvarint(append(b, p.Code), uint64(len(p.String)))
		b = append(b, p.String...)
	case ModuleDouble:
		b = binary.LittleEndian.AppendUint64(append(b, p.Code), math.Float64bits(p.Float))
	default:
		b = binary.AppendUvarint(append(b, p.Code), p.Int)
	}
	l.pieces[last] = b
}

// Next returns one part after the other; of a copy, too. Its string is valid as long as the parts are.
func (l *PackedParts) Next() (p ModulePart, ok bool) {
	if len(l.pieces) == 0 {
		return p, false
	}
	b := l.pieces[0][l.at:]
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
	if l.at == len(l.pieces[0]) {
		l.pieces, l.at = l.pieces[1:], 0
	}
	return p, true
}

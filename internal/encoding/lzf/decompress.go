package lzf

import "github.com/vedette-ha/vedette/internal/rope"

// AppendDecompress decompresses src, which must yield exactly n bytes, and appends the result to dst.
// On ErrCorrupt it returns dst unchanged. The caller must limit n to at most [MaxRatio] times len(src).
func AppendDecompress(dst, src []byte, n int) ([]byte, error) {
	whole := rope.GrowExactly(dst, n)[:len(dst)+n]
	out, at := whole[len(dst):], 0
	for i := 0; i < len(src); {
		ctrl := int(src[i])
		i++
		if ctrl < maxLiteral {
			switch ctrl++; {
			case ctrl <= wide && i+wide <= len(src) && at+wide <= len(out):
				*(*[wide]byte)(out[at:]) = [wide]byte(src[i:])
			case i+ctrl > len(src) || at+ctrl > len(out):
				return dst, ErrCorrupt
			default:
				copy(out[at:], src[i:i+ctrl])
			}
			i, at = i+ctrl, at+ctrl
			continue
		}
		length := ctrl>>5 + 2
		if length == 7+2 && i < len(src) {
			length += int(src[i])
			i++
		}
		if i >= len(src) {
			return dst, ErrCorrupt
		}
		ref := at - (ctrl&0x1f)<<8 - int(src[i]) - 1
		i++
		switch {
		case ref < 0 || at+length > len(out):
			return dst, ErrCorrupt
		case length <= wide && ref+length <= at && at+wide <= len(out):
			*(*[wide]byte)(out[at:]) = [wide]byte(out[ref:])
		default: // the source may overlap the destination, which repeats the pattern
			for to := at; to < at+length; {
				to += copy(out[to:at+length], out[ref:to])
			}
		}
		at += length
	}
	if at != len(out) {
		return dst, ErrCorrupt
	}
	return whole, nil
}

// wide is how many bytes are copied for any shorter run, which is faster than copying its exact length.
// Later runs overwrite the excess.
const wide = 16

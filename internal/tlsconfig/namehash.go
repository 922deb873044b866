package tlsconfig

import (
	"crypto/sha1"
	"encoding/asn1"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf16"
)

// OpenSSL looks up certificates in a directory by a hash of the canonical subject, which ignores string
// type, case and extra whitespace.

// encoding/asn1 encodes a slice type whose name ends in SET as an ASN.1 SET.
type (
	nameSET   []attribute
	attribute struct {
		Type  asn1.ObjectIdentifier
		Value asn1.RawValue
	}
)

// nameHash returns the same hash as `openssl x509 -subject_hash`, or "" if subject is malformed.
func nameHash(subject []byte) string {
	var name []nameSET
	if _, err := asn1.Unmarshal(subject, &name); err != nil {
		return ""
	}
	h := sha1.New()
	for _, set := range name {
		for i := range set {
			set[i].Value = canonicalString(set[i].Value)
		}
		der, err := asn1.Marshal(set)
		if err != nil {
			return ""
		}
		h.Write(der)
	}
	return fmt.Sprintf("%08x", binary.LittleEndian.Uint32(h.Sum(nil)))
}

// ASN.1 string tags that encoding/asn1 does not define.
const (
	tagVisibleString   = 26
	tagUniversalString = 28
)

// canonicalString converts an ASN.1 string to UTF-8, lowercases ASCII letters, and trims and collapses
// whitespace.
func canonicalString(v asn1.RawValue) asn1.RawValue {
	var text string
	switch b := v.Bytes; v.Tag {
	case asn1.TagUTF8String:
		text = string(b)
	case asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, tagVisibleString: // one byte per character
		runes := make([]rune, len(b))
		for i := range b {
			runes[i] = rune(b[i])
		}
		text = string(runes)
	case asn1.TagBMPString:
		units := make([]uint16, len(b)/2)
		for i := range units {
			units[i] = binary.BigEndian.Uint16(b[2*i:])
		}
		text = string(utf16.Decode(units))
	case tagUniversalString:
		for ; len(b) >= 4; b = b[4:] {
			text += string(rune(binary.BigEndian.Uint32(b)))
		}
	default:
		return v
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n\v\f\r", r) })
	lower := strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			r += 'a' - 'A'
		}
		return r
	}, strings.Join(words, " "))
	return asn1.RawValue{Tag: asn1.TagUTF8String, Bytes: []byte(lower)}
}

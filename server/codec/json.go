package codec

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// The layouts of JSON documents, by their versions.
const (
	jsonTree  = 0 // ReJSON 1: a tree of parts
	jsonOld   = 2 // previews of RedisJSON 2: text, and strings that mean nothing to us
	jsonPlain = 3 // RedisJSON 2, Redis 8.0 to 8.6, Valkey: text. It is written, since everybody reads it
	jsonCBOR  = 4 // from Redis 8.8 on
)

var errJSON = errors.New("a JSON document is corrupt")

func jsonText(v keyspace.Value) []byte {
	if v.Object != nil {
		root := v.Object.(*json.Doc).Root()
		return root.AppendTo(make([]byte, 0, root.Size()))
	}
	return v.Bytes
}

func writeJSON(w *rdb.Writer, v keyspace.Value) {
	w.PutValue(rdb.Value{Kind: rdb.KindJSON, Type: rdb.TypeModule2, ModuleVersion: jsonPlain,
		Parts: []rdb.ModulePart{{Code: rdb.ModuleString, String: jsonText(v)}}})
}

func readJSON(v *rdb.Value) (keyspace.Value, error) {
	text, err := JSONText(v)
	if err != nil {
		return keyspace.Value{}, err
	}
	return JSONValue(text), nil
}

// JSONValue is the document that text says, which json.Append has written.
func JSONValue(text []byte) keyspace.Value {
	d := json.New(text)
	if small := d.Text(); small != nil {
		return keyspace.Value{Kind: keyspace.JSON, Encoding: keyspace.Raw, Bytes: small}
	}
	return keyspace.Value{Kind: keyspace.JSON, Encoding: keyspace.Raw, Object: d}
}

// JSONText returns the text of a document that was read as v.
func JSONText(v *rdb.Value) ([]byte, error) {
	if len(v.Parts) == 0 {
		return nil, errJSON
	}
	switch v.ModuleVersion {
	case jsonOld, jsonPlain:
		text, err := json.Append(make([]byte, 0, len(v.Parts[0].String)), v.Parts[0].String)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errJSON, err)
		}
		return text, nil
	case jsonTree:
		t := treeReader{partsReader{parts: v.Parts}}
		text := t.value(nil, 0)
		if t.bad || len(t.parts) > 0 {
			return nil, errJSON
		}
		return json.Append(nil, text)
	case jsonCBOR:
		text, err := json.FromCBOR(v.Parts[0].String)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errJSON, err)
		}
		return text, nil
	}
	return nil, fmt.Errorf("a JSON document in version %d of its layout, which is not known", v.ModuleVersion)
}

// treeReader turns the parts of version 0 into text.
type treeReader struct{ partsReader }

// The marks in front of the values of a tree.
const (
	treeNull    = 1
	treeString  = 2
	treeNumber  = 4
	treeInteger = 8
	treeBoolean = 0x10
	treeObject  = 0x20
	treeArray   = 0x40
	treeMember  = 0x80
)

func (t *treeReader) value(dst []byte, depth int) []byte {
	mark := t.int()
	if depth > json.DepthMax || t.bad {
		t.bad = true
		return dst
	}
	switch mark {
	case treeNull:
		return append(dst, "null"...)
	case treeString:
		return json.Quote(dst, t.string())
	case treeNumber:
		return json.AppendFloat(dst, t.float())
	case treeInteger:
		return strconv.AppendInt(dst, int64(t.int()), 10)
	case treeBoolean:
		return strconv.AppendBool(dst, string(t.string()) == "1")
	case treeArray:
		dst = append(dst, '[')
		for n := t.int(); n > 0 && !t.bad; n-- {
			dst = append(t.value(dst, depth+1), ',')
		}
		return closed(dst, ']')
	case treeObject:
		dst = append(dst, '{')
		for n := t.int(); n > 0 && !t.bad; n-- {
			t.bad = t.bad || t.int() != treeMember
			dst = append(json.Quote(dst, t.string()), ':')
			dst = append(t.value(dst, depth+1), ',')
		}
		return closed(dst, '}')
	}
	t.bad = true
	return dst
}

// closed puts a bracket in the place of the last comma.
func closed(dst []byte, bracket byte) []byte {
	if dst[len(dst)-1] == ',' {
		dst = dst[:len(dst)-1]
	}
	return append(dst, bracket)
}

package codec

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// Module encoding versions of JSON documents.
const (
	jsonTree  = 0 // ReJSON 1: a tree of tagged nodes
	jsonOld   = 2 // RedisJSON 2 previews: text, then strings that we ignore
	jsonPlain = 3 // RedisJSON 2, Redis 8.0 to 8.6, Valkey: text; we write this for compatibility
	jsonCBOR  = 4 // Redis 8.8 and later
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

// JSONValue returns the keyspace value for a JSON document. text must be in the canonical form produced
// by json.Append.
func JSONValue(text []byte) keyspace.Value {
	d := json.New(text)
	if small := d.Text(); small != nil {
		return keyspace.Value{Kind: keyspace.JSON, Encoding: keyspace.Raw, Bytes: small}
	}
	return keyspace.Value{Kind: keyspace.JSON, Encoding: keyspace.Raw, Object: d}
}

// JSONText returns the JSON text of the parsed RDB value v.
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
	return nil, fmt.Errorf("a JSON document has unsupported encoding version %d", v.ModuleVersion)
}

// treeReader converts the jsonTree encoding to JSON text.
type treeReader struct{ partsReader }

// Node type tags of the jsonTree encoding.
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
	tag := t.int()
	if depth > json.DepthMax || t.bad {
		t.bad = true
		return dst
	}
	switch tag {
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
		return closeContainer(dst, ']')
	case treeObject:
		dst = append(dst, '{')
		for n := t.int(); n > 0 && !t.bad; n-- {
			t.bad = t.bad || t.int() != treeMember
			dst = append(json.Quote(dst, t.string()), ':')
			dst = append(t.value(dst, depth+1), ',')
		}
		return closeContainer(dst, '}')
	}
	t.bad = true
	return dst
}

// closeContainer drops a trailing comma and appends the closing bracket.
func closeContainer(dst []byte, bracket byte) []byte {
	if dst[len(dst)-1] == ',' {
		dst = dst[:len(dst)-1]
	}
	return append(dst, bracket)
}

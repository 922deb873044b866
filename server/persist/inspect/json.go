package inspect

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"math"
	"unicode/utf8"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// JSON writes keys as JSON Lines, one object per key.
type JSON struct{ enc *json.Encoder }

// NewJSON returns a JSON that writes to out.
func NewJSON(out io.Writer) *JSON {
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	return &JSON{enc}
}

// text is a byte string that marshals as a JSON string, or as {"base64": "…"} if it is not valid
// UTF-8.
type text []byte

// MarshalJSON implements json.Marshaler.
func (t text) MarshalJSON() ([]byte, error) {
	if utf8.Valid(t) {
		return json.Marshal(string(t))
	}
	return json.Marshal(map[string]string{"base64": base64.StdEncoding.EncodeToString(t)})
}

type jsonKey struct {
	DB       int    `json:"db"`
	Key      text   `json:"key"`
	Type     string `json:"type"`
	ExpireAt int64  `json:"expire_at_ms,omitempty"`
	Bytes    int64  `json:"bytes"`
	Value    any    `json:"value"`
}

// pair is a field or member with its value or score. Pairs are listed in an array rather than an
// object, because names may be binary.
type pair struct {
	Field  text  `json:"field,omitempty"`
	Member text  `json:"member,omitempty"`
	Value  text  `json:"value,omitempty"`
	Score  text  `json:"score,omitempty"`
	Expire int64 `json:"expire_at_ms,omitempty"`
}

// jsonItem is an element of an array.
type jsonItem struct {
	Index uint64 `json:"index"`
	Value text   `json:"value"`
}

type jsonEntry struct {
	ID     string `json:"id"`
	Fields []pair `json:"fields"`
}

// Add writes one key.
func (j *JSON) Add(k Key) error {
	out := jsonKey{DB: k.DB, Key: k.Key, Type: k.Value.TypeName(), ExpireAt: max(k.ExpireAt, 0), Bytes: k.Bytes}
	var err error
	if out.Value, err = jsonValue(&k.Value); err != nil {
		return err
	}
	return j.enc.Encode(out)
}

func jsonValue(v *rdb.Value) (any, error) {
	if v.Kind == rdb.KindStream {
		return jsonStream(v)
	}
	if v.Kind == rdb.KindJSON {
		text, err := codec.JSONText(v)
		return json.RawMessage(text), err
	}
	if v.Kind == rdb.KindArray {
		items := make([]jsonItem, len(v.Elements))
		for i, e := range v.Elements {
			items[i] = jsonItem{v.Indexes[i], e}
		}
		return items, nil
	}
	if v.Kind >= rdb.KindBloom {
		return jsonSketch(v)
	}
	elems := v.Words()
	switch v.Kind {
	case rdb.KindString:
		return text(elems[0]), nil
	case rdb.KindHash:
		pairs := make([]pair, 0, len(elems)/2)
		for i := 0; i+1 < len(elems); i += 2 {
			p := pair{Field: elems[i], Value: elems[i+1]}
			if v.Times != nil {
				p.Expire = max(v.Times[i/2], 0)
			}
			pairs = append(pairs, p)
		}
		return pairs, nil
	case rdb.KindZSet:
		pairs := make([]pair, 0, len(elems)/2)
		for i := 0; i+1 < len(elems); i += 2 {
			pairs = append(pairs, pair{Member: elems[i], Score: elems[i+1]})
		}
		return pairs, nil
	}
	list := make([]text, len(elems))
	for i, w := range elems {
		list[i] = w
	}
	return list, nil
}

func jsonStream(v *rdb.Value) (any, error) {
	value, err := codec.Read(v, &codec.Limits{})
	if err != nil {
		return nil, err
	}
	var p stream.Packer
	entries := []jsonEntry{}
	it := value.Object.(*stream.Stream).Range(&p, stream.ID{}, stream.ID{MS: math.MaxUint64, Seq: math.MaxUint64})
	for it.Next() {
		e := jsonEntry{ID: it.ID().String()}
		for range it.Pairs() {
			field, value := it.Pair()
			e.Fields = append(e.Fields, pair{Field: field.Bytes(nil), Value: value.Bytes(nil)})
		}
		entries = append(entries, e)
	}
	return entries, nil
}

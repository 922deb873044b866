package codec

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

func str(s string) rdb.ModulePart    { return rdb.ModulePart{Code: rdb.ModuleString, String: []byte(s)} }
func num(n uint64) rdb.ModulePart    { return rdb.ModulePart{Code: rdb.ModuleUint, Int: n} }
func float(f float64) rdb.ModulePart { return rdb.ModulePart{Code: rdb.ModuleDouble, Float: f} }

// Read decodes every JSON encoding version that Redis has used, and rejects corrupt input.
func TestJSONEncodingVersions(t *testing.T) {
	minus := rdb.ModulePart{Code: rdb.ModuleSigned, Int: ^uint64(6)}
	for _, c := range []struct {
		name    string
		version int
		parts   []rdb.ModulePart
		want    string // an error begins with "!"
	}{
		{"tree", 0, []rdb.ModulePart{num(0x20), num(2), num(0x80), str("a\"b"), num(0x40), num(3), num(1), num(8), minus,
			num(4), float(2), num(0x80), str("c"), num(0x10), str("1")}, `{"a\"b":[null,-7,2.0],"c":true}`},
		{"truncated tree", 0, []rdb.ModulePart{num(0x40), num(1 << 40), num(1)}, "!a JSON document is corrupt"},
		{"deep tree", 0, []rdb.ModulePart{num(0x40), num(1), num(0x40)}, "!a JSON document is corrupt"},
		{"preview", 2, []rdb.ModulePart{str(`[1, 2]`), num(1), str("x"), str("y")}, `[1,2]`},
		{"text", 3, []rdb.ModulePart{str(`{"a":1,"a":2}`)}, `{"a":2}`},
		{"bad text", 3, []rdb.ModulePart{str(`{"a"}`)}, "!a JSON document is corrupt: expected `:` at line 1 column 5"},
		{"nothing", 3, nil, "!a JSON document is corrupt"},
		{"CBOR", 4, []rdb.ModulePart{str("\xa3\x61a\x83\x01\x20\xf9\x3e\x00\x61b\xf6\x61c\xd8\x4e\x48\x01\x00\x00\x00\xff\xff\xff\xff")},
			`{"a":[1,-1,1.5],"b":null,"c":[1,-1]}`},
		{"short CBOR", 4, []rdb.ModulePart{str("\x9b\xff\xff\xff\xff\xff\xff\xff\xff")}, "!a JSON document is corrupt: invalid CBOR"},
		{"future version", 9, []rdb.ModulePart{str("x")}, "!a JSON document has unsupported encoding version 9"},
	} {
		v, err := Read(&rdb.Value{Kind: rdb.KindJSON, Type: rdb.TypeModule2, ModuleVersion: c.version, Parts: c.parts}, &Limits{})
		got := ""
		if err != nil {
			got = "!" + err.Error()
		} else {
			got = string(jsonText(v))
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// JSON payloads have the RedisJSON header, and small and large documents survive a round trip.
func TestJSONDump(t *testing.T) {
	for _, text := range []string{`1`, `"` + strings.Repeat("x", 100) + `"`, "[" + strings.Repeat(`{"a":[1,2,3]},`, 5000) + "0]"} {
		canonical, err := json.Append(nil, []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		var body strings.Builder
		w := rdb.NewWriter(&body, rdb.Options{Version: 10, NoChecksum: true})
		v := JSONValue(canonical)
		Write(w, v)
		w.Flush()
		if head := "\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05"; !strings.HasPrefix(body.String(), head) {
			t.Fatalf("unexpected payload header %x", body.String()[:12])
		}
		read, err := rdb.ParseDump(rdb.AppendDumpRaw(nil, Type(v, 10), []byte(body.String()), 10))
		if err != nil {
			t.Fatal(err)
		}
		again, err := Read(&read, &Limits{})
		if err != nil || string(jsonText(again)) != text {
			t.Errorf("%.30s became %.30s, %v", text, jsonText(again), err)
		}
	}
}

func FuzzCBOR(f *testing.F) {
	f.Add([]byte("\xa1\x61a\x83\x01\x20\xf9\x3e\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		text, err := json.FromCBOR(data)
		if err != nil {
			return
		}
		if again, err := json.Append(nil, text); err != nil || string(again) != string(text) {
			t.Fatalf("%x: %s, %v", data, text, err)
		}
	})
}

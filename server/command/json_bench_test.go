package command

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// sampleJSONDocument returns a typical application document of about 1 KB.
func sampleJSONDocument() string {
	var b strings.Builder
	b.WriteString(`{"id":"0190c3f2-5a61-7bd4-9a0e-1f2d3c4b5a69","name":"Ada Lovelace","email":"ada@example.org","active":true,"age":36,"score":98.25,"address":{"street":"12 St James's Square","city":"London","zip":"SW1Y 4JH"},"orders":[`)
	for i := range 8 {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, `{"sku":"A-%04d","title":"Punched cards, box %d","price":%d.5,"n":%d}`, i, i, 10+i, i)
	}
	b.WriteString(`],"tags":["math","engine","notes"],"updated":1766541600}`)
	return b.String()
}

// BenchmarkJSON runs commands on a document of 1 KB without a socket.
func BenchmarkJSON(b *testing.B) {
	doc := sampleJSONDocument()
	b.Logf("%d bytes", len(doc))
	for _, line := range []string{"JSON.GET d", "JSON.GET d $.address.city", "JSON.GET d .updated", "JSON.SET d $.age 37",
		"JSON.SET d $.updated 1766541601", "JSON.NUMINCRBY d $.score 1", "JSON.SET d $ " + strings.ReplaceAll(doc, " ", "_"), "GET s",
		"BF.EXISTS b x", "GET x"} {
		b.Run(line[:min(len(line), 32)], func(b *testing.B) {
			w := newCommandHarness(b)
			w.do([]byte("JSON.SET"), []byte("d"), []byte("$"), []byte(doc))
			w.do([]byte("SET"), []byte("s"), []byte(doc))
			w.do([]byte("SET"), []byte("x"), []byte("0123456789"))
			w.do([]byte("BF.RESERVE"), []byte("b"), []byte("0.01"), []byte("1000000"))
			w.do([]byte("BF.ADD"), []byte("b"), []byte("x"))
			var args [][]byte
			for word := range strings.FieldsSeq(line) {
				args = append(args, []byte(word))
			}
			b.ReportAllocs()
			for b.Loop() {
				if reply := w.do(args...); reply[0] == '-' {
					b.Fatal(reply)
				}
			}
		})
	}
}

// BenchmarkSeries measures TS.ADD without networking, with increasing and with duplicate timestamps.
func BenchmarkSeries(b *testing.B) {
	for name, every := range map[string]int64{"TS.ADD": 1, "TS.ADD, 8 per timestamp": 8, "SET": 1} {
		b.Run(name, func(b *testing.B) {
			w := newCommandHarness(b)
			line := "TS.ADD s * 21.5 ON_DUPLICATE LAST"
			if name == "SET" {
				line = "SET s xxxxxxxxxx"
			}
			args := bytes.Fields([]byte(line))
			b.ReportAllocs()
			for i := int64(0); b.Loop(); i++ {
				w.ctx.Now = 1e12 + i/every
				if reply := w.do(args...); reply[0] == '-' {
					b.Fatal(reply)
				}
			}
		})
	}
}

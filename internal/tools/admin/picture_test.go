package admin

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Sentinels that watch nothing name no others for a master. Their cluster does.
func TestSentinelsOfNoSet(t *testing.T) {
	list := func(words ...string) (v resp.Value) {
		for _, w := range words {
			v.Array = append(v.Array, resp.Value{Str: []byte(w)})
		}
		return v
	}
	members := resp.Value{Array: []resp.Value{list("id", "a", "addr", "10.0.0.1:26379"), list("id", "b", "addr", "10.0.0.2:26379")}}
	asked := &account{addr: "127.0.0.1:26379", id: "a", raft: resp.Value{Array: []resp.Value{{Str: []byte("members")}, members}}}
	if got := (*Deployment)(nil).strangers(t.Context(), []*account{asked}); !slices.Equal(got, []string{"10.0.0.2:26379"}) {
		t.Errorf("%q", got)
	}
}

// A picture that was saved as JSON reads back as it was.
func TestPictureAsJSON(t *testing.T) {
	p := &Picture{At: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), Health: Down,
		Masters:   []Master{{Name: "m", Node: Node{Addr: "10.0.0.1:6379", DownFor: Span(1500 * time.Millisecond)}}},
		Sentinels: []Sentinel{{Addr: "10.0.0.1:26379", Masters: map[string]Sight{"m": {Addr: "10.0.0.1:6379"}}}},
		Warnings:  []Warning{{Kind: "master-down", Health: Down, Master: "m", Text: "The master does not run.", Advice: "Start it."}}}
	text, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	var back Picture
	if err := json.Unmarshal(text, &back); err != nil || !reflect.DeepEqual(&back, p) {
		t.Errorf("%v\n got %+v\nwant %+v", err, back, *p)
	}
}

// Names that others chose neither steer a terminal nor end a quoted word.
func TestTextOfOthers(t *testing.T) {
	for text, want := range map[string]string{
		"cache":          "cache",
		"größe":          "größe",
		"a\x1b[2Jb":      `a\x1b[2Jb`,
		"a\u202eb":       `a\u202eb`,
		"line\nnext\xff": `line\x0anext\ufffd`,
	} {
		if got := Printable(text); got != want {
			t.Errorf("Printable(%q) = %q, want %q", text, got, want)
		}
	}
	for name, want := range map[string]string{"my-master": "my-master", "-x": "'-x'", "a b": "'a b'", "it's": `'it'\''s'`, "": "''"} {
		if got := ShellWord(name); got != want {
			t.Errorf("ShellWord(%q) = %s, want %s", name, got, want)
		}
	}
}

package loader

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// recorder is a Player that records its calls.
type recorder struct {
	space *keyspace.Space
	calls []string
}

func (r *recorder) Libraries([][]byte) error { r.calls = append(r.calls, "libraries"); return nil }
func (r *recorder) Indexes([][]byte)         {}
func (r *recorder) Select(int)               { r.calls = append(r.calls, "select") }
func (r *recorder) Selected() *keyspace.DB   { return r.space.DB(0) }
func (r *recorder) Spared(commands, _ int)   { r.calls = append(r.calls, "spared") }
func (r *recorder) Run(args [][]byte) error {
	r.calls = append(r.calls, string(args[len(args)-1]))
	if string(args[0]) == "NONE" {
		return UnknownCommand(args[0])
	}
	return nil
}

// Commands from several files are replayed in order, however short the time slices are. An incomplete
// transaction at the end of the last file is dropped.
func TestReplayMultiPartAOF(t *testing.T) {
	const all = "libraries select 1 2 select 3"
	command := func(args ...string) string { return string(resp.AppendCommandString(nil, args...)) }
	first := command("SET", "a", "1") + command("SET", "b", "2")
	half := command("SET", "c", "3") + command("MULTI") + command("SET", "d", "4") + "*3\r\n$3"
	for _, tt := range []struct {
		name, second string
		truncated    bool
		want, err    string
	}{
		{"whole", command("SET", "c", "3"), false, all, ""},
		{"truncated", half, true, all, ""},
		{"truncated without aof-load-truncated", half, false, all, "Unexpected end of file"},
		{"unknown", command("NONE", "x"), true, "libraries select 1 2 select x", "Unknown command 'NONE' reading the append only file second"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			from := Source{Path: dir}
			for i, text := range []string{first, tt.second} {
				p := Part{Disk: aof.Disk{}, Name: []string{"first", "second"}[i], Last: i == 1}
				p.Path = filepath.Join(dir, p.Name)
				if err := os.WriteFile(p.Path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				from.AppendOnly = append(from.AppendOnly, p)
			}
			space := keyspace.New(keyspace.Options{Databases: 1})
			player := &recorder{space: space}
			l := New(from, Settings{Truncated: tt.truncated}, space, player, func() {})
			go l.Decode(t.Context())
			var err error
			for err == nil {
				err = l.Wait(time.Minute, func() bool { return false })
				if err == nil {
					err = l.Step(func() bool { return false })
				}
			}
			whole := errors.Is(err, io.EOF)
			if whole != (tt.err == "") || !whole && !strings.Contains(err.Error(), tt.err) {
				t.Errorf("the load ended with %v", err)
			}
			if got := strings.Join(slices.Compact(player.calls), " "); !strings.HasPrefix(got, tt.want) {
				t.Errorf("%s, want %s", got, tt.want)
			}
			if out, _ := l.End(err); (out.Cut != nil) != (tt.second == half && tt.truncated) {
				t.Errorf("truncated at %v", out.Cut)
			}
		})
	}
}

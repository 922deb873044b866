package server

import (
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// The check renames commands in a table without handlers, which must have the names of the real one.
func TestCheckStartKnowsTheImplementedCommands(t *testing.T) {
	cfg, err := LoadConfig("", nil)
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Virtual: true})
	if err != nil {
		t.Fatal(err)
	}
	scratch := frontend.RoleServer.ScratchRenamer()
	for _, d := range frontend.RoleServer.Docs() {
		for range 2 { // only an unimplemented command can be removed twice
			if got, want := scratch(d.Name, ""), s.table.Rename(d.Name, ""); (got == nil) != (want == nil) {
				t.Errorf("%s: got %v, want %v", d.Name, got, want)
			}
		}
	}
}

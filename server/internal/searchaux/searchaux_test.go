package searchaux

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
)

// partsOf maps each byte to a module value: a letter to a string, "." to a double, and anything else to
// an integer.
func partsOf(b []byte) (parts []rdb.ModulePart) {
	for _, c := range b {
		p := rdb.ModulePart{Code: rdb.ModuleUint, Int: uint64(c)}
		switch {
		case c == 'H':
			p = rdb.ModulePart{Code: rdb.ModuleString, String: []byte("HASH\x00")}
		case c >= 'a' && c <= 'z':
			p = rdb.ModulePart{Code: rdb.ModuleString, String: []byte{c, 0}}
		case c == '.':
			p = rdb.ModulePart{Code: rdb.ModuleDouble, Float: 1}
		}
		parts = append(parts, p)
	}
	return parts
}

// Arbitrary input yields only well-formed commands, and index data is never dropped silently.
func FuzzConvert(f *testing.F) {
	const valid = "\x01i\x53\x01f\x00\x01\x00\x00\x00.H\x01p\x00\x00\x00\x00.\x00\x00\x00\x01a"
	if commands, dropped := Convert(&rdb.ModuleAux{Name: "ft_index0", Version: 24, Parts: partsOf([]byte(valid))}); len(commands) != 2 || dropped != nil {
		f.Fatalf("%q, dropped %q", commands, dropped)
	}
	f.Add([]byte(valid))
	f.Add([]byte("\x01d\x02a.b."))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, name := range []string{"ft_index0", "scdtype00"} {
			a := &rdb.ModuleAux{Name: name, Version: 24, Parts: partsOf(b)}
			commands, dropped := Convert(a)
			if name == "ft_index0" && !a.Empty() && len(commands)+len(dropped) == 0 {
				t.Fatal("nothing is converted or reported")
			}
			limits := resp.DefaultLimits()
			for _, c := range commands {
				if args, n, err := new(resp.Parser).Next(c, &limits); err != nil || n != len(c) || len(args) < 3 {
					t.Fatalf("%q: %v", c, err)
				}
			}
		}
	})
}

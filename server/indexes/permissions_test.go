package indexes_test

import (
	"slices"
	"strings"
	"testing"
)

// A user without permission for the keys of an index gets NOPERM from every command that names it.
func TestEveryCommandChecksIndexACL(t *testing.T) {
	n := start(t)
	n.run(fixture...)
	n.run("ACL SETUSER u on nopass +@all ~a:*", "AUTH u x")
	for _, example := range examples {
		args := split(t, example)
		if !slices.Contains(args, "i") && !slices.Contains(args, "alias") && !slices.Contains(args, "TEMPORARY") {
			continue
		}
		if got := n.do(example); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("%s: %s", example, got)
		}
	}
}

func TestIndirectAccess(t *testing.T) {
	n := start(t)
	n.run(fixture...)
	n.run("FT.CREATE own PREFIX 1 a: SCHEMA t TEXT", "FT.CREATE short PREFIX 1 r: TEMPORARY 1000 SCHEMA t TEXT")
	reply := n.do("FT.AGGREGATE alias * LOAD * WITHCURSOR COUNT 1")
	id := strings.Trim(reply[strings.LastIndex(reply, " "):], " ]")
	n.run("FT.ALIASUPDATE alias own", "FT.ALIASADD second i", "ACL SETUSER u on nopass +@all ~a:* %R~r:*", "AUTH u x")
	for _, test := range [][2]string{
		{"FT.CREATE tmp TEMPORARY 1 SCHEMA t TEXT", "-NOPERM"},
		{"FT._CREATEIFNX tmp PREFIX 2 a: r: TEMPORARY 1 SCHEMA t TEXT", "-NOPERM"},
		{"FT.ALTER short SCHEMA ADD n NUMERIC", "-NOPERM"},
		{"FT.CREATE second PREFIX 1 a: SCHEMA t TEXT", "-NOPERM"},
		{"FT.CREATE tmp PREFIX 1 a: TEMPORARY 1 SCHEMA t TEXT", "OK"},
		{"FT.CURSOR READ own " + id, "-Cursor not found"},
		{"FT.CURSOR DEL own " + id, "-Cursor does not exist"},
		{"FT.CURSOR READ alias " + id, "-NOPERM"},
		{"AUTH default x", "OK"},
		{"FT.CURSOR READ alias " + id, "[[1 "},
	} {
		if got := n.do(test[0]); !strings.HasPrefix(got, test[1]) {
			t.Errorf("%s: %s, want %s", test[0], got, test[1])
		}
	}
}

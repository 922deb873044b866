package audit

import (
	"errors"
	"testing"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// A line that the program refuses comes with the line to write.
func TestRemedies(t *testing.T) {
	for _, tt := range []struct{ line, says, want string }{
		{"replicaof 10.0.0.1:6379", "wrong number of arguments", "replicaof 10.0.0.1 6379"},
		{"maxmemory=4gb", "Bad directive or wrong number of arguments", "A space, not =, between the name and the value: maxmemory 4gb"},
		{"appendonly true", "argument must be 'yes' or 'no'", "appendonly yes, or appendonly no"},
		{"sentinel monitor m 10.0.0.1 6379 0", "Quorum must be 1 or greater.", "sentinel monitor m 10.0.0.1 6379 2"},
		{"nonsense", "?", "Correct the line. docs/protocol.md has the directives."},
	} {
		if got := remedyFor(&conf.Error{Text: tt.line, Err: errors.New(tt.says)}); got != tt.want {
			t.Errorf("%s: %q", tt.line, got)
		}
	}
}

// One wrong line is one finding: what names its master, or misses what it says, follows from it.
func TestOneWrongLineIsOneFinding(t *testing.T) {
	ds := parsed(t, "sentinel.conf", "sentinel monitor m 10.0.0.1 6379 0\nsentinel down-after-milliseconds m 5000\n")
	_, refused := Sift(ds, func(ds []conf.Directive) error {
		says := map[string]string{"sentinel monitor": "Quorum must be 1 or greater.", "sentinel down-after-milliseconds": "No such master with specified name: m"}
		if len(ds) == 0 {
			return nil
		}
		return &conf.Error{Pos: ds[0].Pos, Text: ds[0].Text, Err: errors.New(says[Subject(ds[0].Text)])}
	})
	if len(refused) != 1 {
		t.Errorf("%+v", refused)
	}
	unclosed := Finding{File: "redis.conf", Line: 3, Directive: "requirepass", Grade: Fault}
	if all := Settle([]Finding{unclosed}, exposed(file(parsed(t, "redis.conf", "port 6379\n")))); len(all) != 1 {
		t.Errorf("%+v", all)
	}
}

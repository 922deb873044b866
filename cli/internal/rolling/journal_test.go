package rolling

import (
	"errors"
	"testing"
	"time"
)

func TestJournal(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	j, _ := openJournal(dir, []string{"a", "b"}, "all", now)
	j.RunIDs = map[string]string{"p": "1"}
	if err := j.save(); err != nil {
		t.Fatal(err)
	}
	if _, err := openJournal(dir, []string{"b", "a"}, "all", now); !errors.Is(err, errLocked) {
		t.Errorf("a concurrent run: %v", err)
	}
	j.close()
	for _, tt := range []struct {
		sentinel, selection string
		after               time.Duration
		resumes             bool
	}{{"b", "all", time.Hour, true}, {"c", "all", 0, false}, {"b", "some", 0, false}, {"b", "all", journalLifetime, false}} {
		j, err := openJournal(dir, []string{"a", tt.sentinel}, tt.selection, now.Add(tt.after))
		j.close()
		if err != nil || (j.RunIDs != nil) != tt.resumes {
			t.Errorf("%+v: %v, %v", tt, j.RunIDs, err)
		}
	}
}

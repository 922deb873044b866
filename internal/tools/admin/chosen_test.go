package admin

import "testing"

// A name is that of one master, or of a cluster if none has it.
func TestChosenMasters(t *testing.T) {
	for name, want := range map[string]string{"": "a a/b a/c ab", "a": "a", "ab": "ab", "a/b": "a/b", "x": "", "x/y": ""} {
		masters := []fields{{"name": "a"}, {"name": "a/b"}, {"name": "a/c"}, {"name": "ab"}}
		if got := namesOf((&Access{Master: name}).chosen(masters)); got != want {
			t.Errorf("%q chooses %q, want %q", name, got, want)
		}
	}
	shards := []fields{{"name": "c/1"}, {"name": "c/2"}, {"name": "cd"}}
	if got := namesOf((&Access{Master: "c"}).chosen(shards)); got != "c/1 c/2" {
		t.Errorf("a cluster chooses %q", got)
	}
}

func namesOf(masters []fields) (names string) {
	for i, f := range masters {
		if i > 0 {
			names += " "
		}
		names += f["name"]
	}
	return names
}

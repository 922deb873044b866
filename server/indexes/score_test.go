package indexes_test

import (
	"strings"
	"testing"
)

func TestScoreFieldOverridesDefaultScore(t *testing.T) {
	n := start(t)
	n.do("FT.CREATE ix SCORE 0.5 SCORE_FIELD rank SCHEMA body TEXT")
	for _, tt := range []struct{ fields, want string }{{"", "0.5"}, {"rank 1", "1"}, {"rank 0.25", "0.25"}, {"rank 0.5", "0.5"}} {
		n.do("HSET doc body word " + tt.fields)
		got := n.do("FT.SEARCH ix word SCORER DOCSCORE WITHSCORES NOCONTENT")
		if !strings.Contains(got, `"doc" "`+tt.want+`"`) {
			t.Errorf("fields %q: got %s, want score %s", tt.fields, got, tt.want)
		}
	}
}

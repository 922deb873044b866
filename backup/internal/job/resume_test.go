package job

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/lineage"
)

func TestResumeFrom(t *testing.T) {
	id := func(n int) string { return fmt.Sprintf("%040x", n) }
	a := lineage.Root(id(1))
	upTo := func(c lineage.Chain, offset int64) lineage.Dataset { return lineage.Dataset{Chain: c, Offset: offset} }
	recorded := []tip{{upTo(a, 100), 0}}
	withGap := []tip{{upTo(a, 400), 300}, recorded[0]}
	for name, c := range map[string]struct {
		tips           []tip
		master         lineage.Dataset
		oldest, offset int64
		gap            string
	}{
		"first start":          {nil, upTo(a, 500), 0, 500, "started"},
		"reconnection":         {recorded, upTo(a, 500), 100, 100, ""},
		"backlog too small":    {recorded, upTo(a, 500), 101, 500, "repl-backlog-size"},
		"failover, behind":     {recorded, upTo(a.Fork(id(2), 120), 500), 0, 100, ""},
		"failover, ahead":      {recorded, upTo(a.Fork(id(2), 80), 500), 0, 80, ""},
		"unrelated master":     {recorded, upTo(lineage.Root(id(2)), 500), 0, 500, "a restart"},
		"backlog lost":         {recorded, upTo(a, 150), 150, 150, "restarted"},
		"fork in a gap":        {withGap, upTo(a.Fork(id(2), 290), 500), 200, 500, "backlog"},
		"fork before a gap":    {withGap, upTo(a.Fork(id(2), 80), 500), 0, 80, ""},
		"fork after a gap":     {withGap, upTo(a.Fork(id(2), 300), 500), 0, 300, ""},
		"after a stale master": {append([]tip{{upTo(a.Fork(id(2), 50), 60), 50}}, recorded...), upTo(a.Fork(id(3), 100), 500), 90, 100, ""},
	} {
		got := resumeFrom(c.tips, offer{c.master, c.oldest, 300, false})
		if got.offset != c.offset || !strings.Contains(got.gap, c.gap) || (got.gap == "") != (c.gap == "") || got.chain.ID() != c.master.Chain.ID() {
			t.Errorf("%s: %+v, want offset %d and gap %q", name, got, c.offset, c.gap)
		}
		if got.gap != "" && len(got.chain) > 1 {
			t.Errorf("%s: a new start claims ancestors: %v", name, got.chain)
		}
	}
}

package proxy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/resp"
)

func TestMarkerModeFailsSafe(t *testing.T) {
	const on, off = "no-loss-members a,b,c no-loss-reads local", "name m"
	const restarted, behind = "catching-up yes no-loss-state starting", "catching-up yes"
	disabled, undecided := markerRoute{known: true}, markerRoute{undecided: true}
	enabled := markerRoute{known: true, on: true, members: []string{"a", "b", "c"}}
	for _, tt := range []struct {
		name         string
		before, want markerRoute
		reports      []string // of three sentinels
	}{
		{"one sentinel enables it", markerRoute{}, enabled, []string{off, off, on}},
		{"also one without a quorum", markerRoute{}, enabled, []string{off, on + " no-quorum yes"}},
		{"no sentinel responds", enabled, enabled, nil},
		{"a minority cannot end it", enabled, enabled, []string{off}},
		{"a majority ends it", enabled, disabled, []string{off, off}},
		{"and overrules a stale sentinel", enabled, disabled, []string{off, off, on + " no-quorum yes"}},
		{"restarted sentinels do not end it", enabled, enabled, []string{restarted, behind, behind}},
		{"a new proxy waits for them", markerRoute{}, undecided, []string{restarted, off + " no-quorum yes"}},
		{"also if they fail again", undecided, undecided, nil},
		{"but not if one has caught up", undecided, disabled, []string{restarted, off}},
		{"nor if it has known the mode", disabled, disabled, []string{restarted}},
		{"nor without no-loss in their files", markerRoute{}, markerRoute{}, []string{behind}},
		{"disagreement", enabled, markerRoute{known: true, on: true, reads: true, members: []string{"a", "b"}}, []string{on, "no-loss-members d,b,a"}},
	} {
		var reports []report
		for _, fields := range tt.reports {
			v := resp.Value{Kind: resp.KindArray}
			for word := range strings.FieldsSeq(fields) {
				v.Array = append(v.Array, resp.Value{Kind: resp.KindBulk, Str: []byte(word)})
			}
			reports = append(reports, report{Report: discovery.Report{Fields: v}})
		}
		if got := tt.before.next(reports, 3); fmt.Sprint(got) != fmt.Sprint(tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

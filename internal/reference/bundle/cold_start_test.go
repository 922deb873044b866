package bundle

import (
	"slices"
	"testing"
)

func TestNewStandbyConfirmsColdStarts(t *testing.T) {
	const distant, yes, no = "sentinel distant-zones m west", "sentinel confirm-cold-start m yes", "sentinel confirm-cold-start m no"
	for _, tt := range []struct{ given, want []string }{
		{nil, nil},
		{[]string{distant}, []string{distant, yes}},
		{[]string{distant, no}, []string{distant, no}},
	} {
		spec := Spec{Master: "m", SentinelSettings: tt.given}
		if got := spec.WithLayoutDefaults(); !slices.Equal(got, tt.want) {
			t.Errorf("%q: got %q, want %q", tt.given, got, tt.want)
		}
	}
}

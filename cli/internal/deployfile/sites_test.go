package deployfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestSites(t *testing.T) {
	const file = "hosts: [a@e, b@e, c@w, d@w]\nwitnesses: [x]\nsets: {m: {settings: {distant-zones: w}}}"
	for _, c := range [][3]string{
		{"", "", "<nil>"},
		{"d@w", "d@e", "requires 2 hosts in each site"},
		{"w}", "w, min-ack-replicas: 2}", "requires 3 hosts"},
		{"b@e", "b", "write b@ZONE"},
		{"witnesses: [x]", "", "add a witness"},
		{"{settings", "{shards: 2, settings", "does not support shards"},
		{"{settings", "{kind: cache, settings", "requires no-loss mode"},
		{"w}", "w, no-loss-other-zone: yes}", "cannot be combined"},
	} {
		if _, err := Parse([]byte(strings.Replace(file, c[0], c[1], 1)), Checks{}); !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%s: %v, want %s", c[1], err, c[2])
		}
	}
}

package importer

import (
	"fmt"
	"testing"
)

func TestCheckDatabases(t *testing.T) {
	for _, c := range []struct {
		used       string
		configured int64
		want       []string
	}{{"db15", 16, nil}, {"db15", 32, []string{"warning"}}, {"db16", 32, []string{"blocker"}}, {"db20", 0, []string{"databases: 21 in vedette.yaml"}}} {
		var v Survey
		v.checkDatabases(shards{{fields: fields{"db0": "keys=1", c.used: "keys=1"}}}, c.configured, 16)
		var got []string
		for _, f := range v.Findings {
			got = append(got, fmt.Sprint(f))
		}
		wantLines(t, got, c.want...)
	}
}

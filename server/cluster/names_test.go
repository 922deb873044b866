package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// What people call a node is known to all who understand it. Redis 7.0 does not, and would complain of
// each packet.
func TestNameForPeople(t *testing.T) {
	w := newWorld(t, 1, 3)
	w.form(3)
	named := w.machines[1]
	conf := named.conf
	conf.HumanName = "berlin-2"
	named.Configure(conf)
	w.run(2 * time.Second)
	for _, m := range w.machines {
		if got := m.Node(named.id).String(); got != named.id+" (berlin-2)" {
			t.Errorf("m%d calls it %s", m.n, got)
		}
	}
	named.self.Hostname = "two.example"
	for extends, want := range map[bool][]wire.ExtensionType{true: {wire.Hostname, wire.ShardID, wire.HumanName}, false: {wire.Hostname}} {
		var sent []wire.ExtensionType
		for _, e := range named.greeting(wire.Ping, extends).Extensions {
			sent = append(sent, e.Type)
		}
		if !slices.Equal(sent, want) {
			t.Errorf("understands extensions %v: gets %v, want %v", extends, sent, want)
		}
	}
	conf.HumanName = ""
	named.Configure(conf)
	w.run(2 * time.Second)
	for _, m := range w.machines {
		if got := m.Node(named.id).String(); strings.Contains(got, "(") {
			t.Errorf("m%d still calls it %s", m.n, got)
		}
	}
}

package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// The human-readable node name is sent only to nodes that support the extension. Redis 7.0 does not,
// and would log a warning for every packet.
func TestHumanNodename(t *testing.T) {
	w := newSimulation(t, 1, 3)
	w.bootstrap(3)
	named := w.nodes[1]
	conf := named.conf
	conf.HumanName = "berlin-2"
	named.Configure(conf)
	w.run(2 * time.Second)
	for _, m := range w.nodes {
		if got := m.Node(named.id).String(); got != named.id+" (berlin-2)" {
			t.Errorf("m%d shows the node as %s", m.n, got)
		}
	}
	named.self.Hostname = "two.example"
	for extends, want := range map[bool][]wire.ExtensionType{true: {wire.Hostname, wire.ShardID, wire.HumanName}, false: {wire.Hostname}} {
		var sent []wire.ExtensionType
		for _, e := range named.heartbeat(wire.Ping, extends).Extensions {
			sent = append(sent, e.Type)
		}
		if !slices.Equal(sent, want) {
			t.Errorf("extensions supported: %v; sent %v, want %v", extends, sent, want)
		}
	}
	conf.HumanName = ""
	named.Configure(conf)
	w.run(2 * time.Second)
	for _, m := range w.nodes {
		if got := m.Node(named.id).String(); strings.Contains(got, "(") {
			t.Errorf("m%d still shows the node as %s", m.n, got)
		}
	}
}

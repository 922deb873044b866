package membership

import (
	"strings"
	"testing"
	"time"
)

func TestBootstrap(t *testing.T) {
	id := func(n string) string { return n + strings.Repeat("a", 39) }
	server := func(n string) string { return id(n) + "-x" }
	mutual := func(n string, p Promise) BootstrapPeer {
		return BootstrapPeer{ID: id(n), Server: server(n), Fresh: true, Mutual: true, Promise: p}
	}
	toTwo := Promise{server("2"), 4}
	base := BootstrapView{Self: id("2"), Server: server("2"), Round: 3, Quorum: 2, Period: 2 * time.Second}
	for _, c := range []struct {
		name string
		edit func(v *BootstrapView)
		want BootstrapStep
	}{
		{"no peer: becomes its own candidate", func(v *BootstrapView) {},
			BootstrapStep{Promise: toTwo, Round: 4, Need: 2, Held: 1}},
		{"no master", func(v *BootstrapView) { v.Quorum = 0 },
			BootstrapStep{Promise: toTwo, Round: 4, Need: 1, Held: 1}},
		{"enough promises", func(v *BootstrapView) {
			v.Promise, v.Round = toTwo, 4
			v.Peers = []BootstrapPeer{mutual("3", toTwo)}
		}, BootstrapStep{Promise: toTwo, Round: 4, Need: 2, Held: 2, Bootstrap: true}},
		{"a promise of an earlier round does not count", func(v *BootstrapView) {
			v.Promise, v.Round = toTwo, 4
			v.Peers = []BootstrapPeer{mutual("3", Promise{server("2"), 3})}
		}, BootstrapStep{Promise: toTwo, Round: 4, Need: 2, Held: 1}},
		{"a promise of a peer we cannot reach does not count", func(v *BootstrapView) {
			v.Promise, v.Round = toTwo, 4
			v.Peers = []BootstrapPeer{{ID: id("3"), Server: server("3"), Promise: toTwo}}
		}, BootstrapStep{Promise: toTwo, Round: 4, Need: 2, Held: 1}},
		{"dead peers raise the required majority", func(v *BootstrapView) {
			v.Promise, v.Round = toTwo, 4
			v.Peers = []BootstrapPeer{mutual("3", toTwo), {ID: id("4")}, {ID: id("5")}}
		}, BootstrapStep{Promise: toTwo, Round: 4, Need: 3, Held: 2}},
		{"withdraws for a lower ID", func(v *BootstrapView) {
			v.Promise, v.Round = toTwo, 4
			v.Peers = []BootstrapPeer{mutual("1", Promise{server("1"), 9}), mutual("3", toTwo)}
		}, BootstrapStep{Promise: Promise{server("1"), 9}, Round: 4, Need: 2}},
		{"does not withdraw for a peer with one-way connectivity", func(v *BootstrapView) {
			v.Promise, v.Round = toTwo, 4
			v.Peers = []BootstrapPeer{{ID: id("1"), Server: server("1"), Fresh: true, Promise: Promise{server("1"), 9}}, mutual("3", toTwo)}
		}, BootstrapStep{Promise: toTwo, Round: 4, Need: 2, Held: 2, Bootstrap: true}},
		{"keeps an existing promise", func(v *BootstrapView) {
			v.Promise = Promise{server("3"), 1}
			v.Peers = []BootstrapPeer{mutual("1", Promise{server("1"), 9}), mutual("3", Promise{server("3"), 1})}
		}, BootstrapStep{Promise: Promise{server("3"), 1}, Round: 3, Need: 2}},
		{"promise expires when the candidate withdraws", func(v *BootstrapView) {
			v.Promise = Promise{server("3"), 1}
			v.Peers = []BootstrapPeer{mutual("1", Promise{server("1"), 9}), mutual("3", Promise{server("1"), 9})}
		}, BootstrapStep{Promise: Promise{server("1"), 9}, Round: 3, Need: 2}},
		{"promise expires when the candidate is unresponsive", func(v *BootstrapView) {
			v.Promise = Promise{server("3"), 1}
			v.Peers = []BootstrapPeer{{ID: id("3"), Server: server("3"), UnresponsiveFor: 20 * time.Second}}
		}, BootstrapStep{Promise: toTwo, Round: 4, Need: 2, Held: 1}},
		{"promise expires when the candidate has a new server ID", func(v *BootstrapView) {
			v.Promise = Promise{id("3") + "-old", 1}
			v.Peers = []BootstrapPeer{mutual("3", Promise{})}
		}, BootstrapStep{Promise: toTwo, Round: 4, Need: 2, Held: 1}},
		{"waits to join a peer's existing cluster", func(v *BootstrapView) {
			v.Promise, v.Round = toTwo, 4
			p := mutual("1", Promise{})
			p.Cluster = "c"
			v.Peers = []BootstrapPeer{p, mutual("3", toTwo)}
		}, BootstrapStep{Promise: toTwo, Round: 4, Need: 2}},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := base
			c.edit(&v)
			got := Bootstrap(v)
			got.Wait = ""
			if got != c.want {
				t.Errorf("got  %+v\nwant %+v", got, c.want)
			}
		})
	}
}

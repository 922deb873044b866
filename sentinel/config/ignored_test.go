package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// unconditionalDirectives lists the "sentinel" directives that always have an effect. Add a new
// directive either here or to ignoreConditions.
const unconditionalDirectives = `myid current-epoch announce-ip announce-port sentinel-pass sentinel-pass-file sentinel-pass-env
	deny-scripts-reconfig resolve-hostnames bootstrap-expect peer-cleanup-after raft-election-timeout cluster-secret cluster-secret-file
	cluster-secret-env strict-discovery witness http-port rewrite-config monitor config-epoch leader-epoch known-replica known-slave
	known-sentinel auth-pass auth-pass-file auth-pass-env down-after-milliseconds failover-timeout parallel-syncs
	notification-script client-reconfig-script pre-failover-script master-reboot-down-after-period
	primary-reboot-down-after-period failover-min-interval empty-master-guard no-loss prefer-zones exclude-zones only-zones distant-zones`

func TestEveryDirectiveIsClassified(t *testing.T) {
	unconditional, conditional := strings.Fields(unconditionalDirectives), ignoreConditions()
	for _, name := range DirectiveNames() {
		if slices.Contains(unconditional, name) == (conditional[name] != nil) {
			t.Errorf("sentinel %s must be in exactly one of unconditionalDirectives and ignoreConditions", name)
		}
	}
	for _, name := range append(unconditional, slices.Collect(func(yield func(string) bool) {
		for name := range conditional {
			if !yield(name) {
				return
			}
		}
	})...) {
		if !slices.Contains(DirectiveNames(), name) {
			t.Errorf("unknown directive: sentinel %s", name)
		}
	}
}

func TestIgnoredDirectives(t *testing.T) {
	const monitor = "sentinel monitor m 127.0.0.1 6379 2\n"
	for _, c := range []struct{ lines, want string }{
		{"port 26379\ndaemonize no\n" + monitor, ""},
		{"appendonly yes\nmaxmemory 1gb\n", "appendonly, maxmemory"},
		{"tls-cluster yes\n", "tls-cluster"},
		{"tls-cluster yes\ntls-replication yes\n", ""},
		{"sentinel min-ack-replicas m 2\n" + monitor, "sentinel min-ack-replicas m"},
		{"sentinel min-ack-replicas m 2\nsentinel no-loss m yes\n" + monitor, ""},
		{"sentinel sentinel-user bob\n", "sentinel sentinel-user"},
		{"sentinel sentinel-user bob\nsentinel sentinel-pass x\n", ""},
		{monitor + "sentinel auth-user m bob\n", "sentinel auth-user m"},
		{monitor + "sentinel auth-user m bob\nsentinel auth-pass m x\n", ""},
		{"sentinel http-user bob\n", "sentinel http-user"},
		{"sentinel announce-hostnames yes\n", "sentinel announce-hostnames"},
		{monitor + "sentinel fast-detection m auto\n", "sentinel fast-detection m"},
		{monitor + "sentinel silent-down-after-milliseconds m 400\n", "sentinel silent-down-after-milliseconds m"},
		{monitor + "sentinel fast-detection m yes\nsentinel disk-down-after-milliseconds m 60000\n", "sentinel disk-down-after-milliseconds m"},
		{monitor + "sentinel crash-down-after-milliseconds m 60000\n", "sentinel crash-down-after-milliseconds m"},
		{monitor + "sentinel rename-command m flushall x\nsentinel rename-command m config y\n", "sentinel rename-command m"},
	} {
		ds, err := conf.Parse("sentinel.conf", c.lines)
		if err != nil {
			t.Fatal(err)
		}
		read, err := NewConf("sentinel.conf", ds)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, l := range read.Idle {
			got = append(got, fmt.Sprint(l.Directive))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%q: ignored directives = %q, want %q", c.lines, got, c.want)
		}
	}
}

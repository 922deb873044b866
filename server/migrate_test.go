package server

import (
	"net"
	"testing"
)

// MIGRATE caches its connection and reports it in INFO.
func TestMigrateKeepsItsConnection(t *testing.T) {
	from, to := startServer(t, nil), startServer(t, nil)
	host, port, _ := net.SplitHostPort(to.addr)
	for _, key := range []string{"a", "b"} {
		from.want("SET "+key+" 1", "OK")
		from.want("MIGRATE "+host+" "+port+" "+key+" 0 60000", "OK")
	}
	to.want("DBSIZE", "2")
	if got := from.info("migrate_cached_sockets"); got != "1" {
		t.Errorf("migrate_cached_sockets:%s", got)
	}
}

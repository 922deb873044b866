package importer

import "testing"

func TestOnlyCachesMayOpenAboveMaxMemory(t *testing.T) {
	side := func(policy, limit, expires string) fields {
		return fields{"used_memory": "1100", "mem_replication_backlog": "100", "maxmemory": limit, "maxmemory_policy": policy, "db0": "keys=100,expires=" + expires}
	}
	cache, volatile, store := side("allkeys-lru", "1000", "0"), side("volatile-lru", "1000", "50"), side("noeviction", "1000", "0")
	for _, c := range []struct {
		opening, closing fields
		opens            bool
	}{
		{cache, cache, true}, {volatile, volatile, true}, {volatile, cache, true},
		{cache, store, false}, {store, cache, false}, {cache, volatile, false}, {cache, fields{}, false},
		{cache, side("allkeys-lru", "0", "0"), false}, {side("volatile-lru", "1000", "5"), cache, false}, {side("allkeys-lru", "90", "0"), cache, false},
	} {
		if reason, warning := memoryShortage("target", c.opening, c.closing); (reason == "") != c.opens || (warning != "") != c.opens {
			t.Errorf("%+v: %q, %q", c, reason, warning)
		}
	}
}

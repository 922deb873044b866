package keyspace

// versioned is an Object that older RDB versions may be unable to hold.
type versioned interface {
	// RDBVersion returns the oldest Redis RDB version that can hold the value: 12 to 14, or
	// 0 if all can. It takes no longer than MemoryUsage.
	RDBVersion() int
}

const (
	baseVersion   = 10
	newestVersion = 14
)

// RDBVersion returns the oldest Redis RDB version, from 10 on, that can hold the value.
func (v Value) RDBVersion() int {
	if o, ok := v.Object.(versioned); ok {
		return max(o.RDBVersion(), baseVersion)
	}
	return baseVersion
}

// RDBVersion returns the oldest Redis RDB version, from 10 on, that can hold all values. Its cost
// does not depend on the number of keys.
func (s *Space) RDBVersion() int {
	newest := 0
	for _, db := range s.dbs {
		side := &db.ds.arena.side
		side.measure()
		for i := newest + 1; i < len(side.byVersion); i++ {
			if side.byVersion[i] > 0 {
				newest = i
			}
		}
	}
	return baseVersion + newest
}

// setVersion records that v needs RDB version baseVersion+above, and updates the per-version counts.
func (t *sideTable) setVersion(v *bigValue, above uint8) {
	t.byVersion[v.version]--
	t.byVersion[above]++
	v.version = above
}

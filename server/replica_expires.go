package server

import "github.com/vedette-ha/vedette/server/keyspace"

// localExpires is the set of keys given a TTL by clients of a writable replica. The master will never
// delete them, so the replica must.
type localExpires map[dbKey]struct{}

type dbKey struct {
	db  int
	key string
}

// trackLocalExpire records a key modified by a client of this replica, if the key has a TTL.
func (s *Server) trackLocalExpire(db int, key []byte) {
	if s.running == nil || s.running.class == classMaster {
		return
	}
	if e, ok := s.space.DB(db).Stored(key); !ok || e.ExpireAt() == keyspace.NoExpire {
		return
	}
	if s.localExpires == nil {
		s.localExpires = make(localExpires)
	}
	s.localExpires[dbKey{db, string(key)}] = struct{}{}
}

// expireLocal deletes the expired keys in localExpires and stops tracking keys that no longer have a
// TTL.
func (s *Server) expireLocal(more func() bool) {
	for k := range s.localExpires {
		db, key := s.space.DB(k.db), []byte(k.key)
		db.Expire(key)
		if e, ok := db.Stored(key); !ok || e.ExpireAt() == keyspace.NoExpire {
			delete(s.localExpires, k)
		}
		if !more() {
			return
		}
	}
}

package rdb_test

import (
	"path/filepath"
	"testing"

	"github.com/gomodule/redigo/redis"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// redisServer is a redis-server process started by the test.
type redisServer struct {
	t    *testing.T
	conn redis.Conn
	dir  string
}

// startRedis starts a redis-server in dir and stops it when the test ends. It skips the test if
// redis-server is not installed.
func startRedis(t *testing.T, dir string, args ...string) *redisServer {
	t.Helper()
	conn, err := redis.Dial("tcp", redistest.Start(t, append([]string{"--dir", dir}, args...)...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return &redisServer{t: t, conn: conn, dir: dir}
}

// do runs a command that must succeed.
func (s *redisServer) do(args ...any) any {
	s.t.Helper()
	reply, err := s.conn.Do(args[0].(string), args[1:]...)
	if err != nil {
		s.t.Fatalf("%v: %v", args, err)
	}
	return reply
}

// save runs SAVE and returns the snapshot's path.
func (s *redisServer) save() string {
	s.t.Helper()
	s.do("SAVE")
	return filepath.Join(s.dir, "dump.rdb")
}

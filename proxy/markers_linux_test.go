package proxy_test

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/fdstoretest"
	"github.com/vedette-ha/vedette/proxy"
)

func TestSuccessorMarksWithoutSentinels(t *testing.T) {
	store := fdstoretest.Start(t, 64)
	s := startRedisSet(t, func(_ *redisSet, o *proxy.Options) { o.Store = store.Open() })
	c := s.dial(s.addr)
	s.want(s.start(c, "INCR", "n"), "1")
	s.stopProxy()
	s.report(func() { s.down = true })
	s.opts.Store = store.Open()
	s.startProxy()
	s.want(s.start(c, "INCR", "n"), "2")
	s.park(1, 2)
	lost := s.start(c, "INCR", "n")
	s.await(0, "GET n", "3")
	s.do(0, "CLIENT KILL TYPE normal")
	s.want(lost, "error")
}

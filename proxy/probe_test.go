package proxy_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/proxy"
)

func TestProbesReportTheWritePath(t *testing.T) {
	for _, noTunnels := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newProxiedSet(t)
			sentinel := s.connect(s.Dial, s.SentinelAddrs()[0])
			admin := func(args ...any) {
				for _, server := range s.Servers {
					s.connect(s.Dial, server.Addr())(args...)
				}
			}
			admin("ACL", "SETUSER", "proxy", "on", ">pw", "+ping", "+info", "+proxy.tunnel")
			s.startProxy(func(o *proxy.Options) {
				o.ServerUser, o.ServerPassword, o.NoTunnels, o.Threads = "proxy", "pw", noTunnels, 1
			})
			s.clients(mainPort, 1)
			expect := func(success, finding string) {
				t.Helper()
				time.Sleep(12 * time.Second)
				s.expectHTTP("/metrics", 200, `vedette_proxy_probe_success{master="`+s.Name+`"} `+success)
				if first := sentinel("SENTINEL", "WHY", s.Name).Array[0].Text(); !strings.Contains(first, finding) {
					t.Errorf("want %q in %q", finding, first)
				}
			}
			expect("1", "is healthy")
			if written := s.serverInfo(s.Master(), "rdb_changes_since_last_save"); written != 0 {
				t.Errorf("the probes made %d changes", written)
			}
			admin("ACL", "SETUSER", "default", "-@write")
			expect("0", "No application can write")
			admin("ACL", "SETUSER", "default", "+@write")
			expect("1", "is healthy")
			admin("ACL", "SETUSER", "proxy", "resetpass", ">other")
			time.Sleep(2 * time.Minute) // a few failed logins are only a hint
			if why := sentinel("SENTINEL", "WHY", s.Name).Array[0].Text(); strings.Contains(why, "is healthy") {
				t.Errorf("with a wrong password: %s", why)
			}
			admin("ACL", "SETUSER", "proxy", ">pw")
			expect("1", "is healthy")
		})
	}
}

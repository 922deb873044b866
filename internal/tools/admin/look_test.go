package admin

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// A sentinel names its masters and then falls silent: another one tells the rest. If none does, the
// master does not count as one that would be replaced.
func TestLookAsksTheNextWitness(t *testing.T) {
	for silent, want := range []string{"OK 0", "OK 1", "no sentinel says"} {
		synctest.Test(t, func(t *testing.T) {
			n := memnet.New(1)
			var addrs []string
			for i := range 2 {
				ip := fmt.Sprint("10.0.0.", i+1)
				ln, err := n.Host(ip).Listen(":26379")
				if err != nil {
					t.Fatal(err)
				}
				defer ln.Close()
				addrs = append(addrs, ip+":26379")
				go redistest.Serve(ln, func(args []string) string {
					switch strings.Join(args, " ") {
					case "PING":
						return "+PONG\r\n"
					case "SENTINEL MASTERS":
						return "*1\r\n*6\r\n+name\r\n+m\r\n+ip\r\n+10.0.0.9\r\n+port\r\n+6379\r\n"
					case "SENTINEL CKQUORUM m":
						if i < silent {
							<-t.Context().Done()
						}
						return fmt.Sprintf("+OK %d\r\n", i)
					}
					return "*0\r\n"
				})
			}
			o := client.Options{Dial: n.Host("10.0.0.8").Dial}
			d := Open(Access{Sentinels: addrs, Sentinel: o, Node: o})
			defer d.Close()
			if m := d.Look(t.Context()).Master("m"); m == nil || !strings.HasPrefix(m.Verdict, want) || m.Replaceable != (silent < 2) {
				t.Errorf("%d silent: %+v", silent, m)
			}
		})
	}
}

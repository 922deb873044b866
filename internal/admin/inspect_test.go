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

// If a sentinel stops responding after listing its masters, another one supplies the details. If none
// does, the master is not reported as ready for failover.
func TestInspectFallsBackToNextSentinel(t *testing.T) {
	for unresponsive, want := range []string{"OK 0", "OK 1", "no sentinel replied"} {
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
						if i < unresponsive {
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
			if m := d.Inspect(t.Context()).Master("m"); m == nil || !strings.HasPrefix(m.Verdict, want) || m.Replaceable != (unresponsive < 2) {
				t.Errorf("%d unresponsive sentinels: %+v", unresponsive, m)
			}
		})
	}
}

// A replica that one sentinel rejects is reported, although another sentinel supplies the details.
func TestInspectReportsReplicaThatOneSentinelRejects(t *testing.T) {
	const rejecting = `{"Name":"m","WrongAddresses":[{"Addr":"db2:6379","Why":"loopback"}]}`
	for _, tc := range []struct{ name, secondFacts, want string }{
		{"rejected", rejecting, "The sentinel 10.0.0.2:26379 ignores the replica db2:6379: it takes that for a loopback address."},
		{"not discovered yet", `{"Name":"m"}`, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := memnet.New(1)
			var addrs []string
			for i, facts := range []string{`{"Name":"m"}`, tc.secondFacts} {
				ip := fmt.Sprint("10.0.0.", i+1)
				ln, err := n.Host(ip).Listen(":26379")
				if err != nil {
					t.Fatal(err)
				}
				defer ln.Close()
				addrs = append(addrs, ip+":26379")
				go redistest.Serve(ln, func(args []string) string {
					switch command := strings.Join(args, " "); {
					case command == "PING":
						return "+PONG\r\n"
					case args[0] == "INFO":
						const text = "vedette_version:1\r\nraft_state:ok\r\n"
						return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
					case command == "SENTINEL MASTERS":
						return fmt.Sprintf("*1\r\n*8\r\n+name\r\n+m\r\n+ip\r\n+10.0.0.9\r\n+port\r\n+6379\r\n+num-slaves\r\n+%d\r\n", 2-i)
					case command == "SENTINEL FACTS m":
						return "+" + facts + "\r\n"
					}
					return "*0\r\n"
				})
			}
			o := client.Options{Dial: n.Host("10.0.0.8").Dial}
			d := Open(Access{Sentinels: addrs, Sentinel: o, Node: o})
			defer d.Close()
			got := ""
			for _, w := range d.Inspect(t.Context()).Warnings {
				if w.Kind == "replica-rejected" && w.Health != Healthy {
					got += w.Cause
				}
			}
			if got != tc.want {
				t.Errorf("%s: the finding is %q, want %q", tc.name, got, tc.want)
			}
		})
	}
}

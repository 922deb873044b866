package cli

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

func TestSelectShards(t *testing.T) {
	for _, tt := range [][3]string{{"e/2 p e/1", "", "e/1 e/2"}, {"e/1 f/1", "f", "f/1"}, {"e/1 f/1", "", ""}, {"e e/1", "e", ""}, {"e/x", "e", ""}} {
		if got := strings.Join(selectShards(strings.Fields(tt[0]), tt[1]), " "); got != tt[2] {
			t.Errorf("%q: got %q", tt, got)
		}
	}
}

func TestToolsAcceptAShardedSet(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	host, port, _ := net.SplitHostPort(ln.Addr().String())
	array := func(words ...string) string {
		return fmt.Sprintf("*%d\r\n+%s\r\n", len(words), strings.Join(words, "\r\n+"))
	}
	go redistest.Serve(ln, func(args []string) string {
		switch line := strings.Join(args, " "); line {
		case "SENTINEL MASTERS":
			return "*2\r\n" + array("name", "e/1") + array("name", "e/2")
		case "SENTINEL HISTORY e/1 COUNT 1", "SENTINEL HISTORY e/2 COUNT 1":
			return "*1\r\n" + array("id", args[2][2:])
		case "SENTINEL MASTER e/1":
			return array("name", "e/1", "ip", host, "port", port, "flags", "master", "config-epoch", "1")
		case "SENTINEL GET-MASTER-ADDR-BY-NAME e/1":
			return array(host, port)
		case "SENTINEL GET-MASTER-ADDR-BY-NAME e":
			return "*-1\r\n"
		case "SENTINEL SENTINELS e/1":
			return "*0\r\n"
		case "get k":
			return "+value\r\n"
		}
		return "-ERR No such master with that name\r\n"
	})
	for tool, want := range map[string]string{
		"history @ --count 1 --json": `"id": 2`, "cli @ get k": "value", "cli @ --scan": "works on one master, such as e/1", "cluster status @": ln.Addr().String(),
	} {
		_, out, errs := run(t, strings.Fields("vedette "+strings.Replace(tool, "@", "--master e --sentinel "+ln.Addr().String(), 1))...)
		if !strings.Contains(out+errs, want) {
			t.Errorf("%s: got %q, want %q", tool, out+errs, want)
		}
	}
}

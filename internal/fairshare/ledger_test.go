package fairshare

import (
	"fmt"
	"testing"
)

func TestLedger(t *testing.T) {
	var l Ledger
	producer, steady := Client{Name: "producer"}, Client{Name: "steady"}
	for range 100 {
		l.Add(producer, "rpush", 9000)
		l.Add(producer, "set", 1000)
		l.Add(steady, "set", 50_000)
		l.Add(steady, "del", -50_000)
	}
	if top := l.Top(); top.Client != producer || top.Conn != "rpush" || top.Amount != 1_000_000 {
		t.Errorf("%+v", top)
	}
	for i := range 10 * maxAccounts {
		l.Add(Client{User: "jobs", Name: fmt.Sprint(i)}, "xadd", 1000)
	}
	if top := l.Top(); top.Client != (Client{User: "jobs"}) || len(l.accounts) > maxAccounts+1 {
		t.Errorf("%+v of %d", top, len(l.accounts))
	}
	for range 3600 {
		l.Decay()
	}
	if len(l.accounts) > 0 {
		t.Errorf("%d accounts remain", len(l.accounts))
	}
}

func TestSummaryOfHosts(t *testing.T) {
	var h Hosts
	for addr, n := range map[string]int{"10.0.0.1:1": 1, "10.0.0.2:1": 20, "10.0.0.3:1": 30, "": 20} {
		for range n {
			h.Add(HostOf(addr))
		}
	}
	if got := h.Summary(5); got != "10.0.0.3 (30), the Unix socket (20), 10.0.0.2 (20)" || h.Summary(1) != "10.0.0.3 (30)" {
		t.Error(got)
	}
}

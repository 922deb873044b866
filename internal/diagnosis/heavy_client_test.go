package diagnosis

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/info"
)

func TestClientsFullNamesHosts(t *testing.T) {
	f := healthyFacts()
	i := &f.Master.Info
	i.Clients, i.ClientsMax, i.ReportsSignals = 290, 300, true
	i.TopClient = info.TopClient{Host: "10.0.0.7", Name: "worker", Connections: 97, Hosts: "10.0.0.7 (97), 10.0.0.8 (96)"}
	found := Diagnose(f)
	if len(found) != 1 || !strings.Contains(found[0].Cause, i.TopClient.Hosts) || strings.Contains(found[0].Consequence, "including the sentinels") {
		t.Errorf("%+v", found)
	}
}

func TestAdviceFitsWhatHoldsMemory(t *testing.T) {
	for _, c := range []struct{ name, command, text, want, unwanted string }{
		{info.SignalClientMemory, "multi", "", "EXEC", "replies"},
		{info.SignalEvicted, "multi", info.ClientMemoryLimit, "EXEC", "maxmemory-clients"},
		{info.SignalEvicted, "get", info.ClientMemoryLimit, "replies", "maxmemory-clients"},
		{info.SignalEvicted, "get", "maxmemory-clients", "CONFIG GET maxmemory-clients", "EXEC"},
	} {
		f := healthyFacts()
		f.Master.Info.Signals = []info.Signal{{Name: c.name, Class: info.SignalRefusal, Persistent: true, Example: info.Example{Command: c.command, Text: c.text}}}
		if found := Diagnose(f); len(found) != 1 || !strings.Contains(found[0].Advice, c.want) || strings.Contains(found[0].Advice, c.unwanted) {
			t.Errorf("%+v: %+v", c, found)
		}
	}
}

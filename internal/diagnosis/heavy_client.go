package diagnosis

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// explainDatasetShare describes the signals about a client that uses up maxmemory.
func (ck *checker) explainDatasetShare(f *Finding, r *topology.Report, s *info.Signal, subject string) {
	client := clientText(hostOf(s.Client), s.ClientName, s.User)
	switch s.Name {
	case info.SignalClientScripts:
		f.reclassify(KindHeavyClient)
		f.Cause = fmt.Sprintf("%s gets too much Lua code from %s: %s.", subject, client, s.Text)
		f.advise("Make it pass values as arguments instead of in the code, and delete unused libraries. To see their memory", query(r.Addr, "INFO memory"))
	case info.SignalClientData:
		f.reclassify(KindHeavyClient)
		f.Cause = fmt.Sprintf("%s is being filled mostly by %s from %s: %s.", subject, commandName(s.Command), client, s.Text)
		f.advise("Unless that is intended, stop or fix that client, and delete what it has added. To find the largest keys", query(r.Addr, "--memkeys"))
	case info.SignalClientWrite:
		f.reclassify(KindHeavyClient)
		f.Cause = fmt.Sprintf("%s has refused %s from %s as too large for maxmemory: %s.", subject, commandName(s.Command), client, s.Text)
		f.impact("Only that write has failed.").
			advise("Correct its size or offset, or raise maxmemory. To see the memory in use", query(r.Addr, "INFO memory"))
	}
}

func (ck *checker) reportClientsFull(s *topology.Server, subject string) {
	i := &s.Info
	f := ck.report(KindClientsFull, s.Addr, fmt.Sprintf("%s has %d clients, and maxclients is %d.", subject, i.Clients, i.ClientsMax))
	raise := ck.raise(s.Addr, "maxclients", fmt.Sprint(max(100, 2*i.ClientsMax, 2*i.Clients)))
	f.impact("Connections over the limit are rejected.")
	if text := topClientText(i); text != "" {
		f.Cause += " " + text
		f.cite(fmt.Sprintf("%s has %d connections, of which %d are idle", i.TopClient.Host, i.TopClient.Connections, i.TopClient.Idle)).
			advise("Restart or fix that client, which seems to leak connections. Meanwhile, raise the limit", raise)
		return
	}
	if top := i.TopClient; top.Hosts != "" {
		f.Cause += " The hosts with the most connections are " + top.Hosts + "."
		f.cite(fmt.Sprintf("%s has %d connections, of which %d are idle", clientText(top.Host, top.Name, top.User), top.Connections, top.Idle))
	}
	if !i.ReportsSignals { // Redis has no reserve
		f.impact("Connections over the limit are rejected, including the sentinels'.")
	}
	if i.Clients < i.ClientsMax || i.ReportsSignals {
		f.advise("Check clients for connection leaks. Meanwhile, raise the limit", raise)
	} else {
		f.advise("This tool cannot connect either. Run ss -tn on that host to find clients with many connections, and stop one of them. Then raise the limit", raise)
	}
}

// memoryRemedy says how the client of s can hold less memory.
func memoryRemedy(s *info.Signal) string {
	if s.Command == "multi" {
		return "Make the client end each MULTI with EXEC or DISCARD, and queue less in one transaction"
	}
	return "Make the client send and request less at a time, and read its replies and messages"
}

// limitRemedy is the advice for a client that was disconnected for exceeding setting.
func limitRemedy(r *topology.Report, s *info.Signal, setting string) (string, command) {
	if s.Text == info.ClientMemoryLimit {
		return memoryRemedy(s) + ". To see the limit (client_memory_limit)", query(r.Addr, "INFO clients")
	}
	return memoryRemedy(s) + ", or raise the limit. To see it", query(r.Addr, "CONFIG GET "+shellquote.Quote(setting))
}

package diagnosis

import (
	"fmt"
	"net"
	"slices"
	"strings"
)

// credentialsAdvice is the remedy when a sentinel rejects the tool's credentials.
const credentialsAdvice = "Pass credentials with --user and --password-file."

// checkToolAccess reports servers and sentinels that are up but that the command-line tool cannot
// query.
func (ck *checker) checkToolAccess() {
	var names []string
	servers := append([]Server{ck.f.Master}, ck.f.Replicas...)
	for i := range servers {
		s := &servers[i]
		if !s.Asked || s.Refusal == "" || !s.Up || ck.findingFor(s.Addr) != nil {
			continue
		}
		if isUnresolved(s.Refusal) {
			names = append(names, hostOf(s.Addr))
			continue
		}
		if IsAuthError(s.Refusal) {
			ck.report("not-let-in", s.Addr, fmt.Sprintf("%s denied access to this tool, so its statistics may be stale: %s.", s.Addr, s.Refusal)).
				advise("Pass credentials with --data-user and --data-password-file.")
			continue
		}
		ck.report("not-reached", s.Addr, fmt.Sprintf("%s responds to the sentinels but not to this tool: %s.", s.Addr, s.Refusal)).advise(connectivityAdvice(s.Refusal))
	}
	for i := range ck.f.Sentinels {
		s := &ck.f.Sentinels[i]
		if !s.Asked || s.Answer == "" || ck.findingFor(s.Addr) != nil {
			continue
		}
		switch {
		case IsAuthError(s.Answer):
			ck.report("not-let-in", s.Addr, fmt.Sprintf("The sentinel %s denied access to this tool: %s.", s.Addr, s.Answer)).advise(credentialsAdvice)
		case s.Up && isUnresolved(s.Answer):
			names = append(names, hostOf(s.Addr))
		case s.Up:
			ck.report("not-reached", s.Addr, fmt.Sprintf("The sentinel %s responds to its peers but not to this tool: %s.", s.Addr, s.Answer)).advise(connectivityAdvice(s.Answer))
		}
	}
	if slices.Sort(names); len(names) > 0 {
		ck.report("names", "", "Some statistics are missing because these host names do not resolve here: "+strings.Join(slices.Compact(names), ", ")+".").
			advise("Add them to /etc/hosts, or run this tool in the servers' network.")
	}
}

// connectivityAdvice returns the remedy for a server that the sentinels can reach but the tool cannot.
func connectivityAdvice(errText string) string {
	if strings.Contains(errText, "TLS") {
		return "Use --tls or --cacert to connect with TLS."
	}
	return "It may only be reachable from their network."
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// isUnresolved reports whether errText describes a failed DNS lookup.
func isUnresolved(errText string) bool { return strings.HasSuffix(errText, "does not resolve") }

// IsAuthError reports whether text contains an authentication or ACL permission error.
func IsAuthError(text string) bool {
	return slices.ContainsFunc([]string{"NOAUTH", "WRONGPASS", "NOPERM"}, func(code string) bool { return strings.Contains(text, code) })
}

// DiagnoseNoView explains why none of the queried sentinels returned a view of the replica set.
func DiagnoseNoView(sentinels []Sentinel) []Finding {
	ck := &checker{f: &Facts{Sentinels: sentinels}}
	refusing, unreachable := []string{}, []string{}
	for i := range sentinels {
		switch s := &sentinels[i]; {
		case s.Answer == "":
			return ck.all(ck.report("no-set", "", "The sentinels do not monitor such a master.").
				advise("Add one with sentinel monitor in sentinel.conf, or with SENTINEL MONITOR."))
		case IsAuthError(s.Answer):
			refusing = append(refusing, s.Addr+" ("+s.Answer+")")
		default:
			unreachable = append(unreachable, s.Addr+" ("+s.Answer+")")
		}
	}
	if len(refusing) > 0 {
		return ck.all(ck.report("no-sentinel", "", "No sentinel grants access to this tool, so the status is unknown: "+joinAnd(refusing)+".").advise(credentialsAdvice))
	}
	return ck.all(ck.report("no-sentinel", "", "No sentinel is responding, so the masters cannot be located: "+joinAnd(unreachable)+".").
		advise("Start the sentinels, or specify others with --sentinel."))
}

func (ck *checker) all(*Finding) []Finding { return ck.results() }

package diagnosis

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// credentialsAdvice is the remedy when a sentinel rejects the tool's credentials.
const credentialsAdvice = "Pass credentials with --user and --password-file."

// checkToolAccess reports servers and sentinels that are up but that the command-line tool cannot
// query.
func (ck *checker) checkToolAccess() {
	var names []string
	servers := append([]topology.Server{ck.f.Master}, ck.f.Replicas...)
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
			ck.report(KindToolDenied, s.Addr, fmt.Sprintf("%s denied access to this tool, so its statistics may be stale: %s.", s.Addr, s.Refusal)).
				advise("Pass credentials with --data-user and --data-password-file.")
			continue
		}
		ck.report(KindToolCannotReach, s.Addr, fmt.Sprintf("%s responds to the sentinels but not to this tool: %s.", s.Addr, s.Refusal)).advise(connectivityAdvice(s.Refusal))
	}
	for i := range ck.f.Sentinels {
		s := &ck.f.Sentinels[i]
		if !s.Asked || s.Answer == "" || ck.findingFor(s.Addr) != nil {
			continue
		}
		switch {
		case IsAuthError(s.Answer):
			ck.report(KindToolDenied, s.Addr, fmt.Sprintf("The sentinel %s denied access to this tool: %s.", s.Addr, s.Answer)).advise(credentialsAdvice)
		case s.Up && isUnresolved(s.Answer):
			names = append(names, hostOf(s.Addr))
		case s.Up:
			ck.report(KindToolCannotReach, s.Addr, fmt.Sprintf("The sentinel %s responds to its peers but not to this tool: %s.", s.Addr, s.Answer)).advise(connectivityAdvice(s.Answer))
		}
	}
	if slices.Sort(names); len(names) > 0 {
		ck.report(KindToolCannotResolve, "", "Some statistics are missing because these host names do not resolve here: "+strings.Join(slices.Compact(names), ", ")+".").
			advise("Add them to /etc/hosts, or run this tool in the servers' network.")
	}
}

// connectivityAdvice returns the remedy for a server that the sentinels can reach but the tool cannot.
func connectivityAdvice(errText string) string {
	if advice := certificateAdvice(errText); advice != "" {
		return advice
	}
	if strings.Contains(errText, "TLS") {
		return "Use --tls or --cacert to connect with TLS."
	}
	return "It may only be reachable from their network."
}

// renewalHint follows advice to replace a certificate.
const renewalHint = " For a deployment made by vedette init, run vedette apply --renew; without ssh, run vedette init --renew and install the new bundles."

// certificateAdvice returns the remedy if errText is a certificate error of this tool's connection, or "".
func certificateAdvice(errText string) string {
	switch {
	case strings.Contains(errText, "certificate of this side: unknown certificate authority"):
		return "If this tool's certificate comes from the deployment's profile, the CA file (tls-ca-cert-file) of those processes may have been replaced: " +
			"check their log files and restore it; no restart is needed. Otherwise pass a certificate from their CA with --cert and --key."
	case strings.Contains(errText, "certificate of this side"):
		return "Pass a valid client certificate with --cert and --key." + renewalHint
	case strings.Contains(errText, "untrusted CA"):
		return "Pass the certificate of its CA with --cacert."
	case strings.Contains(errText, "its TLS certificate"):
		return "Check the clocks, or replace its tls-cert-file and tls-key-file. No restart is needed." + renewalHint
	}
	return ""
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

// IsDataServerReply reports whether errText is a data server's reply to the SENTINEL command.
func IsDataServerReply(errText string) bool {
	text := strings.ToLower(strings.ReplaceAll(errText, "`", "'")) // Redis 5 and 6 quote with backticks
	return strings.Contains(text, "unknown command 'sentinel'")
}

// NotSentinelError is the error for a data server's address in --sentinel.
func NotSentinelError(addr string) error {
	return fmt.Errorf("%s is a data server, not a sentinel; pass a sentinel's address with --sentinel (default port 26379)", addr)
}

// ShardedSetError rejects the name of a sharded set where that of one master is needed.
type ShardedSetError struct{ Name string }

func (e ShardedSetError) Error() string {
	return fmt.Sprintf("%s has shards, and this command works on one master, such as %s/1", e.Name, e.Name)
}

// UnknownMasterError is the error for a master name that is not among the known ones.
func UnknownMasterError(name string, known []string) error {
	if slices.Contains(known, name+"/1") {
		return ShardedSetError{name}
	}
	return fmt.Errorf("the sentinels do not monitor %s", describeUnknownMaster(name, known))
}

func describeUnknownMaster(name string, known []string) string {
	switch {
	case name == "":
		return "any master"
	case len(known) == 0:
		return fmt.Sprintf("a master named %q", name)
	}
	return fmt.Sprintf("a master named %q (known masters: %s)", name, strings.Join(known, ", "))
}

// DiagnoseNoView explains why none of the queried sentinels returned a view of the replica set.
// name is the requested master, if any, and known lists the monitored ones.
func DiagnoseNoView(sentinels []topology.Sentinel, name string, known []string) []Finding {
	ck := newChecker(&topology.Set{Sentinels: sentinels})
	var refusing, unreachable, dataServers []string
	for i := range sentinels {
		switch s := &sentinels[i]; {
		case s.Answer == "":
			advice := "Add one with sentinel monitor in sentinel.conf, or with SENTINEL MONITOR."
			if len(known) > 0 {
				advice = "Specify a known master, or add this one with SENTINEL MONITOR."
			}
			return ck.all(ck.report(KindUnknownMaster, "", "The sentinels do not monitor "+describeUnknownMaster(name, known)+".").advise(advice))
		case IsDataServerReply(s.Answer):
			dataServers = append(dataServers, s.Addr+" is a data server, not a sentinel.")
		case IsAuthError(s.Answer):
			refusing = append(refusing, s.Addr+" ("+s.Answer+")")
		default:
			unreachable = append(unreachable, s.Addr+" ("+s.Answer+")")
		}
	}
	if len(dataServers) > 0 {
		return ck.all(ck.report(KindNoSentinel, "", strings.Join(dataServers, " ")).
			advise("Pass a sentinel's address with --sentinel (default port 26379)."))
	}
	if len(refusing) > 0 {
		return ck.all(ck.report(KindNoSentinel, "", "No sentinel grants access to this tool, so the status is unknown: "+human.List(refusing)+".").advise(credentialsAdvice))
	}
	for errText, advice := range map[string]string{
		"its port requires TLS":     "Pass the deployment's connection profile with --profile, or use --cacert, --cert and --key. On one of its hosts",
		"its port does not use TLS": "Connect without TLS options, or with the deployment's connection profile. On one of its hosts",
	} {
		if len(unreachable) > 0 && strings.Contains(unreachable[0], errText) {
			return ck.all(ck.report(KindNoSentinel, "", "The sentinels are running, but this tool's TLS options do not match theirs: "+human.List(unreachable)+".").
				instruct(advice, "sudo vedette status"))
		}
	}
	if advice := certificateAdvice(human.List(unreachable)); advice != "" {
		return ck.all(ck.report(KindNoSentinel, "", "The TLS handshake with the sentinels fails, so the status is unknown: "+human.List(unreachable)+".").advise(advice))
	}
	if len(unreachable) > 0 && !strings.Contains(human.List(unreachable), "refused") { // a stopped process refuses connections
		return ck.all(ck.report(KindNoSentinel, "", "No sentinel is responding, so the masters cannot be located: "+human.List(unreachable)+".").
			advise("Check the network and the firewalls on the way to them, and whether their hosts are up or overloaded. To wait longer", reads("vedette status --timeout 10s --sentinel "+shellquote.Quote(sentinels[0].Addr))))
	}
	return ck.all(ck.report(KindNoSentinel, "", "No sentinel is responding, so the masters cannot be located: "+human.List(unreachable)+".").
		advise("Start the sentinels, or specify others with --sentinel."))
}

func (ck *checker) all(*Finding) []Finding { return ck.results() }

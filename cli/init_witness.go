package cli

import (
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// printWitnessNote says what no-loss mode means for a deployment with only two data hosts.
func printWitnessNote(std Streams, s *bundle.Spec) {
	hosts, d := s.DataHosts(), s.Reference(s.Revision, nil)
	if len(hosts) > 2 {
		return
	}
	either := hosts[0].Name + " or " + hosts[1].Name
	switch d.Preference() {
	case "consistency":
		printLinef(std.Out, "\nWhile %s is down, the other continues alone (no-loss-prefer consistency).", either)
		printLinef(std.Out, "New writes then have only one copy, and are lost if that disk is. A stale server is never promoted.")
		printLinef(std.Out, "To stop writes instead:\n%s", preferCommand(s, "safety"))
	case "safety":
		printLinef(std.Out, "\nNo-loss mode needs both data hosts. Writes stop while %s is down or restarting,", either)
		printLinef(std.Out, "even after a failover, until it is back or replaced.")
		if conflict := d.ConsistencyConflict(); conflict != "" {
			printLinef(std.Out, "Neither can safely continue alone with %s.", conflict)
			return
		}
		printLinef(std.Out, "To let one continue alone, with only one copy of new writes:\n%s", preferCommand(s, "consistency"))
	}
}

// preferCommand returns the indented shell command that sets no-loss-prefer, through a witness if there is one.
func preferCommand(s *bundle.Spec, value string) string {
	host := s.Hosts[max(0, slices.IndexFunc(s.Hosts, func(h bundle.Host) bool { return h.Witness }))]
	return fmt.Sprintf("  vedette cli -e -h %s -p %d sentinel set %s no-loss-prefer %s", host.Name, s.Ports.Sentinel, s.Master, value)
}

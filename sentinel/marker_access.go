package sentinel

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// In no-loss mode over Redis, a proxy publishes markers as the client's user, and receives them as its own. It refuses
// the requests of a user that may not, so the permissions are checked before the mode begins.

const (
	// markerRules is what a user needs to publish markers.
	markerRules = "+publish &" + proxymsg.MarkerPrefix + "*"
	// aclListTimeout limits the check of one member.
	aclListTimeout = 2 * time.Second
	// maxListedUsers limits the users that an error names.
	maxListedUsers = 10
)

// markerCheck is what validateMarkerAccess needs to know about a replica set.
type markerCheck struct {
	members    []*nodeLinks
	aclCommand string // it may be renamed
	reads      bool   // reads get markers too
	proxyFault string
}

// newMarkerCheck returns the check of the given members for the settings s. It runs on the event loop.
func (lp *loop) newMarkerCheck(name string, members []failover.Addr, s *failover.Settings) *markerCheck {
	k := &markerCheck{aclCommand: s.Command("ACL"), reads: s.Reads != failover.ReadsLocal}
	for _, addr := range members {
		k.members = append(k.members, lp.links[failover.Node{Master: name, Addr: addr}])
	}
	proxies := lp.proxies.Live(name)
	for _, id := range slices.Sorted(maps.Keys(proxies)) {
		if p := proxies[id]; p.MarkerFault != "" {
			k.proxyFault = fmt.Sprintf("the proxy at %s cannot receive markers from %s", net.JoinHostPort(p.Host, strconv.Itoa(p.Port)), p.MarkerFault)
		}
	}
	return k
}

// markerObjection returns why markers would be refused on a member, or "". k may be nil.
func (s *Sentinel) markerObjection(ctx context.Context, k *markerCheck) string {
	if k == nil {
		return ""
	}
	var users, servers []string
	for _, member := range k.members {
		if member == nil {
			return "this sentinel has no link to one of the members"
		}
		lines, err := s.listUsers(ctx, member, k.aclCommand)
		if err != nil {
			return err.Error()
		}
		if denied := usersWithoutMarkers(lines, k.reads); len(denied) > 0 {
			users, servers = append(users, denied...), append(servers, member.command.Node.Addr.String())
		}
	}
	if len(users) == 0 {
		return k.proxyFault
	}
	slices.Sort(users)
	users = slices.Compact(users)
	var fixes []string
	for _, user := range users[:min(len(users), maxListedUsers)] {
		fixes = append(fixes, "ACL SETUSER "+resp.Printable(user)+" "+markerRules)
	}
	if len(users) > maxListedUsers {
		fixes = append(fixes, fmt.Sprintf("and likewise for %d more users", len(users)-maxListedUsers))
	}
	return fmt.Sprintf("the proxy would refuse the requests of users that may not publish its markers. On %s, run and persist: %s",
		strings.Join(servers, ", "), strings.Join(fixes, "; "))
}

// listUsers returns a member's reply to ACL LIST. Its error is for the operator.
func (s *Sentinel) listUsers(ctx context.Context, member *nodeLinks, aclCommand string) (lines []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, aclListTimeout)
	defer cancel()
	node := member.command.Node
	conn, err := client.Dial(ctx, "tcp", member.command.Address(), client.Options{Dial: s.dialNode, Limits: link.ReaderLimits(), Hurry: true})
	if err != nil {
		return nil, fmt.Errorf("the users of %s cannot be checked: %s", node.Addr, client.Reason(err))
	}
	defer conn.Close()
	for _, step := range s.handshake(member.command, member.settings) {
		_, _ = conn.Do(ctx, step.Args...) // a failure that matters also fails the command below
	}
	v, err := conn.Do(ctx, aclCommand, "LIST")
	switch {
	case strings.HasPrefix(v.Text(), "NOPERM"):
		user := s.credentialsFor(node, member.settings.get().Greeting).user
		if user == "" {
			user = acl.DefaultUser
		}
		return nil, fmt.Errorf("the sentinels may not check the users of %s. On each server, run: ACL SETUSER %s +acl|list", node.Addr, user)
	case err != nil:
		return nil, fmt.Errorf("the users of %s cannot be checked: %s", node.Addr, client.Reason(err))
	}
	for _, line := range v.Array {
		lines = append(lines, line.Text())
	}
	return lines, nil
}

// usersWithoutMarkers returns the enabled users in a reply to ACL LIST that may use data, but not publish markers.
func usersWithoutMarkers(lines []string, reads bool) (names []string) {
	for _, text := range lines {
		line := acl.ParseListed(text)
		u := acl.Preview(frontend.RoleServer.ACL(), line.Rules)
		// Only a pattern that ends with * after the prefix matches both.
		publishes := u.MayRun("publish", proxymsg.MarkerPrefix+"m:A", proxymsg.MarkerPrefix+"m:234567BCDEFG")
		if u.Enabled() && !publishes && usesData(u, reads) {
			names = append(names, line.Name)
		}
	}
	return names
}

// usesData reports whether u may run a command whose reply needs a marker.
func usesData(u *acl.User, reads bool) bool {
	for _, d := range frontend.RoleServer.Docs() {
		writes := slices.Contains(d.Flags, "WRITE") || slices.Contains([]string{"EVAL", "EVALSHA", "FCALL"}, d.Name)
		marked := writes || (reads && slices.Contains(d.Flags, "READONLY"))
		if marked && u.MayRun(strings.ToLower(strings.ReplaceAll(d.Name, " ", "|"))) {
			return true
		}
	}
	return false
}

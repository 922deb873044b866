package runner

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/proxymsg"
)

// clientName is the client name of our connections.
const clientName = "vedette-drill"

// facts queries the master for the preflight information that is not in the snapshot.
func (s *Session) facts(ctx context.Context, m *admin.Master, actions []drill.Action) drill.Facts {
	f := drill.Facts{AOFEnabled: s.aofEnabled(ctx, m.Addr), Proxy: s.proxy}
	f.NoLoss, f.OverRedis = s.noLossMode(ctx)
	if v, err := s.d.Data(ctx, m.Addr, "INFO", "replication"); err == nil {
		f.NeedsAll = f.NoLoss && strings.Contains(v.Text(), fmt.Sprintf("noloss_min_copies:%d\r", 1+len(m.Replicas)))
	}
	key := s.trialKey()
	if _, f.WriteErr = s.d.Data(ctx, m.Addr, "SET", key, "1", "EX", 10); f.WriteErr == nil {
		_, f.WriteErr = s.d.Data(ctx, m.Addr, "DEL", key)
	}
	if v, err := s.d.Data(ctx, m.Addr, "CLIENT", "LIST"); err == nil {
		f.Clients = peers(v.Text())
	}
	if v, err := s.d.Data(ctx, m.Addr, "INFO", "memory"); err == nil {
		evicts := !strings.Contains(v.Text(), "maxmemory_policy:noeviction")
		f.Evicts = evicts && m.MaxMemory > 0 && m.Memory > m.MaxMemory/10*9
	}
	if v, err := s.d.Data(ctx, m.Addr, "CLIENT", "INFO"); err == nil && (s.o.FaultHook == nil || !s.o.FaultHook.ProcessOnly) {
		f.OnMasterHost = isSameHost("laddr=" + m.Addr + " " + v.Text()) // reply-version may omit laddr
	}
	f.Refused = s.deniedCommands(ctx, actions)
	return f
}

// noLossMode reports whether no-loss mode is in effect, and whether it is the one over Redis servers.
func (s *Session) noLossMode(ctx context.Context) (inEffect, overRedis bool) {
	v, err := s.d.Any(ctx, "SENTINEL", "MASTER", s.name)
	if err != nil {
		return false, false
	}
	state, _ := v.Lookup("no-loss-state")
	members, _ := v.Lookup(proxymsg.FieldMembers)
	return state.Text() == "safe" || state.Text() == "degraded", members.Text() != ""
}

// isSameHost reports whether a CLIENT INFO reply shows the same IP address at both ends of the
// connection.
func isSameHost(info string) bool {
	hosts := map[string]string{}
	for field := range strings.FieldsSeq(info) {
		if name, addr, ok := strings.Cut(field, "="); ok {
			hosts[name], _, _ = net.SplitHostPort(addr)
		}
	}
	return hosts["addr"] != "" && hosts["addr"] == hosts["laddr"]
}

func (s *Session) aofEnabled(ctx context.Context, addr string) bool {
	v, err := s.d.Data(ctx, addr, "INFO", "persistence")
	return err == nil && strings.Contains(v.Text(), "aof_enabled:1")
}

// deniedCommands returns the commands needed by actions that the ACL denies. It relies on ACL DRYRUN
// (Redis 7); on older servers, a denial shows up only during the drill.
func (s *Session) deniedCommands(ctx context.Context, actions []drill.Action) (list []string) {
	for _, o := range actions {
		if o.Role == "sentinel" {
			continue
		}
		who, err := s.d.Data(ctx, o.Node, "ACL", "WHOAMI")
		if err != nil {
			continue
		}
		for _, c := range s.executor.commands(ctx, o) {
			v, err := s.d.Data(ctx, o.Node, append([]any{"ACL", "DRYRUN", who.Text()}, c...)...)
			name := strings.TrimSpace(strings.Join([]string{stringArg(c, 0), stringArg(c, 1)}, " "))
			if err == nil && v.Text() != "OK" && !slices.Contains(list, name) {
				list = append(list, name)
			}
		}
	}
	return list
}

func stringArg(c []any, i int) string {
	if i < len(c) {
		if text, ok := c[i].(string); ok {
			return text
		}
	}
	return ""
}

// peers counts the lines of CLIENT LIST by name, or by host where there is none. Replicas,
// sentinels and this drill are left out.
func peers(list string) []drill.Peer {
	counts := map[string]int{}
	for line := range strings.Lines(list) {
		f := map[string]string{}
		for part := range strings.FieldsSeq(line) {
			k, v, _ := strings.Cut(part, "=")
			f[k] = v
		}
		name := f["name"]
		if strings.ContainsAny(f["flags"], "SM") || strings.HasPrefix(name, "sentinel-") || strings.HasPrefix(name, "vedette-") {
			continue
		}
		if name == "" {
			name, _, _ = net.SplitHostPort(f["addr"])
		}
		counts[cmp.Or(name, "?")]++
	}
	var all []drill.Peer
	for name, n := range counts {
		all = append(all, drill.Peer{Name: name, Count: n})
	}
	slices.SortFunc(all, func(a, b drill.Peer) int { return cmp.Or(b.Count-a.Count, strings.Compare(a.Name, b.Name)) })
	return all
}

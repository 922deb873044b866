package admin

import (
	"context"
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// fetchDirectWriters finds the clients that bypass the proxies, in no-loss mode over Redis. It finds none if the
// tool's user may not list clients.
func (d *Deployment) fetchDirectWriters(ctx context.Context, reports []*report) {
	forEachParallel(reports, func(_ int, r *report) {
		f := r.facts
		if f == nil || f.Voting == nil || !f.Master.Up || f.Master.Down || r.clientsPaused(f.Master.Addr) {
			return
		}
		replies, err := d.queryNode(ctx, f.Master.Addr, []any{"CLIENT", "LIST", "TYPE", "normal"}, []any{"ACL", "CAT", "write"})
		if err == nil && replies[0].Err() == nil {
			f.Voting.DirectWriters = directWriters(replies[0].Text(), replies[1].Array)
		}
	})
}

// directWriters describes the clients in a CLIENT LIST whose last command has written. A proxy follows each write
// with a marker, unless the command is still blocked or queued.
func directWriters(list string, writeCommands []resp.Value) (found []string) {
	writes := map[string]bool{"eval": true, "evalsha": true, "fcall": true, "exec": true}
	for _, name := range writeCommands {
		writes[name.Text()] = true
	}
	for line := range strings.Lines(list) {
		c := fields{}
		for field := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(field, "=")
			c[name] = value
		}
		if !writes[c["cmd"]] || strings.ContainsAny(c["flags"], "bx") || c["qbuf"] != "0" {
			continue
		}
		who, _, err := net.SplitHostPort(c["addr"])
		if err != nil {
			who = c["addr"]
		}
		if c["name"] != "" {
			who += " (" + c["name"] + ")"
		}
		found = append(found, Printable(who))
	}
	slices.Sort(found)
	return slices.Compact(found)
}

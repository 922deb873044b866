package admin

import (
	"context"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/desired/remote"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Server returns the data server at addr, for reading its settings and users.
func (d *Deployment) Server(addr string) remote.Server {
	return remote.Server{Addr: addr, Do: func(ctx context.Context, args ...any) (resp.Value, error) { return d.Data(ctx, addr, args...) }}
}

// readConfig returns the settings and users of a server, or nil. It does not ask a server process again
// once that has refused, because each denial adds to its ACL log.
func (d *Deployment) readConfig(ctx context.Context, addr string, in info.Server) *desired.Server {
	d.mu.Lock()
	refused := d.refused[addr]
	d.mu.Unlock()
	if refused != nil && refused.Info.RunID == in.RunID {
		return refused
	}
	config, err := d.Server(addr).ReadWith(ctx, in)
	if err != nil || in.Sentinel {
		return nil
	}
	if config.Refusal != "" && !in.Loading {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.refused[addr] = config
	}
	return config
}

// mergeConfig replaces the sentinel's comparison of the servers with a current one, if this tool may read
// their settings and users.
func mergeConfig(f *topology.Set, nodes map[string]nodeReply) {
	servers := []*desired.Server{nodes[f.Master.Addr].config}
	if servers[0] == nil {
		return
	}
	f.MasterSettings = servers[0].Settings
	for i := range f.Replicas {
		if r := &f.Replicas[i]; nodes[r.Addr].config != nil && r.Trouble != "stranger" && r.MovedTo == "" && r.OtherSet == "" {
			servers = append(servers, nodes[r.Addr].config)
		}
	}
	var managed []string
	for _, item := range f.Config.Managed {
		if item.Kind == desired.KindSetting {
			managed = append(managed, item.Name)
		}
	}
	current := desired.CompareAll(servers, managed...)
	if current.Unread == "" || f.Unrecorded {
		f.Config.Differences, f.Config.Compared, f.Config.Unread = current.Differences, current.Compared, current.Unread
	}
}

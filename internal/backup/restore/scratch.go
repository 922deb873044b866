package restore

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"strconv"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/backup/archive"
	"github.com/vedette-ha/vedette/internal/backup/source"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/server"
)

// scratchDatabases is the least number of databases of a scratch server. MOVE, COPY and SWAPDB can name
// one that the stream never selects.
const scratchDatabases = 256

// Scratch is a private server in this process that holds one shard's restored data.
type Scratch struct {
	Source *source.Source
	Loaded
	// Expected is the number of keys that the backup lists, or -1 if commands have changed it.
	Expected int64
}

// EachScratch loads the shards into a scratch server, one at a time, and calls use for each.
func (d *Data) EachScratch(ctx context.Context, use func(Scratch) error) error {
	for _, shard := range d.shards {
		if err := d.withScratch(ctx, shard, use); err != nil {
			return err
		}
	}
	return nil
}

// flatten replaces each shard that has commands to replay with a plain snapshot of the result. That takes
// as much memory as the largest such shard.
func (d *Data) flatten(ctx context.Context) error {
	for i, shard := range d.shards {
		if shard.Writes == 0 {
			continue
		}
		err := d.withScratch(ctx, shard, func(s Scratch) error {
			snapshot, err := s.Source.Snapshot(ctx, s.Master)
			if err != nil {
				return err
			}
			defer snapshot.Close()
			flat, err := d.archive.CaptureDataset(d.archive.Meter(ctx, "Saving the replayed data", 0)(snapshot))
			if err == nil {
				flat.Ownership, d.shards[i] = shard.Ownership, flat
				shard.Close()
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("replay the stream in a scratch server: %w", err)
		}
	}
	return nil
}

func (d *Data) withScratch(ctx context.Context, shard *archive.Dataset, use func(Scratch) error) error {
	dir, remove, err := d.archive.TempDir()
	if err != nil {
		return err
	}
	defer remove()
	password := rand.Text()
	addr, stop, err := startScratch(ctx, dir, password, max(scratchDatabases, shard.Databases))
	if err != nil {
		return err
	}
	defer stop()
	deployment := admin.Open(admin.Access{Node: client.Options{Password: password}, Timeout: replyTimeout})
	defer deployment.Close()
	s := Scratch{Expected: shard.Keys}
	if s.Source, err = source.Open(ctx, deployment, addr); err != nil {
		return err
	}
	u, err := beginUpload(ctx, s.Source, addr)
	if err != nil {
		return err
	}
	defer u.close()
	if err := u.copy(ctx, shard, d.archive.Meter(ctx, "Starting a scratch server", shard.RDBSize)); err != nil {
		return err
	}
	if err := u.finish(ctx); err != nil {
		return err
	}
	if s.Loaded, err = u.commit(ctx, "", d.archive.Progress); err != nil {
		return err
	}
	if shard.Writes > 0 {
		s.Expected = -1
	}
	return use(s)
}

// startScratch runs a server on loopback until stop is called. It saves nothing.
func startScratch(ctx context.Context, dir, password string, databases int) (addr string, stop func(), err error) {
	cfg, err := server.LoadConfig("", []conf.Directive{
		{Name: "dir", Args: []string{dir}},
		{Name: "save", Args: []string{""}},
		{Name: "requirepass", Args: []string{password}},
		{Name: "databases", Args: []string{strconv.Itoa(databases)}},
		{Name: "enable-module-command", Args: []string{"yes"}},
		{Name: "repl-diskless-sync-delay", Args: []string{"0"}},
	})
	if err != nil {
		return "", nil, err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	ready, ended := make(chan struct{}), make(chan error, 1)
	srv, err := server.New(server.Options{Config: cfg, Log: zerolog.Nop(), Listeners: []net.Listener{listener}, Ready: func() { close(ready) }})
	if err != nil {
		listener.Close()
		return "", nil, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	go func() { ended <- srv.Run(ctx) }()
	select {
	case <-ready:
		return listener.Addr().String(), func() { cancel(); <-ended }, nil
	case err := <-ended:
		cancel()
		return "", nil, fmt.Errorf("start a scratch server: %w", err)
	}
}

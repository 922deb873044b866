package sentinel

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/internal/backupstate"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// The backup tool reports to every sentinel, so its reports are not replicated. Tools and the alert
// combine what the sentinels hold.

const maxBackupReportBytes = 16 << 10

// openBackupState loads the saved backup reports. With in-memory storage they are not saved.
func (s *Sentinel) openBackupState() *backupstate.Store {
	path := ""
	if s.opts.Disk == nil {
		path = filepath.Join(s.opts.Config.Dir, fmt.Sprintf("vedette-backups-%d.json", s.opts.Config.StorePort()))
	}
	return backupstate.Open(path, s.wallNow, s.log, s.files)
}

func (s *Sentinel) wallNow() time.Time { return s.opts.Wall(time.Now()).Round(0) }

// SENTINEL BACKUP name REPORT json | GET | FORGET
func sentinelBackup(ctx context.Context, c *session, args [][]byte) error {
	name, action := string(args[2]), args[3]
	switch {
	case resp.Is(action, "report") && len(args) == 5:
		r, err := parseBackupReport(args[4], c.s.wallNow())
		if err != nil {
			return resp.Errorf("ERR Invalid backup report: %v", err)
		}
		return c.ok(c.s.withBackupTarget(ctx, name, func(*loop) { c.s.backups.Report(name, r) }))
	case resp.Is(action, "get") && len(args) == 4:
		return c.replyBackups(ctx, name)
	case resp.Is(action, "forget") && len(args) == 4:
		return c.ok(c.s.withBackupTarget(ctx, name, func(lp *loop) {
			if b := lp.backupsOf(name); b != nil {
				c.s.backups.Forget(b.Name)
			}
		}))
	}
	return resp.NewError("ERR syntax error, expected SENTINEL BACKUP <name> REPORT <json>, GET or FORGET")
}

// SENTINEL BACKUP-STATUS name
func sentinelBackupStatus(ctx context.Context, c *session, args [][]byte) error {
	return c.replyBackups(ctx, string(args[2]))
}

func parseBackupReport(text []byte, now time.Time) (r topology.BackupReport, err error) {
	if len(text) > maxBackupReportBytes {
		return r, fmt.Errorf("it exceeds %d bytes", maxBackupReportBytes)
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("malformed JSON: %s", resp.Printable(err.Error()))
	}
	return r, r.Check(now)
}

func (c *session) replyBackups(ctx context.Context, name string) error {
	var b *topology.Backups
	if err := c.s.withBackupTarget(ctx, name, func(lp *loop) { b = lp.backupsOf(name) }); err != nil {
		return err
	}
	if b == nil {
		c.w.Null()
		return nil
	}
	text, err := json.Marshal(b)
	if err == nil {
		c.w.Bulk(text)
	}
	return err
}

// withBackupTarget runs f on the event loop if name is a master or a supervised Redis Cluster.
func (s *Sentinel) withBackupTarget(ctx context.Context, name string, f func(*loop)) error {
	known := false
	if err := s.do(ctx, func(lp *loop) {
		if known = lp.isBackupTarget(name); known {
			f(lp)
		}
	}); err != nil {
		return err
	}
	if !known {
		return errNoSuchMaster
	}
	return nil
}

func (lp *loop) isBackupTarget(name string) bool {
	agreed := lp.m.Agreed()
	return agreed.Master(name) != nil ||
		slices.ContainsFunc(agreed.Clusters, func(c failover.Cluster) bool { return c.Name == name && !c.Ending() })
}

// backupsOf returns the backups of a master or cluster, or nil. The backups of a cluster cover all of
// its shards.
func (lp *loop) backupsOf(name string) *topology.Backups {
	if m := lp.m.Agreed().Master(name); m != nil && m.Shard != nil {
		if b := lp.s.backups.Get(m.Shard.Cluster); b != nil {
			return b
		}
	}
	return lp.s.backups.Get(name)
}

// forgetRemovedBackups drops the reports about masters and clusters that c may have removed.
func (lp *loop) forgetRemovedBackups(c quorum.Commit) {
	switch c.Command.Body.(type) {
	case failover.Remove, failover.ClusterEnd, nil: // nil: the whole state was replaced
		lp.s.backups.Retain(lp.isBackupTarget)
	}
}

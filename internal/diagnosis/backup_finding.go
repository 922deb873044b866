package diagnosis

import (
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// checkBackups reports stale backups. The text has absolute times, so that it stays the same as a metric
// label. The finding's Master is the name under which the backups were reported, so all shards of a cluster
// yield the same finding.
func (ck *checker) checkBackups() {
	b := ck.f.Backups
	if b == nil || len(b.Records) == 0 {
		return
	}
	r, stale := b.Judge(ck.f.At)
	silent, listed := b.StoppedReporting(&r, ck.f.At), backupProcess(ck.f).addr != ""
	if stale == "" && !(listed && silent && r.Scheduled()) {
		return
	}
	found := ck.report(KindBackupStale, "", staleBackupCause(b.Name, &r, stale))
	found.Master = b.Name
	found.process = backupProcess(ck.f)
	if found.process.silent = silent; r.Scheduled() && silent {
		where := strings.TrimSuffix(" on "+hostOf(found.process.addr), " on ")
		found.impact(found.Cause).Cause = "The process vedette backup run" + where + " has stopped reporting (last report: " + human.Time(r.LastReported) + ")."
	}
	if r.Error != "" {
		found.impact("The last attempt failed: " + strings.TrimRight(r.Error, ".") + ".")
	}
	forget := "SENTINEL BACKUP " + shellquote.Quote(b.Name) + " FORGET"
	switch {
	case stale == topology.BackupAfterLoss:
		found.instruct("If the loss is acceptable, run vedette backup create with --new-source. Otherwise restore the earlier data, adding your usual key and S3 options",
			ck.backupCommand("restore", r.Location)+" --at "+r.BeforeLoss.UTC().Format(time.RFC3339Nano))
	case !r.Scheduled():
		found.instruct("If you have stopped taking backups, send "+forget+" to every sentinel. "+
			"Otherwise take one now, adding your usual encryption and S3 options", ck.backupCommand("backup create", r.Location))
	case silent:
		found.advise("Check its host, and start it again with its usual options. Only if you have stopped it permanently, send " + forget + " to every sentinel.")
	default:
		found.advise("Fix the fault that the log of vedette backup run shows; under systemd, see journalctl -u 'vedette-backup*'. It retries automatically.")
	}
}

func staleBackupCause(name string, r *topology.BackupRecord, stale string) string {
	switch {
	case stale == "":
		return "New writes are not backed up."
	case stale == topology.BackupMissing:
		return fmt.Sprintf("Backup data of %s has disappeared from %s or is unusable, and no new backup has replaced it yet.", name, r.Location)
	case r.ID == "":
		return fmt.Sprintf("No good backup of %s in %s has been reported.", name, r.Location)
	case stale == topology.BackupAfterLoss:
		return fmt.Sprintf("The backups in %s show that %s has lost its data: it restarted nearly empty after %s.", r.Location, name, human.Time(r.BeforeLoss))
	case stale == topology.BackupStreamStalled:
		return fmt.Sprintf("The continuous backup of %s in %s has stalled (recovery point: %s). Later writes cannot be restored from it.",
			name, r.Location, human.Time(r.RecoveryPoint))
	}
	return fmt.Sprintf("The last good backup of %s in %s is more than %s old (taken: %s).",
		name, r.Location, human.Duration(r.MaxAge()), human.Time(r.Taken))
}

// backupCommand returns a shell command that works on a location. It has a placeholder for a location
// that depends on the working directory or could be taken for an option.
func (ck *checker) backupCommand(subcommand, location string) string {
	if !strings.HasPrefix(location, "/") && !strings.HasPrefix(location, "s3://") {
		location = "DEST"
	}
	return ck.managementCommand(subcommand, shellquote.Quote(location))
}

// backupProcess has no address unless the roster lists it.
func backupProcess(f *topology.Set) process {
	listed, _ := f.Config.Roster.Find(topology.RoleBackup, "")
	return process{role: topology.RoleBackup, addr: listed.Addr}
}

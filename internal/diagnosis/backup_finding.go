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
	if stale == "" {
		return
	}
	found := ck.report(KindBackupStale, "", staleBackupCause(b.Name, &r, stale))
	found.Master = b.Name
	silent := b.StoppedReporting(&r, ck.f.At)
	if r.Scheduled() && silent {
		found.impact("The process vedette backup run has stopped reporting (last report: " + human.Time(r.LastReported) + ").")
	}
	if r.Error != "" {
		found.impact("The last attempt failed: " + strings.TrimRight(r.Error, ".") + ".")
	}
	forget := "SENTINEL BACKUP " + shellquote.Quote(b.Name) + " FORGET"
	switch {
	case stale == topology.BackupAfterLoss:
		found.advise("If the loss is acceptable, run vedette backup create with --new-source. Otherwise restore the earlier data, adding your usual key and S3 options",
			ck.backupCommand("restore", b.Name, r.Location)+" --at "+r.BeforeLoss.UTC().Format(time.RFC3339Nano))
	case !r.Scheduled():
		found.advise("If you have stopped taking backups, send "+forget+" to every sentinel. "+
			"Otherwise take one now, adding your usual encryption and S3 options", ck.backupCommand("backup create", b.Name, r.Location))
	case silent:
		// No command starts it: with the default retention, it could delete backups that must be kept.
		found.advise("Start it again with its usual options; under systemd, the unit is vedette-backup or vedette-backup-MASTER. "+
			"Only if you have stopped it permanently, clear this finding", ck.onEverySentinel(forget)...)
	default:
		found.advise("Fix the fault that the log of vedette backup run shows; under systemd, see journalctl -u 'vedette-backup*'. It retries automatically.")
	}
}

func staleBackupCause(name string, r *topology.BackupRecord, stale string) string {
	switch {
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
func (ck *checker) backupCommand(subcommand, name, location string) string {
	if !strings.HasPrefix(location, "/") && !strings.HasPrefix(location, "s3://") {
		location = "DEST"
	}
	command := "vedette " + subcommand + " " + shellquote.Quote(location) + " --master " + shellquote.Quote(name)
	if ck.f.Via != "" {
		command += " --sentinel " + ck.f.Via
	}
	return command
}

// onEverySentinel returns one shell command per sentinel.
func (ck *checker) onEverySentinel(command string) (commands []string) {
	for i := range ck.f.Sentinels {
		addr := ck.f.Sentinels[i].Addr
		if addr == "" { // the reporting sentinel does not know its own address yet
			addr = "127.0.0.1:" + ck.sentinelPort()
		}
		commands = append(commands, cliCommand(addr, command))
	}
	return commands
}

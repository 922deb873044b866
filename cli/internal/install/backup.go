package install

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/backup"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/topology"
)

// backupUser runs the backups. It is not "vedette-backup", which is the dynamic user of the unit in
// deploy/systemd.
const backupUser = "vedette-backup-host"

// backupInstaller installs the backup bundle.
type backupInstaller struct {
	Options
	b    *bundle.Backup
	name string
	old  *bundle.BackupManifest // nil in a first installation
}

// RunBackup installs the backup bundle, starts `vedette backup run` and waits until it has stored a backup.
func RunBackup(ctx context.Context, b *bundle.Backup, o Options) error {
	in := &backupInstaller{Options: o, b: b, name: cmp.Or(o.ProxyName, b.Master)}
	if err := cmp.Or(bundle.CheckProxyName(in.name), in.check(in.process())); err != nil {
		return err
	}
	for _, check := range []func(context.Context) error{in.chooseName, in.checkLocation, in.checkBinary, in.checkPasswords} {
		if err := check(ctx); err != nil {
			return fmt.Errorf("%w\nNothing was changed", err)
		}
	}
	// Stop first: once the files are written, a second run could not tell that a restart is due.
	if reason := in.restartReason(); reason != "" {
		if err := in.interrupt(ctx, "stop", in.process(), in.etc(bundle.ProfileFile), reason); err != nil {
			return err
		}
	}
	if err := in.writeFiles(ctx); err != nil {
		return err
	}
	if !in.startsServices() {
		in.say("The backup was not started. Its command is:\n  %s", in.command("vedette"))
		return nil
	}
	began := time.Now()
	if in.usesSystemd() || !in.isRunning() {
		if err := in.launch(ctx, in.process()); err != nil {
			return err
		}
	}
	return in.awaitService(ctx, began)
}

func (in *backupInstaller) process() service.Process {
	// It has no port, but a template for all roles may have the placeholders.
	return service.Process{Role: service.Backup, Instance: in.name, Addr: "127.0.0.1:0"}
}

func (in *backupInstaller) isRunning() bool {
	return findProcess(service.Backup, in.etc(bundle.ProfileFile)) != 0
}

func (in *backupInstaller) etc(file string) string {
	return filepath.Join(in.Root, bundle.BackupConfigDir, in.name, file)
}

// workDir returns the work directory of a backup process.
func (o *Options) workDir(p service.Process) string { return o.Root + "/var/cache/" + p.Unit() }

// command returns the command line of the process. It is complete, so that any service manager can run it.
func (in *backupInstaller) command(binary string) string {
	var words []string
	for _, v := range [][2]string{{"AWS_SHARED_CREDENTIALS_FILE", bundle.S3CredentialsFile}, {"AWS_CA_BUNDLE", bundle.S3CAFile}} {
		if len(in.b.Files[v[1]]) > 0 {
			words = append(words, v[0]+"="+in.etc(v[1]))
		}
	}
	if len(words) > 0 {
		words = slices.Insert(words, 0, "/usr/bin/env")
	}
	words = append(words, binary, "backup", "run", "--profile", in.etc(bundle.ProfileFile), "--work-dir", in.workDir(in.process()))
	if in.b.Backup.Encrypted {
		words = append(words, "--encrypt-to", in.etc(bundle.RecipientFile))
	}
	return strings.Join(append(words, in.b.Backup.Arguments()...), " ")
}

// chooseName finds the deployment's backup on this host, or verifies that the name of a new one is unused.
func (in *backupInstaller) chooseName(context.Context) error {
	paths, _ := filepath.Glob(filepath.Join(in.Root, bundle.BackupConfigDir, "*", bundle.BackupManifestFile)) // Root is a plain path
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		switch old, err := bundle.ParseBackupManifest(text); {
		case err != nil:
			return fmt.Errorf("%s: %w", path, err)
		case old.ID != in.b.ID || old.Master != in.b.Master:
		case old.Serial > in.b.Serial:
			return fmt.Errorf("the bundle (serial %d) is older than the installed one (%d); use the latest from vedette init", in.b.Serial, old.Serial)
		default:
			if in.name, in.old = filepath.Base(filepath.Dir(path)), &old; in.ProxyName != "" && in.ProxyName != in.name {
				return fmt.Errorf("this deployment's backup is already installed, with the name %s", in.name)
			}
			return nil
		}
	}
	if exists(in.etc(bundle.BackupManifestFile)) || exists(in.unitPath(in.process())) {
		return fmt.Errorf("%s on this host belongs to another deployment; install this one next to it with --name, or remove it with vedette uninstall --only backup", in.process().Unit())
	}
	return nil
}

// checkLocation verifies that a directory can be given to the service, because it holds nothing else.
func (in *backupInstaller) checkLocation(context.Context) error {
	if !in.b.Backup.IsDirectory() {
		return nil
	}
	dir := in.b.Backup.Location
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if name := e.Name(); !slices.Contains(backup.LocationEntries(), name) && name != "lost+found" && name[0] != '.' {
			return fmt.Errorf("%s contains %s, which is not part of a backup; give vedette init --backup a directory of its own", dir, name)
		}
	}
	return nil
}

// checkBinary verifies that the host's binary can run the bundle's command. It is not replaced, since that
// would upgrade the host's other services.
func (in *backupInstaller) checkBinary(ctx context.Context) error {
	binary := in.installedBinary()
	if binary == "" || binary == in.Executable || in.old != nil && slices.Equal(in.old.Backup.Arguments(), in.b.Backup.Arguments()) {
		return nil
	}
	if help, err := service.Run(ctx, binary, "install", "--help"); err != nil || !strings.Contains(help, "backup bundle") {
		return fmt.Errorf("%s is too old for the backup bundle; upgrade it first", binary)
	}
	return nil
}

func (in *backupInstaller) checkPasswords(ctx context.Context) error {
	return in.keepAcceptedPasswords(ctx, clientBundle{in.b.Files, in.b.Access, in.etc, reference.BackupHostUser, in.b.Rotated, reference.SentinelBackupHost, reference.ServerBackupHost})
}

// restartReason returns why a running process would not follow the bundle, or "". It rereads its
// certificate, its passwords and the S3 keys.
func (in *backupInstaller) restartReason() string {
	differs := func(file string) bool {
		current, _ := os.ReadFile(in.etc(file))
		return !bytes.Equal(current, in.b.Files[file])
	}
	switch {
	case in.old == nil:
		return ""
	case !slices.Equal(in.old.Backup.Arguments(), in.b.Backup.Arguments()), differs(bundle.RecipientFile), differs(bundle.S3CAFile),
		exists(in.etc(bundle.S3CredentialsFile)) != (len(in.b.Files[bundle.S3CredentialsFile]) > 0):
		return "its options have changed"
	case in.old.Rebuild != in.b.Rebuild && losesSentinels(in.etc(bundle.ProfileFile), in.b.Files[bundle.ProfileFile]):
		return "the deployment was rebuilt at other addresses"
	}
	return ""
}

// writeFiles creates the user, the directories and the files. The manifest comes first: it marks the
// directory as ours, so that an interrupted installation can be repeated.
func (in *backupInstaller) writeFiles(ctx context.Context) error {
	user, err := in.ensureUser(ctx, backupUser, "/nonexistent")
	if err != nil {
		return err
	}
	// Only the service can read its files, and it cannot change them.
	shared := owner{os.Geteuid(), user.gid}
	err = cmp.Or(ensureDir(in.Root+bundle.BackupConfigDir, 0o755, 0o755, owner{-1, -1}), ensureDir(in.workDir(in.process()), 0o700, 0o700, user), in.ownLocation(user))
	for _, dir := range []string{"", "tls", "secrets"} {
		err = cmp.Or(err, ensureDir(in.etc(dir), 0o750, 0o750, shared))
	}
	for _, file := range in.b.FileNames() {
		if contents := in.b.Files[file]; err == nil && len(contents) > 0 {
			err = in.put(in.etc(file), contents, 0o640, shared)
		} else if err == nil && exists(in.etc(file)) {
			err = os.Remove(in.etc(file))
		}
	}
	if err != nil {
		return err
	}
	binary, err := in.ensureBinary(false)
	if err == nil {
		err = in.writeUnit(in.process(), func(u *systemd.Unit) { in.adaptUnit(u, binary) })
	}
	if err != nil {
		return err
	}
	return in.reloadUnits(ctx)
}

// ownLocation creates a directory location, and gives the backups that it already has to the service.
func (in *backupInstaller) ownLocation(user owner) error {
	if !in.b.Backup.IsDirectory() {
		return nil
	}
	if err := ensureDir(in.b.Backup.Location, 0o700, 0o700, user); err != nil {
		return err
	}
	root, err := os.OpenRoot(in.b.Backup.Location) // the service can write here, so no link may lead elsewhere
	if err != nil {
		return err
	}
	defer root.Close()
	for _, name := range backup.LocationEntries() {
		err = cmp.Or(err, fs.WalkDir(root.FS(), name, func(path string, _ fs.DirEntry, err error) error {
			if err == nil {
				err = root.Lchown(path, user.uid, user.gid)
			}
			if errors.Is(err, fs.ErrNotExist) { // a running process merges and prunes
				return nil
			}
			return err
		}))
	}
	return err
}

// adaptUnit turns the unit of a manually installed backup into that of the bundle.
func (in *backupInstaller) adaptUnit(u *systemd.Unit, binary string) {
	dir := in.b.Backup.Location
	below := func(parents ...string) bool {
		return slices.ContainsFunc(parents, func(parent string) bool { return strings.HasPrefix(dir+"/", parent+"/") })
	}
	u.Set("Unit", "Description", "Vedette backups of "+in.name)
	u.Remove("Service", "Environment", "EnvironmentFile", "StateDirectory", "StateDirectoryMode")
	u.Set("Service", "ExecStart", in.command(binary))
	u.Set("Service", "CacheDirectory", in.process().Unit())
	setFixedUser(u, backupUser)
	if in.b.Backup.IsDirectory() {
		u.Add("Unit", "RequiresMountsFor", dir)
		u.Add("Service", "ReadWritePaths", dir)
	}
	if below("/tmp", "/var/tmp") {
		u.Remove("Service", "PrivateTmp")
	}
	if below("/home", "/root", "/run/user") {
		u.Set("Service", "ProtectHome", "read-only")
	}
}

// awaitService waits until the process has reported a good backup to the sentinels since a time.
func (in *backupInstaller) awaitService(ctx context.Context, since time.Time) error {
	access, err := in.b.Access()
	if err != nil {
		return err
	}
	d := admin.Open(access)
	defer d.Close()
	var report *topology.BackupRecord
	err = in.await(ctx, "a backup", func() (done bool, err error) {
		if report, err = in.latestReport(ctx, d); bundle.IsWrongPassword(err) {
			return true, rejected(reference.BackupHostUser, reference.SentinelBackupHost)
		}
		switch {
		case err == nil && report.Error != "":
			err = errors.New(report.Error)
		case err == nil && (report.ID == "" || report.Streaming && report.RecoveryPoint.Before(since)):
			err = errors.New("the backup is not current yet")
		}
		if err != nil && time.Since(since) > failureDelay {
			if failure := in.unitFailure(ctx, in.process()); failure != nil {
				return true, failure
			}
		}
		return err == nil, err
	})
	if err != nil {
		return fmt.Errorf("%w\nThe files are installed. See the log of %s, or run this command again to continue waiting", err, in.process().Unit())
	}
	in.say("%s has the backup %s, and is kept current.", in.b.Backup.Location, report.ID)
	return nil
}

// latestReport returns what `vedette backup run` has last told the sentinels about the bundle's location.
func (in *backupInstaller) latestReport(ctx context.Context, d *admin.Deployment) (*topology.BackupRecord, error) {
	if _, _, err := bundle.AskForMaster(ctx, d); err != nil {
		return nil, err
	}
	v, err := d.Any(ctx, "SENTINEL", "BACKUP-STATUS", in.b.Master)
	if err != nil {
		return nil, err
	}
	var backups topology.Backups
	_ = json.Unmarshal(v.Bytes(), &backups) // the reply is null before the first report
	for i := range backups.Records {
		if r := &backups.Records[i]; r.EveryMs > 0 && strings.TrimSuffix(r.Location, "/") == in.b.Backup.Location {
			return r, nil
		}
	}
	return nil, errors.New("the process has not reported to the sentinels yet")
}

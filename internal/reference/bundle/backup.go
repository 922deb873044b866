package bundle

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/reference"
)

// This file holds the backup bundle, which starts `vedette backup run` on one host.

// Files of the backup bundle, besides ProfileFile, CAFile and the two passwords. The last three are
// optional, and have the same path in the deployment directory.
const (
	BackupManifestFile = "backup.json"
	BackupCertFile     = "tls/backup.pem" // the certificate and its key
	RecipientFile      = "backup.pub"     // the age public key
	S3CredentialsFile  = "secrets/s3-credentials"
	S3CAFile           = "tls/s3-ca.crt"
)

// IdentityFile is the age private key in the deployment directory. It is in no bundle.
const IdentityFile = "secrets/backup.key"

// BackupConfigDir has a directory for each deployment that a host backs up.
const BackupConfigDir = "/etc/vedette-backup"

// BackupSpec says how a deployment is backed up.
type BackupSpec struct {
	Location  string `json:"location"` // an absolute directory, or s3://bucket/prefix
	Encrypted bool   `json:"encrypted"`
	// Store holds the options that select and address the store, by flag name.
	Store map[string]string `json:"store,omitempty"`
	// Options are further arguments of `vedette backup run`.
	Options []string `json:"options,omitempty"`
}

// plainWord matches what needs no quoting in a unit or a shell.
var plainWord = regexp.MustCompile(`^[A-Za-z0-9_./+:=,@\[\]-]+$`)

// IsDirectory reports whether the location is a directory of the backup host.
func (b *BackupSpec) IsDirectory() bool { return !strings.Contains(b.Location, "://") }

// Arguments returns the location and the options for `vedette backup run`.
func (b *BackupSpec) Arguments() []string {
	var store []string
	for name, value := range b.Store {
		store = append(store, "--"+name+"="+value)
	}
	slices.Sort(store)
	return slices.Concat([]string{b.Location}, store, b.Options)
}

// Validate returns an error unless a unit can hold the location and the options. It accepts nil.
func (b *BackupSpec) Validate() error {
	if b == nil {
		return nil
	}
	for _, word := range b.Arguments() {
		if !plainWord.MatchString(word) {
			return fmt.Errorf("the backup's location and options may contain only letters, digits and _ . / + : = , @ [ ] -; got %q", word)
		}
	}
	if b.IsDirectory() && (!filepath.IsAbs(b.Location) || filepath.Clean(b.Location) == "/") || !b.IsDirectory() && !strings.HasPrefix(b.Location, "s3://") {
		return fmt.Errorf("the backup location must be s3://bucket/prefix, or the absolute path of a directory on the backup host; got %q", b.Location)
	}
	return nil
}

// backupBundleName leaves bundles/backup.tar to a host that is named "backup".
func (s *Spec) backupBundleName(set string) string {
	if s.isFurther(set) {
		return "bundles/backup_of_" + set + ".tar"
	}
	if s.index("backup") >= 0 || slices.Contains(s.Retired, "backup") {
		return "bundles/backup_service.tar"
	}
	return "bundles/backup.tar"
}

// BackupBundlePath returns the path of a set's backup bundle.
func (d *Directory) BackupBundlePath(set string) string { return d.File(d.Spec.backupBundleName(set)) }

// HasBackupUser reports whether the running processes have the users that the backup host needs.
func (s *Spec) HasBackupUser() bool {
	return reference.AddedAfter(s.AppliedRevision)&reference.BackupHost == 0
}

// SetBackup makes Save write a backup bundle. files replaces S3CredentialsFile or S3CAFile; nil contents
// delete one. An encrypted backup gets a key unless the directory has one: a key is never
// deleted, because stored backups need it.
func (d *Directory) SetBackup(b BackupSpec, files map[string][]byte) error {
	if err := b.Validate(); err != nil {
		return err
	}
	d.Spec.Backup = &b
	return d.PrepareBackups(files)
}

// PrepareBackups is like SetBackup for the backups that the sets already have. They share the files and the key.
func (d *Directory) PrepareBackups(files map[string][]byte) error {
	for name, contents := range files {
		d.stage(name, contents)
	}
	key, err := d.OptionalFile(IdentityFile)
	if err != nil || !slices.ContainsFunc(d.Spec.Sets(), func(set Set) bool { return set.Backup != nil && set.Backup.Encrypted }) {
		return err
	}
	if key == nil {
		if public, _ := d.OptionalFile(RecipientFile); public != nil {
			return nil // the operator keeps the private key elsewhere
		}
		if key, err = generateBackupKey(false); err != nil {
			return err
		}
		d.stage(IdentityFile, key)
	}
	current, ok := parseBackupKey(key)
	if !ok {
		return fmt.Errorf("%s is not an age private key, as written by age-keygen", d.File(IdentityFile))
	}
	d.stage(RecipientFile, []byte(current.public+"\n"))
	return nil
}

// AddBackupKey makes [Directory.PrepareBackups] choose a new key of the current one's kind. The former ones stay,
// because stored backups need them.
func (d *Directory) AddBackupKey() error {
	former, err := d.OptionalFile(IdentityFile)
	if err == nil && former == nil {
		err = fmt.Errorf("there is no %s: the backups are not encrypted, or you keep their key elsewhere", d.File(IdentityFile))
	}
	if err != nil {
		return err
	}
	current, _ := parseBackupKey(former) // PrepareBackups reports a damaged file
	key, err := generateBackupKey(current.postQuantum)
	if err == nil {
		d.stage(IdentityFile, append(key, former...))
	}
	return err
}

func (d *Directory) stage(name string, contents []byte) {
	if d.unsaved == nil {
		d.unsaved = map[string][]byte{}
	}
	d.unsaved[name] = contents
}

// OptionalFile returns what a file will hold after Save, or nil if it is absent.
func (d *Directory) OptionalFile(name string) ([]byte, error) {
	if contents, staged := d.unsaved[name]; staged {
		return contents, nil
	}
	contents, err := os.ReadFile(d.File(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return contents, err
}

// BackupManifest is the content of BackupManifestFile.
type BackupManifest struct {
	ApplicationManifest
	Backup  BackupSpec `json:"backup"`
	Further bool       `json:"further,omitempty"` // Master is not the first set
}

// ParseBackupManifest parses and validates a BackupManifestFile.
func ParseBackupManifest(text []byte) (m BackupManifest, err error) {
	if _, err := ParseApplicationManifest(text); err != nil {
		return m, err
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return m, err
	}
	return m, m.Backup.Validate()
}

// Backup is the content of the backup bundle. It can read the deployment's data, but not its backups.
type Backup struct {
	BackupManifest
	Files Archive
}

func backupFiles() []string {
	return []string{BackupManifestFile, CAFile, BackupCertFile, string(reference.ServerBackupHost), string(reference.SentinelBackupHost), ProfileFile}
}

func optionalBackupFiles() []string { return []string{RecipientFile, S3CredentialsFile, S3CAFile} }

// FileNames returns the names of the files that the bundle may have, in the order of their installation: the
// manifest first, and the certificate last, because it tells vedette rotate that the others are in place.
func (*Backup) FileNames() []string {
	names := slices.DeleteFunc(slices.Concat(backupFiles(), optionalBackupFiles()), func(name string) bool { return name == BackupCertFile })
	return append(names, BackupCertFile)
}

// IsBackup reports whether a claims to be the backup bundle.
func (a Archive) IsBackup() bool { return len(a[BackupManifestFile]) > 0 }

// Backup returns the backup bundle that a holds.
func (a Archive) Backup() (b *Backup, err error) {
	if err := a.expect(backupFiles(), optionalBackupFiles()...); err != nil {
		return nil, err
	}
	b = &Backup{Files: a}
	if b.BackupManifest, err = ParseBackupManifest(a[BackupManifestFile]); err != nil {
		return nil, fmt.Errorf("%s: %w", BackupManifestFile, err)
	}
	if b.Backup.Encrypted && len(a[RecipientFile]) == 0 {
		return nil, fmt.Errorf("%s is missing", RecipientFile)
	}
	return b, nil
}

// Access returns the backup host's access to the deployment.
func (b *Backup) Access() (admin.Access, error) {
	return b.Files.access(BackupCertFile, reference.BackupHostUser, reference.SentinelBackupHost, reference.ServerBackupHost)
}

// backupBundle renders the backup bundle of the set in the view s, with a new certificate.
func (d *Directory) backupBundle(s *Spec, now time.Time) (Archive, error) {
	cert, key, err := d.issue(reference.BackupHostUser, nil, now)
	if err != nil {
		return nil, err
	}
	a := Archive{
		ProfileFile: s.profileText("", reference.BackupHostUser, reference.SentinelBackupHost, reference.ServerBackupHost, BackupCertFile, BackupCertFile),
		CAFile:      d.trustedPEM(), BackupCertFile: slices.Concat(cert, key),
	}
	for _, name := range []reference.Secret{reference.ServerBackupHost, reference.SentinelBackupHost} {
		a[string(name)] = []byte(d.Secrets[name] + "\n")
	}
	for name, used := range map[string]bool{RecipientFile: s.Backup.Encrypted, S3CredentialsFile: !s.Backup.IsDirectory(), S3CAFile: !s.Backup.IsDirectory()} {
		switch contents, err := d.OptionalFile(name); {
		case !used:
		case err != nil:
			return nil, err
		case len(contents) > 0:
			a[name] = contents
		case name == RecipientFile:
			return nil, fmt.Errorf("%s is missing; run vedette init --backup %s", d.File(name), s.Backup.Location)
		}
	}
	a[BackupManifestFile], err = json.MarshalIndent(BackupManifest{s.applicationManifest(), *s.Backup, s.further}, "", "  ")
	return a, err
}

package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/backup"
	"github.com/vedette-ha/vedette/cli/internal/apply"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/human"
)

// This file opens the backups of a deployment from vedette init, with the keys in its directory.

// useS3Files makes the directory's S3 keys and CA this process's, unless it has others.
func useS3Files(dir string) (err error) {
	keys, ca := filepath.Join(dir, bundle.S3CredentialsFile), filepath.Join(dir, bundle.S3CAFile)
	if isRegularFile(keys) && os.Getenv("AWS_SHARED_CREDENTIALS_FILE")+os.Getenv("AWS_PROFILE") == "" {
		err = os.Setenv("AWS_SHARED_CREDENTIALS_FILE", keys)
	}
	if isRegularFile(ca) && os.Getenv("AWS_CA_BUNDLE") == "" {
		err = cmp.Or(err, os.Setenv("AWS_CA_BUNDLE", ca))
	}
	return err
}

func s3OptionsOf(b *bundle.BackupSpec) backup.S3Options {
	return backup.S3Options{Endpoint: b.Store["s3-endpoint"], Region: b.Store["s3-region"], Addressing: b.Store["s3-addressing"],
		SSE: b.Store["s3-sse"], KMSKeyID: b.Store["s3-sse-kms-key-id"]}
}

// withDirectoryKeys returns c with the key, the store options and the S3 keys of a deployment directory, unless
// others are given. b may be nil.
func withDirectoryKeys(c *cli.Context, dir string, b *bundle.BackupSpec) (_ *cli.Context, err error) {
	own := flag.NewFlagSet("", flag.ContinueOnError) // the sets may have different stores
	for name, value := range cmp.Or(b, new(bundle.BackupSpec)).Store {
		if !c.IsSet(name) {
			own.String(name, "", "")
			err = cmp.Or(err, own.Set(name, value))
		}
	}
	if key := filepath.Join(dir, bundle.IdentityFile); isRegularFile(key) && takesValue(c.Command, "identity") {
		err = cmp.Or(err, c.Set("identity", key))
	}
	return cli.NewContext(c.App, own, c), cmp.Or(err, useS3Files(dir))
}

// isOnBackupHost reports whether b is in a directory that this machine reaches only through ssh.
func isOnBackupHost(c *cli.Context, b *deployfile.Backup) bool {
	return b != nil && b.Spec().IsDirectory() && b.Host.Name != "" && !b.Host.Manual && !service.IsLocal(c.Context, b.Host.Name)
}

// openOnBackupHost opens the directory of b for reading.
func openOnBackupHost(c *cli.Context, f *deployfile.File, b *deployfile.Backup, progress *progressLine) (*backup.Store, error) {
	return backup.OpenRemote(hostPool(c).Host(apply.AddressOf(f, b.Host)), b.Host.Name, b.To, backupOptions(c, progress))
}

// openBackupOfSet opens the backups of the set that a command's argument or --master names, or else of the only set
// that has any. It returns nil if the argument is a location, or if no file manages the deployment.
func openBackupOfSet(c *cli.Context, progress *progressLine) (*backup.Store, error) {
	name := c.Args().First()
	isInEnvironment := name == "" && os.Getenv(locationVariable) != ""
	if _, err := os.Stat(name); err == nil || strings.Contains(name, "/") || c.NArg() > 1 || isInEnvironment {
		return nil, nil
	}
	f, dir, err := fileOfCommand(c)
	if f == nil {
		return nil, err
	}
	set, err := selectBackedUpSet(f, cmp.Or(name, c.String("master")))
	if err != nil {
		return nil, err
	}
	if takesValue(c.Command, "master") && !c.IsSet("master") {
		err = c.Set("master", set.Name)
	}
	keyed, keyErr := withDirectoryKeys(c, dir, set.Backup.Spec())
	var s *backup.Store
	switch err = cmp.Or(err, keyErr); {
	case err != nil:
	case isOnBackupHost(c, set.Backup):
		s, err = openOnBackupHost(keyed, f, set.Backup, progress)
	default:
		s, err = openExistingStore(keyed, set.Backup.To, progress)
	}
	if err != nil {
		return nil, err
	}
	s.SetName(set.Name)
	return s, nil
}

func selectBackedUpSet(f *deployfile.File, name string) (selected deployfile.Set, err error) {
	var names []string
	for _, set := range f.Sets() {
		if set.Backup == nil {
			continue
		}
		names = append(names, set.Name)
		if set.Name == name || name == "" {
			selected = set
		}
	}
	switch {
	case len(names) == 0:
		return selected, usagef("no set in %s has a backup; name a location: a directory or s3://bucket/prefix", deployfile.Name)
	case name == "" && len(names) > 1:
		return selected, usagef("name a set with a backup (%s), or a location", human.List(names))
	case selected.Backup == nil:
		return selected, fmt.Errorf("%s is neither a location nor a set with a backup (%s)", name, human.List(names))
	}
	return selected, nil
}

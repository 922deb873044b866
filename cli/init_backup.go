package cli

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/backup"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file implements vedette init --backup.

func backupBundleFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "backup", Usage: "write a bundle that backs up to `LOCATION`: s3://bucket/prefix, or a directory of the backup host"},
		&cli.GenericFlag{Name: "backup-option", Value: new(repeated), Usage: "`OPTION` of vedette backup run, such as '--keep 14d'; may be repeated"},
		switchFlag("no-encrypt", "do not encrypt the backups, which then hold no password hashes"),
		s3CredentialsFlag(),
	}
}

func s3CredentialsFlag() cli.Flag {
	return &cli.StringFlag{Name: "s3-credentials", DefaultText: "$AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY",
		Usage: "AWS credentials `FILE` whose default profile has the backup host's keys"}
}

const backupIntro = "Start the backups on one host that is not a data server:"

// printBackupStep prints intro and how to install the backup bundle, if there is one.
func printBackupStep(std Streams, d *bundle.Directory, intro ...string) {
	var lines []string
	for _, set := range d.Spec.Sets() {
		if set.Backup != nil {
			lines = append(lines, installLine("BACKUP-HOST", d.BackupBundlePath(set.Name)))
		}
	}
	if len(lines) > 0 {
		_ = printLines(std.Out, slices.Concat([]string{""}, intro, lines)) // fails only if the output is closed
	}
}

// addBackupBundle adds a backup bundle to an existing deployment, or changes it.
func addBackupBundle(c *cli.Context, std Streams, d *bundle.Directory) error {
	notes, err := applyBackupFlags(c, d)
	if err != nil {
		return err
	}
	if !d.Spec.HasBackupUser() {
		return errors.New("an earlier version wrote this deployment, so it lacks the backup host's user. " +
			"Upgrade its hosts, run vedette init --update, and then run this command again")
	}
	if err := consultDeployment(c, std, d, "backup", d.Spec.Addrs(d.Spec.Ports.Sentinel)); err != nil {
		return err
	}
	if err := saveDeployment(d, false); err != nil {
		return err
	}
	printLinef(std.Out, "Wrote %s. Back up %s again: a rebuild needs its current files.", d.BackupBundlePath(d.Spec.Master), d.Path)
	printBackupStep(std, d, append(notes, backupIntro)...)
	return nil
}

// applyBackupFlags configures d's backup bundle if --backup is set, and returns what the operator must know.
// Options that are not given keep their values.
func applyBackupFlags(c *cli.Context, d *bundle.Directory) (notes []string, err error) {
	if !c.IsSet("backup") {
		return nil, nil
	}
	b := bundle.BackupSpec{Encrypted: true}
	if d.Spec.Backup != nil {
		b = *d.Spec.Backup
	}
	if b.Location = strings.TrimRight(c.String("backup"), "/"); b.IsDirectory() {
		b.Location, b.Store = path.Clean(c.String("backup")), nil
	}
	if c.IsSet("no-encrypt") {
		b.Encrypted = !c.Bool("no-encrypt")
	}
	if c.IsSet("backup-option") {
		b.Options = strings.Fields(strings.Join(repeatedValues(c, "backup-option"), " "))
	}
	if err := checkBackupOptions(b.Options); err != nil {
		return nil, usagef("--backup-option: %s", err)
	}
	var files map[string][]byte
	if strings.HasPrefix(b.Location, "s3://") {
		b.Store = storeSettings(c, b.Store)
		if err := cmp.Or(useStoreSettings(c, b.Store), checkStore(&b)); err != nil {
			return nil, err
		}
		if files, notes, err = s3Files(c, d, &b); err != nil {
			return nil, err
		}
	} else if c.IsSet("s3-credentials") || c.IsSet("s3-endpoint") || c.IsSet("s3-region") {
		return nil, usagef("the S3 options apply only to a location that starts with s3://")
	}
	if err := d.SetBackup(b, files); err != nil {
		return nil, err
	}
	if b.Encrypted {
		return append(notes, fmt.Sprintf("The backups are encrypted. Only %s can read them, and it is in no bundle.", d.File(bundle.IdentityFile))), nil
	}
	return append(notes, "The backups are not encrypted, so they hold no password hashes: a rebuild cannot bring back rotated passwords."), nil
}

// storeSettings returns kept with the storeFlags that are set, or that an AWS variable supplies.
func storeSettings(c *cli.Context, kept map[string]string) map[string]string {
	settings := map[string]string{
		"s3-endpoint": cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL")),
		"s3-region":   cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
	}
	maps.Copy(settings, kept) // the shell's variables may be meant for another store
	for _, f := range storeFlags() {
		if name := f.Names()[0]; c.IsSet(name) {
			settings[name] = fmt.Sprint(c.Value(name))
		}
	}
	maps.DeleteFunc(settings, func(_, value string) bool { return value == "" || value == "false" })
	return settings
}

// useStoreSettings gives the storeFlags that are not set the values of settings.
func useStoreSettings(c *cli.Context, settings map[string]string) error {
	for name, value := range settings {
		if c.IsSet(name) {
			continue
		}
		if err := c.Set(name, value); err != nil {
			return fmt.Errorf("the backup's option %s: %w", name, err)
		}
	}
	return nil
}

// checkStore returns an error if the location or the store's options are malformed. It sends no request,
// because only the backup host needs to reach the store.
func checkStore(b *bundle.BackupSpec) error {
	o := s3OptionsOf(b)
	o.InstanceMetadata = true                                                                                                  // so that this host needs no credentials
	if _, err := backup.Open(b.Location, backup.Options{S3: o}); err != nil && !strings.Contains(err.Error(), "AWS profile") { // nor a usable profile
		return err
	}
	return nil
}

// s3Files returns the credentials and the CA certificates for the backup host, where they change. It never
// takes the keys in ~/.aws, which are usually an administrator's.
func s3Files(c *cli.Context, d *bundle.Directory, b *bundle.BackupSpec) (files map[string][]byte, notes []string, err error) {
	files = map[string][]byte{}
	if name := os.Getenv("AWS_CA_BUNDLE"); name != "" {
		if files[bundle.S3CAFile], err = os.ReadFile(name); err != nil {
			return nil, nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
	}
	kept, err := d.OptionalFile(bundle.S3CredentialsFile)
	id, secret := strings.TrimSpace(os.Getenv("AWS_ACCESS_KEY_ID")), strings.TrimSpace(os.Getenv("AWS_SECRET_ACCESS_KEY"))
	switch {
	case err != nil:
	case c.IsSet("s3-credentials"):
		files[bundle.S3CredentialsFile], err = readS3Credentials(c.String("s3-credentials"))
	case b.Store["s3-instance-metadata"] != "":
		files[bundle.S3CredentialsFile] = nil
	case kept != nil:
		notes = []string{fmt.Sprintf("The bundle has the S3 keys in %s; --s3-credentials replaces them.", d.File(bundle.S3CredentialsFile))}
	case id != "" && secret != "" && os.Getenv("AWS_SESSION_TOKEN") == "":
		files[bundle.S3CredentialsFile], notes = s3Credentials(id, secret), []string{"The bundle has the S3 key " + id + ", from AWS_ACCESS_KEY_ID."}
	default:
		err = usagef("the backup host needs S3 keys that do not expire: pass --s3-credentials FILE, set AWS_ACCESS_KEY_ID and " +
			"AWS_SECRET_ACCESS_KEY without AWS_SESSION_TOKEN, or pass --s3-instance-metadata")
	}
	return files, notes, err
}

func s3Credentials(id, secret string) []byte {
	return fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", id, secret)
}

// readS3Credentials returns a credentials file with only the default profile's keys of the named one.
func readS3Credentials(name string) ([]byte, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("--s3-credentials: %w", err)
	}
	section, values := "[default]", map[string]string{}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "[") {
			section = line
		} else if key, value, _ := strings.Cut(line, "="); section == "[default]" {
			values[strings.ToLower(strings.TrimSpace(key))] = strings.TrimSpace(value)
		}
	}
	id, secret := values["aws_access_key_id"], values["aws_secret_access_key"]
	if id == "" || secret == "" || values["aws_session_token"] != "" {
		return nil, fmt.Errorf("the default profile in %s must have aws_access_key_id and aws_secret_access_key, and no session token, which would expire", name)
	}
	return s3Credentials(id, secret), nil
}

// checkBackupOptions returns an error unless options are a schedule that `vedette backup run` accepts.
func checkBackupOptions(options []string) error {
	command, set := backupRunCommand(Streams{}), flag.NewFlagSet("", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	var accepted []string
	for _, f := range command.Flags {
		name := f.Names()[0]
		if strings.HasPrefix(name, "keep") || slices.Contains([]string{"every", "no-stream", "encrypt-to", "wait", "timeout"}, name) {
			if accepted = append(accepted, "--"+name); f.Apply(set) != nil {
				return fmt.Errorf("the variable of --%s is invalid", name)
			}
		}
	}
	if err := set.Parse(options); err != nil || set.NArg() > 0 {
		return fmt.Errorf("expected %s, with their values; got %q", strings.Join(accepted, ", "), strings.Join(options, " "))
	}
	c := cli.NewContext(cli.NewApp(), set, nil)
	c.Command = command
	if every, err := parsePeriod("--every", c.String("every")); err != nil || every < time.Second {
		return cmp.Or(err, errors.New("--every must be at least 1s"))
	}
	recipients := repeatedValues(c, "encrypt-to")
	if slices.ContainsFunc(recipients, func(r string) bool { return !strings.HasPrefix(r, "age1") && slices.Contains(options, r) }) {
		return errors.New("--encrypt-to takes a public key (age1…) here, because the backup host lacks this host's files")
	}
	_, keyErr := backup.Open("/", backup.Options{EncryptTo: recipients})
	_, err := parseRetention(c, defaultKeep)
	return cmp.Or(keyErr, err)
}

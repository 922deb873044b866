package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/apply"
	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/gate"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

func applyCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "apply",
		Usage:        "install, upgrade or change a deployment over ssh, so that it matches vedette.yaml",
		UsageText:    "vedette apply [--dry-run] [option ...]\nvedette apply --renew\nvedette apply --rotate admin|internal|ca [--finish]\nvedette apply --rotate backup",
		Description:  applyDescription,
		OnUsageError: badUsage,
		Flags: append(deploymentFileFlags(),
			switchFlag("dry-run", "check the hosts and show the plan, without changing anything"),
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, DisableDefaultText: true, Usage: "skip the confirmation prompt"},
			switchFlag("json", "print the outcome as JSON, and progress on standard error"),
			switchFlag("upgrade", "give all hosts this binary, if the file names no binary or package"),
			switchFlag("renew", "issue new certificates for all hosts and clients"),
			&cli.StringFlag{Name: "rotate", Usage: "add new credentials of a `KIND`: admin, internal, ca, or backup for the key of later backups"},
			switchFlag("finish", "with --rotate, revoke the old credentials"),
			switchFlag("overwrite", "restore the file's settings, users and zones where they were changed outside it"),
			switchFlag("spread", "spread the masters of the sets and shards evenly over the hosts"),
			s3CredentialsFlag(),
			&cli.DurationFlag{Name: "wait", Value: 10 * time.Minute, Usage: "`TIME` allowed for each step, counted from the last progress"},
			&cli.StringSliceFlag{Name: "ignore", Usage: "restart and remove hosts despite findings of `KIND,...`"},
			switchFlag("allow-downtime", "proceed although writes stop while a server restarts"),
			switchFlag("skip-checks", "install on a host although its network, clock, disk or memory fails the checks"),
			switchFlag("force", "accept the removal of sets or, if the run removes none, every loss of keys, backups, persistence or service; see --accept"),
			switchFlag("accept-outdated", "use an outdated copy of the deployment directory, because the current one is lost"),
			switchFlag("schema", "print the JSON Schema of the file")),
		Action: func(c *cli.Context) error {
			if c.Bool("schema") {
				_, err := std.Out.Write(deployfile.Schema())
				return err
			}
			return reportApply(c, std)
		},
	}
}

const applyDescription = `Checks every host, shows the steps that make the deployment match the file, and asks. It then
runs one step at a time, and restarts or removes a host only while the deployment is healthy.
After a failure or an interruption, run it again. A second run changes nothing.

    hosts: [db1.example.com@eu-1a, db2.example.com@eu-1b, db3.example.com@eu-1c]
    applications: [app1.example.com]
    package: vedette_VERSION_amd64.deb
    sets:
      orders:
        settings: {maxmemory: 4gb, down-after-milliseconds: 3000}
        users: {reports: "+@read +@connection ~orders:*"}
        backup: {host: backup1.example.com, to: s3://backups/orders, keep: 14d}
      sessions: {kind: cache}
      events: {shards: 3}

vedette init writes such a file. The secrets are in the deployment directory beside it. If either
is missing, apply creates it. ssh must log in without a prompt, as root or as a user with sudo.

With operators in the file, the hosts keep that directory, encrypted, and each run fetches it.
Ports that this machine cannot reach are reached through ssh.

With deleted-lines: revert, deleting a setting or a user undoes it. An effect such as evicted keys
or deleted backups needs --accept with its ID. What vedette config or vedette user has changed is
shown and kept. The exit status is 0 if no step has failed or is blocked.`

// applyOutcome is the output of vedette apply --json.
type applyOutcome struct {
	outcome
	apply.Result
}

func reportApply(c *cli.Context, std Streams) error {
	if !c.Bool("json") {
		_, err := runApply(c, std)
		return err
	}
	recorded, text := std, &transcript{progress: std.Err}
	recorded.Out = text
	r, err := runApply(c, recorded)
	r.Steps, r.Pending = append([]plan.Step{}, r.Steps...), append([]plan.Step{}, r.Pending...) // to encode as []
	r.Effects = append([]plan.Effect{}, r.Effects...)
	r.Drift, r.Notes = append([]plan.Drift{}, r.Drift...), append([]string{}, r.Notes...)
	return cmp.Or(err, writeJSON(std.Out, applyOutcome{outcomeOf("apply", err, text), r}))
}

func runApply(c *cli.Context, std Streams) (r apply.Result, err error) {
	o := applyOptions(c, std, "Apply?")
	o.Policy = gate.Policy{AllowDowntime: c.Bool("allow-downtime"), Ignore: c.StringSlice("ignore")}
	o.Renew, o.Overwrite, o.SkipChecks = c.Bool("renew"), c.Bool("overwrite"), c.Bool("skip-checks")
	if o.Consent, err = parseConsent(c); err != nil {
		return r, err
	}
	o.AcceptOutdated, o.Spread = c.Bool("accept-outdated"), c.Bool("spread")
	if o.Rotation = (plan.Rotation{Kind: bundle.RotationKind(c.String("rotate")), Step: bundle.StepAdd, Early: true}); c.Bool("finish") {
		o.Rotation.Step, o.Rotation.End = bundle.StepRevoke, true
	}
	switch {
	case c.Args().Present():
		return r, usagef("apply takes no positional arguments; name a file with --file (see vedette apply --help)")
	case c.String("rotate") == "backup" && c.Bool("finish"):
		return r, usagef("--rotate backup has no second step: the former keys stay, because stored backups need them")
	case c.String("rotate") == "backup":
		o.Rotation, o.NewBackupKey = plan.Rotation{}, true
	case (c.IsSet("rotate") || c.Bool("finish")) && !slices.Contains(bundle.RotationKinds(), o.Rotation.Kind):
		return r, usagef("name what to rotate: --rotate admin, internal, ca or backup (see vedette apply --help)")
	}
	if err := checkGateOptions(&gate.Options{Policy: o.Policy, Wait: o.Wait}); err != nil {
		return r, err
	}
	in, err := openDeploymentFile(c, std)
	if err != nil {
		return r, err
	}
	defer in.unlock()
	o.File, o.Team = in.file, in.team
	if err := cmp.Or(selectSoftware(c, &o), selectS3Files(c, std, in.dir, &o)); err != nil {
		return r, err
	}
	serial, unused := in.dir.Spec.Serial, !in.dir.Spec.Hosts[0].Join
	if r, err = apply.Run(c.Context, in.dir, o); err != nil {
		return r, err
	}
	if o.DryRun {
		return r, printLines(std.Out, []string{"Dry run: nothing was changed."})
	}
	if in.dir.Spec.Serial != serial && len(in.file.Operators) == 0 {
		printLinef(std.Out, "Back up %s, and keep it private: it holds the CA key and all passwords.", in.dir.Path)
	}
	if printNextRotationStep(std, in, o.Rotation); unused && slices.ContainsFunc(r.Steps, func(s plan.Step) bool { return s.Action == plan.Install }) {
		err = printEntryPoints(std, in.dir)
	}
	return r, err
}

// applyOptions returns what apply and uninstall have in common.
func applyOptions(c *cli.Context, std Streams, question string) apply.Options {
	return apply.Options{Goal: plan.Goal{Version: buildVersion()}, Pool: hostPool(c), Wait: c.Duration("wait"), DryRun: c.Bool("dry-run"), Progress: linePrinter(std),
		Confirm: func() error {
			if yes, err := confirmRestore(c, std, question); !yes {
				return cmp.Or(err, errors.New("not confirmed"))
			}
			return nil
		}}
}

func selectSoftware(c *cli.Context, o *apply.Options) (err error) {
	f := o.File
	switch o.Upgrade = c.Bool("upgrade") || f.Binary+f.Package != ""; {
	case c.Bool("upgrade") && f.Binary+f.Package != "":
		return usagef("the file selects %s; to upgrade, change that line, and omit --upgrade", f.Binary+f.Package)
	case f.Binary != "":
		o.Software, err = apply.Binary(c.Context, f.Binary)
	case f.Package != "":
		o.Software, err = apply.Package(c.Context, f.Package)
	default:
		o.Software, err = apply.RunningSoftware(o.Version)
	}
	return err
}

// selectS3Files finds the backup host's keys, if the backup is new or changes.
func selectS3Files(c *cli.Context, std Streams, d *bundle.Directory, o *apply.Options) error {
	var b *deployfile.Backup
	given := c.IsSet("s3-credentials")
	for _, set := range o.File.Anchored(d.Spec.Master).Sets() {
		if old, _ := d.Spec.Set(set.Name); set.Backup != nil && !set.Backup.Spec().IsDirectory() && (given || !set.Backup.Describes(old.Backup)) {
			b = set.Backup
		}
	}
	if b == nil && given {
		return usagef("--s3-credentials applies only to a backup to s3://")
	} else if b == nil {
		return nil
	}
	files, notes, err := s3Files(c, d, b.Spec())
	if err != nil {
		return errors.New(strings.Replace(err.Error(), "pass --s3-instance-metadata", "give the backup s3-instance-metadata: true", 1))
	}
	kept, _ := d.OptionalFile(bundle.S3CredentialsFile) // s3Files has read it
	o.BackupFiles, o.NewS3Keys = files, given && !bytes.Equal(kept, files[bundle.S3CredentialsFile])
	return printLines(std.Out, notes)
}

func printNextRotationStep(std Streams, in *deploymentInput, goal plan.Rotation) {
	d := in.dir
	if goal.Kind == "" || d.Spec.Rotation == nil {
		return
	}
	manual := "Update anything that you have given these passwords yourself. The new ones are in " + d.File("secrets") + "."
	if goal.Kind == bundle.RotateCA {
		manual = fmt.Sprintf("Have applications that connect directly load the new files in %s and %s, and update any copy of the profile. "+
			"Applications behind a local proxy need nothing.", d.File(bundle.ApplicationDir+"/tls"), d.File(bundle.ClientsDir))
	}
	printLinef(std.Out, "\nThe old and the new credentials are both valid. %s\nThen revoke the old ones:\n  %s --rotate %s --finish", manual, in.command, goal.Kind)
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/apply"
	"github.com/vedette-ha/vedette/cli/internal/rotate"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

func rotateCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "rotate",
		Usage:        "replace the administrator's passwords, the internal secrets or the CA of a deployment from vedette init",
		UsageText:    "vedette rotate admin|internal [--finish] [option ...]\nvedette rotate ca [--reissue|--finish] [option ...]\nvedette rotate",
		Description:  rotateDescription,
		OnUsageError: badUsage,
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "dir", Value: "vedette-deploy", EnvVars: []string{"VEDETTE_DEPLOY_DIR"}, Usage: "deployment `DIRECTORY`"},
			switchFlag("reissue", "with ca, issue all certificates from the new CA"),
			switchFlag("finish", "revoke the old passwords or the old CA"),
			switchFlag("ssh", "install the hosts' bundles over ssh: as root, or as vedette.yaml says"),
			&cli.StringFlag{Name: "install-command", Usage: "shell `TEMPLATE` that installs the bundle on its standard input on {host}, instead of --ssh"},
			&cli.DurationFlag{Name: "wait", Value: 30 * time.Second, Usage: "`TIME` to wait for processes to report an installed bundle"},
			switchFlag("force", "continue although a proxy, the backup host or a process outside the directory may be locked out"),
		}, teamFlags()...),
		Action: func(c *cli.Context) error { return runRotate(c, std) },
	}
}

const sshInstall = "ssh root@{host} vedette install -"

const rotateDescription = `Adds a new value, switches everything to it, and revokes the old one. Nothing restarts.

  admin     the passwords of admin on data servers, sentinels and dashboards
  internal  the cluster secret, and the passwords of sentinels, replicas, proxies and backups
  ca        the CA and all certificates

Each command updates the deployment directory, prints what to do next, and can be repeated.
It refuses while a host is down, or while a host, a proxy or the backup host lacks the previous
step. Without an argument, it shows the rotation in progress.

    vedette rotate admin --ssh
    vedette rotate admin --finish

vedette apply --rotate runs the same steps, and also installs the application and backup bundles.
To change the applications' password, use vedette rotate-password.`

func runRotate(c *cli.Context, std Streams) error {
	o := apply.RotateOptions{Step: bundle.StepAdd,
		Options: rotate.Options{Kind: bundle.RotationKind(c.Args().First()), Wait: c.Duration("wait"), Force: c.Bool("force"), Progress: linePrinter(std)}}
	switch {
	case c.NArg() > 1 || !slices.Contains(bundle.RotationKinds(), o.Kind) && (c.NArg() == 1 || c.Bool("finish") || c.Bool("reissue")):
		return usagef("name what to rotate: admin, internal or ca (see vedette rotate --help)")
	case c.Bool("reissue") && (o.Kind != bundle.RotateCA || c.Bool("finish")):
		return usagef("--reissue applies only to vedette rotate ca, and comes before --finish")
	case c.Bool("ssh") && c.IsSet("install-command"):
		return usagef("--ssh cannot be combined with --install-command")
	case o.Wait <= 0:
		return usagef("--wait must be positive (see vedette rotate --help)")
	case c.Bool("reissue"):
		o.Step = bundle.StepSwitch
	case c.Bool("finish"):
		o.Step = bundle.StepRevoke
	}
	d, unlock, err := lockForChange(c, std)
	if err != nil {
		return err
	}
	defer unlock()
	if o.Install, err = bundleInstaller(c, std, d); err != nil {
		return err
	}
	switch r := d.Spec.Rotation; {
	case r == nil && (o.Kind == "" || o.Step == bundle.StepRevoke):
		return errors.Join(d.EndRotation(time.Now()), printLines(std.Out, []string{"No rotation is in progress."}))
	case o.Kind == "":
		return printLines(std.Out, []string{"A rotation is in progress. To repeat its current step, and to see what is left to do:", "  " + rotateLine(c, r.Kind, r.Step)})
	case r != nil && r.Kind != o.Kind:
		return fmt.Errorf("another rotation is in progress; continue it with: %s", rotateLine(c, r.Kind, r.Step))
	case r == nil && o.Step > bundle.StepAdd:
		return fmt.Errorf("no rotation is in progress; begin with: %s", rotateLine(c, o.Kind, bundle.StepAdd))
	case r != nil && o.Step > r.Step+1:
		return fmt.Errorf("a step is missing; first run: %s", rotateLine(c, o.Kind, r.Step+1))
	case r == nil && d.Spec.AppliedRevision != reference.Revision():
		return errors.New("an earlier version wrote this deployment; upgrade it, and run vedette init --update first")
	}
	lagging, err := apply.Rotate(c.Context, d, o)
	if refusal, ok := errors.AsType[rotate.LaggingError](err); ok {
		printPendingInstalls(std, d, refusal.Lagging)
		if len(refusal.Hosts) == 0 {
			err = fmt.Errorf("%w\nIf that no longer matters, or you update it yourself, add --force", err)
		}
	}
	if err != nil {
		return fmt.Errorf("%w\nThe command can be run again", err)
	}
	return printRotationResult(c, std, d, o.Kind, lagging)
}

// lockDirectory keeps other commands from changing a deployment directory, if that exists.
func lockDirectory(path string) (unlock func(), err error) {
	lock, err := os.Open(path)
	if err == nil && errors.Is(syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		lock.Close()
		return nil, fmt.Errorf("another vedette rotate, init or apply is using %s", path)
	}
	return func() { lock.Close() }, nil
}

// lockDeployment opens and locks a deployment directory.
func lockDeployment(path string) (d *bundle.Directory, unlock func(), err error) {
	if unlock, err = lockDirectory(path); err != nil {
		return nil, nil, err
	}
	if d, err = bundle.Open(path); err == nil {
		return d, unlock, nil
	}
	unlock()
	if errors.Is(err, bundle.ErrNoDeployment) {
		err = fmt.Errorf("%w; name the directory that vedette init created with --dir", err)
	}
	return nil, nil, err
}

// bundleInstaller returns what --ssh or --install-command selects, or nil.
func bundleInstaller(c *cli.Context, std Streams, d *bundle.Directory) (func(context.Context, string) error, error) {
	template := c.String("install-command")
	if c.Bool("ssh") {
		return sshInstaller(c, std, d), nil
	} else if !c.IsSet("install-command") {
		return nil, nil
	}
	expand := func(host string) (string, error) {
		return service.Expand(template, service.Process{Role: service.Sentinel, Addr: bundle.Addr(host, d.Spec.Ports.Sentinel)})
	}
	if _, err := expand(d.Spec.Hosts[0].Name); err != nil || !strings.Contains(template, "{host}") && !strings.Contains(template, "{name}") {
		return nil, usagef("--install-command needs the placeholder {host} or {name}, as in '%s'", sshInstall)
	}
	return func(ctx context.Context, host string) error {
		command, err := expand(host)
		if err != nil {
			return err
		}
		archive, err := os.Open(d.BundlePath(host))
		if err != nil {
			return err
		}
		defer archive.Close()
		cmd := exec.CommandContext(ctx, "sh", "-c", command)
		cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = archive, std.Out, std.Err, time.Second
		return cmd.Run()
	}, nil
}

func sshInstaller(c *cli.Context, std Streams, d *bundle.Directory) func(context.Context, string) error {
	file := managingFile(d.Path)
	return func(ctx context.Context, name string) error {
		address := memberAddress(file, name)
		if file == nil || !apply.WasApplied(d) { // the file of init says nothing about ssh
			address.User = cmp.Or(address.User, "root")
		}
		h := hostPool(c).Host(address)
		h.Progress = linePrinter(std)
		return h.Install(ctx, "vedette", d.BundlePath(name))
	}
}

// rotateLine returns the command that performs a step, with the options of this one.
func rotateLine(c *cli.Context, kind bundle.RotationKind, step bundle.RotationStep) string {
	line := "vedette rotate " + string(kind)
	switch {
	case step == bundle.StepRevoke:
		line += " --finish"
	case step == bundle.StepSwitch && kind == bundle.RotateCA:
		line += " --reissue"
	}
	if c.IsSet("dir") {
		line += " --dir " + shellquote.Quote(c.String("dir"))
	}
	switch {
	case kind != bundle.RotateCA && step == bundle.StepRevoke: // it has no bundles to install
	case c.Bool("ssh"):
		line += " --ssh"
	case c.IsSet("install-command"):
		line += " --install-command " + shellquote.Quote(c.String("install-command"))
	}
	return line
}

func printPendingInstalls(std Streams, d *bundle.Directory, l rotate.Lagging) {
	printInstallSteps(std, d, l.Hosts)
	if l.Backup {
		printBackupStep(std, d, "Install the new bundle on the backup host:")
	}
	if l.Proxies {
		_ = printApplicationStep(std, d, "Install the new bundle on each application host:") // the caller reports a closed output
	}
}

func printRotationResult(c *cli.Context, std Streams, d *bundle.Directory, kind bundle.RotationKind, l rotate.Lagging) error {
	direct := d.File(bundle.ApplicationDir + "/tls")
	if d.Spec.Rotation == nil {
		done := "The old passwords are revoked."
		if kind == bundle.RotateCA {
			done = "The old CA is no longer trusted. Copy " + direct + " to the applications that connect directly, so that they drop it too."
		}
		return printLines(std.Out, []string{done, "Open connections stay open. Back up " + d.Path + " again: earlier copies no longer work."})
	}
	if kind == bundle.RotateCA {
		printLinef(std.Out, "Step %d of 3: the bundles %s.", d.Spec.Rotation.Step,
			[]string{"trust the old and the new CA", "have certificates from the new CA, and trust both", "trust only the new CA"}[d.Spec.Rotation.Step-bundle.StepAdd])
	} else {
		printLinef(std.Out, "All processes accept the old and the new passwords. %s and its bundles have the new ones.", d.Path)
	}
	// A proxy or a backup host that is stopped, or not installed yet, needs the bundle too.
	step := d.Spec.Rotation.Step
	l.Proxies, l.Backup = kind != bundle.RotateAdmin, kind != bundle.RotateAdmin
	printPendingInstalls(std, d, l)
	var manual string
	switch {
	case kind == bundle.RotateAdmin:
		manual = "Update any copy of the profile or of its passwords that you have made, as for a drill or an exporter. The new ones are in " + d.File("secrets") + "."
	case kind == bundle.RotateInternal:
		manual = "Update any replica or other process that you have given one of these passwords. The new ones are in " + d.File("secrets") + "."
	case step != bundle.StepRevoke:
		manual = "Copy " + direct + " to the applications that connect directly, and have them load it. Also update any copy of the profile.\n" +
			"This is not checked, and the next step locks out those that lack it."
		if _, err := os.Stat(d.File(bundle.ClientsDir)); err == nil && step == bundle.StepSwitch {
			manual += " The same applies to the new certificates in " + d.File(bundle.ClientsDir) + "."
		}
	}
	if manual != "" {
		printLinef(std.Out, "\n%s", manual)
	}
	return printLines(std.Out, []string{"", "Then run:", "  " + rotateLine(c, kind, min(step+1, bundle.StepRevoke))})
}

package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/apply"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// This file finds, reads and writes vedette.yaml.

func deploymentFileFlags() []cli.Flag {
	return append([]cli.Flag{
		&cli.StringFlag{Name: "file", Aliases: []string{"f"}, DefaultText: deployfile.Name, Usage: "`FILE` that describes the deployment"},
		&cli.StringFlag{Name: "dir", EnvVars: []string{"VEDETTE_DEPLOY_DIR"}, DefaultText: deployfile.DefaultDirectory + ", beside the file", Usage: "deployment `DIRECTORY`"},
	}, teamFlags()...)
}

// fileOf returns the path of the file that init writes for a deployment directory. It is not inside, since
// the directory must stay out of git.
func fileOf(dir string) string {
	switch dir = filepath.Clean(dir); filepath.Base(dir) {
	case deployfile.DefaultDirectory:
		return filepath.Join(filepath.Dir(dir), deployfile.Name)
	case ".", "..":
		return filepath.Join(dir, deployfile.Name)
	}
	return dir + ".yaml"
}

func applyLine(file string) string {
	if file == deployfile.Name {
		return "vedette apply"
	}
	return "vedette apply --file " + shellquote.Quote(file)
}

// deploymentInput is a file with its locked directory.
type deploymentInput struct {
	file    *deployfile.File
	dir     *bundle.Directory
	team    *apply.Team
	unlock  func()
	command string // that applies them
}

// openDeploymentFile reads the file and the directory. If only one exists, it derives the other.
func openDeploymentFile(c *cli.Context, std Streams) (in *deploymentInput, err error) {
	dir := c.String("dir")
	path := cmp.Or(c.String("file"), fileOf(cmp.Or(dir, deployfile.DefaultDirectory)))
	in = &deploymentInput{command: applyLine(path)}
	if dir != "" {
		in.command += " --dir " + shellquote.Quote(dir)
	}
	if in.file, err = readDeploymentFile(path); err == nil {
		dir = cmp.Or(dir, in.file.Directory)
	} else if !errors.Is(err, fs.ErrNotExist) || c.IsSet("file") {
		return nil, err
	}
	dir = cmp.Or(dir, filepath.Join(filepath.Dir(path), deployfile.DefaultDirectory))
	if in.file != nil {
		if in.team, err = fetchDirectory(c, std, in.file, dir); err != nil {
			return nil, err
		}
	}
	switch in.dir, in.unlock, err = lockDeployment(dir); {
	case errors.Is(err, bundle.ErrNoDeployment) && in.file == nil:
		return nil, fmt.Errorf("there is no %s; write one with vedette init HOST HOST HOST, or name it with --file", path)
	case errors.Is(err, bundle.ErrNoDeployment):
		in.unlock = func() {}
		in.dir, err = bundle.New(dir, in.file.Spec(), time.Now())
	case err == nil && in.file == nil:
		if in.file, err = adoptDeployment(c, std, path, in.dir); err != nil {
			in.unlock()
		}
	}
	return in, err
}

// adoptDeployment writes the file for a deployment that has never had one.
func adoptDeployment(c *cli.Context, std Streams, path string, d *bundle.Directory) (*deployfile.File, error) {
	if apply.WasApplied(d) { // a new file would lack the application hosts, and so remove them
		return nil, fmt.Errorf("there is no %s, but a file has been applied from %s; name it with --file", path, d.Path)
	}
	f := apply.Describe(c.Context, d)
	if c.Bool("dry-run") || c.Command.Name != "apply" {
		printLinef(std.Out, "There is no %s. Using the hosts of %s.", path, d.Path)
		return f, nil
	}
	if err := writeDeploymentFile(path, d, f); err != nil {
		return nil, err
	}
	printLinef(std.Out, "Wrote %s, which describes the deployment of %s. Add its application hosts and its backup host.", path, d.Path)
	return f, nil
}

// readDeploymentFile returns a file whose paths are relative to the working directory.
func readDeploymentFile(path string) (*deployfile.File, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	f, err := deployfile.Parse(text, deployfile.Checks{MasterOption: checkMasterOption, Backup: checkBackupSpec, User: func(name string, rules []string) error {
		return acl.New(frontend.RoleServer.ACL()).SetLine(acl.Line{Name: name, Rules: rules})
	}})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, p := range []*string{&f.Directory, &f.Binary, &f.Package, &f.SSH.Config} {
		if rest, inHome := strings.CutPrefix(*p, "~/"); inHome {
			*p = filepath.Join(os.Getenv("HOME"), rest)
		} else if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(filepath.Dir(path), *p)
		}
	}
	return f, nil
}

func checkBackupSpec(b *bundle.BackupSpec) error {
	if err := checkBackupOptions(b.Options); err != nil || b.IsDirectory() {
		return err
	}
	return checkStore(b)
}

// writeDeploymentFile never replaces a file.
func writeDeploymentFile(path string, d *bundle.Directory, f *deployfile.File) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s exists, and was kept", path)
	}
	if dir, err := filepath.Rel(fscheck.Abs(filepath.Dir(path)), fscheck.Abs(d.Path)); err == nil && dir != deployfile.DefaultDirectory {
		f.Directory = dir
	}
	f.RevertsDeleted = true
	return cmp.Or(d.WriteFile(deployfile.SchemaFile, deployfile.Schema()), atomicfile.WriteBytes(path, atomicfile.Options{Perm: 0o644}, f.Text()))
}

// refersTo reports whether dir, which need not exist, is the directory of the file f, which was read from path.
func refersTo(f *deployfile.File, path, dir string) bool {
	named := cmp.Or(f.Directory, filepath.Join(filepath.Dir(path), deployfile.DefaultDirectory))
	a, _ := os.Stat(named)
	b, _ := os.Stat(dir)
	return os.SameFile(a, b) || fscheck.Abs(named) == fscheck.Abs(dir)
}

// amendDeploymentFile repeats a change of the directory in its file, if it has one.
func amendDeploymentFile(std Streams, d *bundle.Directory, before *deployfile.File) {
	path := fileOf(d.Path)
	text, err := os.ReadFile(path)
	if f, invalid := readDeploymentFile(path); invalid == nil && !refersTo(f, path, d.Path) {
		err = fmt.Errorf("%s is for another directory", path)
	}
	if errors.Is(err, fs.ErrNotExist) && !apply.WasApplied(d) {
		return
	}
	var amended []byte
	if err == nil {
		amended, err = deployfile.Amend(text, before, deployfile.FromSpec(&d.Spec))
	}
	if err == nil && !bytes.Equal(text, amended) {
		if err = atomicfile.WriteBytes(path, atomicfile.Options{Perm: 0o644}, amended); err == nil {
			printLinef(std.Out, "\nUpdated %s. %s installs the bundles over ssh.", path, applyLine(path))
		}
	}
	if err != nil {
		printLinef(std.Err, "Warning: make the same change in the deployment's file, or vedette apply will undo it (%v).", err)
	}
}

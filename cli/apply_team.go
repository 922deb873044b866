package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/vedette-ha/vedette/backup"
	"github.com/vedette-ha/vedette/cli/internal/apply"
	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// This file finds an operator's private key, and fetches the deployment directory with it.

func teamFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "operator-key", EnvVars: []string{"VEDETTE_OPERATOR_KEY"}, DefaultText: "~/" + strings.Join(usualKeyFiles(), ", ~/"),
			Usage: "`FILE` with your private key, if the file has operators"},
		&cli.StringSliceFlag{Name: "accept", Usage: "consent to the effect with this `ID`, as the plan or a refusal names it; may be repeated"},
	}
}

// usualKeyFiles returns where ssh-keygen, and the users of age, keep a key in their home directory.
func usualKeyFiles() []string {
	return []string{".ssh/id_ed25519", ".ssh/id_rsa", ".config/age/keys.txt", ".config/sops/age/keys.txt"}
}

// parseConsent reads --accept and --force.
func parseConsent(c *cli.Context) (plan.Consent, error) {
	consent := plan.Consent{Accept: c.StringSlice("accept"), Force: c.Bool("force")}
	for _, id := range consent.Accept {
		if kind, subject, _ := strings.Cut(id, ":"); subject == "" || !slices.Contains(plan.Losses(), plan.Loss(kind)) {
			return consent, usagef("--accept requires the ID of an effect, such as %s; got %q. The plan shows them", plan.DeleteBackups.Of("orders"), id)
		}
	}
	return consent, nil
}

// fetchDirectory brings the directory of a file up to date, if it has operators.
func fetchDirectory(c *cli.Context, std Streams, f *deployfile.File, dir string, locations ...string) (*apply.Team, error) {
	consent, err := parseConsent(c)
	if err != nil {
		return nil, err
	}
	unlock, err := lockDirectory(dir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	team := &apply.Team{File: f, Dir: dir, Pool: hostPool(c), Progress: linePrinter(std),
		Identify: func(keys []operators.Key) (*operators.Identity, error) { return findIdentity(c, std, keys) },
		OpenBucket: func(b *deployfile.Backup) (apply.Bucket, error) {
			if err := useS3Files(dir); err != nil {
				return nil, err
			}
			return backup.Open(b.To, backup.Options{S3: s3OptionsOf(b.Spec())})
		}}
	return team, team.Fetch(c.Context, apply.FetchOptions{Trust: plan.Trust{Consent: consent, AcceptOutdated: c.Bool("accept-outdated")}, Locations: locations})
}

// lockForChange opens the directory in --dir for a command other than apply, as the file that manages it says.
func lockForChange(c *cli.Context, std Streams) (*bundle.Directory, func(), error) {
	dir := c.String("dir")
	f := managingFile(dir)
	if f != nil && len(f.Operators) > 0 {
		var locations []string
		for _, from := range repeatedValues(c, "from") {
			locations = append(locations, from, from[strings.Index(from, "=")+1:])
		}
		if _, err := fetchDirectory(c, std, f, dir, locations...); err != nil {
			return nil, nil, err
		}
	}
	d, unlock, err := lockDeployment(dir)
	if err != nil || f == nil {
		return d, unlock, err
	}
	if apply.WasApplied(d) {
		d.Dial = route(c, f, d.Spec.Addrs(d.Spec.Ports.Sentinel), d.Spec.ServerAddrs())
	}
	return d, func() {
		unlock()
		if len(f.Operators) > 0 && !c.Bool("dry-run") {
			printLinef(std.Out, "\nThe other operators get any change of %s from your next vedette apply.", dir)
		}
	}, nil
}

// findIdentity returns the private key of the first of keys that this user has.
func findIdentity(c *cli.Context, std Streams, keys []operators.Key) (*operators.Identity, error) {
	paths := []string{c.String("operator-key")}
	if paths[0] == "" {
		paths = usualKeyFiles()
		for i := range paths {
			paths[i] = filepath.Join(os.Getenv("HOME"), paths[i])
		}
	}
	var own []operators.Locked
	for _, path := range paths {
		text, err := os.ReadFile(path)
		var found []operators.Locked
		if err == nil {
			found, err = operators.ParseIdentities(text, func() ([]byte, error) { return askPassphrase(std, path) })
		}
		if err == nil {
			own = append(own, found...)
		} else if c.String("operator-key") != "" {
			return nil, fmt.Errorf("--operator-key: %w", err)
		}
	}
	var names []string
	for _, key := range keys {
		if i := slices.IndexFunc(own, func(l operators.Locked) bool { return l.Public == key.Public }); i >= 0 {
			return own[i].Unlock()
		}
		names = append(names, key.Name())
	}
	return nil, fmt.Errorf("the operators are %s, but %s has none of their private keys. Name yours with --operator-key or VEDETTE_OPERATOR_KEY; "+
		"an ssh agent cannot decrypt", human.List(names), cmp.Or(c.String("operator-key"), "your home directory"))
}

func askPassphrase(std Streams, path string) ([]byte, error) {
	in, isFile := std.In.(*os.File)
	if !isFile || !screen.IsTerminal(in) {
		return nil, errors.New(path + " has a passphrase, and there is no terminal to ask for it; give automation a key of its own")
	}
	fmt.Fprintf(std.Err, "Passphrase for %s: ", path)
	defer fmt.Fprintln(std.Err)
	return term.ReadPassword(int(in.Fd()))
}

package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/apply"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file lets commands reach the hosts of a deployment over ssh, as its vedette.yaml says.

// poolKey is the key of App.Metadata under which Run keeps the command's ssh connections.
const poolKey = "pool"

func hostPool(c *cli.Context) *host.Pool { return c.App.Metadata[poolKey].(*host.Pool) }

// managingFile returns the valid file whose deployment directory is dir, or nil. It is beside that directory or in
// the working directory.
func managingFile(dir string) *deployfile.File {
	for _, path := range []string{fileOf(dir), filepath.Join(filepath.Dir(dir), deployfile.Name), deployfile.Name} {
		if f, err := readDeploymentFile(path); err == nil && refersTo(f, path, dir) {
			return f
		}
	}
	return nil
}

// fileOfProfile returns the file from which a profile's deployment has been applied, or nil.
func fileOfProfile(p profile.Profile) *deployfile.File {
	if dir := filepath.Dir(p.Path); p.Path != "" && isRegularFile(filepath.Join(dir, bundle.SpecFile)) {
		return managingFile(dir)
	}
	return nil
}

// fileOfCommand returns the file that manages a command's deployment and its directory, or nil.
func fileOfCommand(c *cli.Context) (f *deployfile.File, dir string, err error) {
	p, source, _ := findProfile(c) // the command reports an invalid one when it connects
	if source == fromDefault && p.Path == "" {
		p, err = checkoutProfile()
	}
	return fileOfProfile(p), filepath.Dir(p.Path), err
}

// checkoutProfile returns the profile of the deployment whose file is in the working directory, or the zero value. Its
// directory must be private, as none from git is, because the file can make ssh run commands. It is an error if the
// hosts have that directory and this checkout does not, since the default sentinel would say nothing about them.
func checkoutProfile() (profile.Profile, error) {
	f, err := readDeploymentFile(deployfile.Name)
	if err != nil {
		return profile.Profile{}, nil
	}
	dir := cmp.Or(f.Directory, deployfile.DefaultDirectory)
	p, err := profile.Load(filepath.Join(dir, bundle.ProfileFile))
	if stat, statErr := os.Stat(dir); err == nil && statErr == nil && stat.Mode().Perm()&0o077 == 0 {
		return p, nil
	}
	if len(f.Operators) > 0 {
		return profile.Profile{}, fmt.Errorf("this checkout has no credentials for the deployment in %s. Fetch them into %s with: vedette apply --dry-run\n"+
			"For another deployment, pass --sentinel or --profile", deployfile.Name, dir)
	}
	return profile.Profile{}, nil
}

// routeKey is the key of App.Metadata under which routeOf keeps its result.
const routeKey = "route"

// routeOf returns how a command reaches the deployment of a profile, or nil to connect directly. It logs in to the
// members only if their ports cannot be reached otherwise.
func routeOf(c *cli.Context, p profile.Profile) client.DialFunc {
	if p.Path == "" {
		return nil
	}
	dial, decided := c.App.Metadata[routeKey].(client.DialFunc)
	if decided {
		return dial
	}
	if f := fileOfProfile(p); f != nil && isRegularFile(filepath.Join(filepath.Dir(p.Path), apply.RecordFile)) {
		dial = route(c, f, p.Sentinels, p.Servers)
	}
	c.App.Metadata[routeKey] = dial
	return dial
}

func route(c *cli.Context, f *deployfile.File, sentinels, servers []string) client.DialFunc {
	router := new(host.Router)
	for _, h := range f.Hosts {
		if !h.Manual {
			router.Add(h.Name, hostPool(c).Host(apply.AddressOf(f, h)), h.NAT)
		}
	}
	if !router.Prepare(c.Context, sentinels, servers) {
		return nil
	}
	return router.Dial
}

// memberAddress returns how ssh reaches a member. f may be nil, and need not list it.
func memberAddress(f *deployfile.File, name string) host.Address {
	if f == nil {
		return host.Address{Destination: name}
	}
	if i := slices.IndexFunc(f.Hosts, func(h deployfile.Host) bool { return h.Name == name }); i >= 0 {
		return apply.AddressOf(f, f.Hosts[i])
	}
	return apply.AddressOf(f, deployfile.Host{Name: name})
}

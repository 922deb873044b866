package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/vedette-ha/vedette/cli/internal/manage"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
)

// This file installs what the bundles of a rebuild add: the data, and what the sentinels manage.

// writeData gives a data server the bundle's data, unless it has some. It runs before the server's
// configuration is written, so an interruption cannot leave a server that would start empty.
func (in *installer) writeData(server component, by owner) error {
	path := filepath.Join(server.dir, in.b.SeedOf(server.instance).File)
	if manifests, _ := filepath.Glob(filepath.Join(server.dir, "*", "*.manifest")); exists(path) || len(manifests) > 0 {
		in.say("Keeping the data in %s.", server.dir)
		return nil
	}
	in.say("Writing the data to %s.", path)
	return atomicfile.Write(path, atomicfile.Options{Perm: 0o600, Temp: path + ".unfinished"}, func(f *os.File) error {
		if err := f.Chown(by.uid, by.gid); err != nil {
			return err
		}
		return in.b.WriteData(server.instance, f)
	})
}

// adoptManaged makes the sentinels manage the users and settings that their predecessors did. The servers
// have had their values from the start. It needs a majority of the sentinels.
func (in *installer) adoptManaged(ctx context.Context) error {
	seed := in.b.Seed
	if seed == nil || len(seed.Managed)+len(seed.Ignored) == 0 {
		return nil
	}
	err := in.awaitServers(ctx, "the sentinels to manage the users and settings", func() (bool, error) {
		p := in.d.Inspect(ctx)
		if len(p.Masters) == 0 {
			return false, errors.New("no sentinel responds")
		}
		g, err := manage.Select(in.d, p, in.b.Master)
		if err == nil {
			_, err = g.Commit(ctx, desired.Change{Op: desired.Adopt, Items: seed.Managed, Ignored: seed.Ignored})
		}
		return err == nil, err
	})
	if err != nil {
		return fmt.Errorf("%w\nThe services keep running. Run this command again to continue", err)
	}
	in.say("The sentinels manage the backup's users and settings.")
	return nil
}

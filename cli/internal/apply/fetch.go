package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// FetchOptions configure [Team.Fetch].
type FetchOptions struct {
	plan.Trust
	// Locations are further directories of this machine with backups, as for a rebuild from a disk.
	Locations []string
}

// Fetch brings the deployment directory up to date from the members and, unless each has a copy, from the backups. It
// does nothing for an existing directory unless that or the file has operators. The caller has locked the directory.
func (t *Team) Fetch(ctx context.Context, o FetchOptions) error {
	described := operators.Files{}
	if err := cmp.Or(addSharedFiles(described, t.Dir, RecordFile), addSharedFiles(described, t.Dir, bundle.SpecFile)); err != nil {
		return err
	}
	record, id := recordIn(described), deploymentIn(described)
	if id != "" && len(t.File.Operators)+len(record.Operators) == 0 {
		return nil
	}
	o.Listed, o.Known, o.Deployment, o.Number = t.File.Operators, record.Operators, id, loadLocalCopy(t.Dir, nil).Number
	offers := t.offersOfMembers(ctx)
	// The members that are missing may be the only ones that had the newest copy.
	isIncomplete := len(offers) < len(t.File.Hosts) || slices.ContainsFunc(offers, func(offer plan.Offer) bool { return offer.Fault != "" })
	if len(t.File.Operators) > 0 && isIncomplete {
		offers = append(offers, t.offersOfBackups(ctx, o.Locations)...)
	}
	newest, err := o.Choose(offers)
	if err = cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	readers := record.Operators
	if newest != nil {
		readers = newest.Operators
	}
	if err := t.identify(readers); err != nil || newest == nil {
		return err
	}
	return t.install(newest)
}

func recordIn(files operators.Files) (r plan.Record) {
	_ = json.Unmarshal(files[RecordFile], &r) // the run reports a damaged one
	return r
}

func deploymentIn(files operators.Files) string {
	var spec struct{ ID string }
	_ = json.Unmarshal(files[bundle.SpecFile], &spec) // likewise
	return spec.ID
}

// identify finds this user's key, preferably one that both reads the present copy and is in the file.
func (t *Team) identify(readers []operators.Key) (err error) {
	keys := slices.Clone(t.File.Operators)
	for _, reader := range readers {
		if !reader.In(keys) {
			keys = append(keys, reader)
		}
	}
	slices.SortStableFunc(keys, func(a, b operators.Key) int { return bit.Of(b.In(readers)) - bit.Of(a.In(readers)) })
	if len(keys) > 0 {
		t.identity, err = t.Identify(keys)
	}
	return err
}

func offerOf(place string, text []byte) plan.Offer {
	c, err := operators.Parse(text)
	offer := plan.Offer{Header: c.Header, Place: place, Text: text}
	if err != nil {
		offer.Fault = err.Error()
	}
	return offer
}

// offersOfMembers skips the hosts that cannot be reached. The plan reports those.
func (t *Team) offersOfMembers(ctx context.Context) []plan.Offer {
	ctx, cancel := context.WithTimeout(ctx, scriptTimeout)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(maxConnections)
	offers := make([]plan.Offer, len(t.File.Hosts))
	for i, member := range t.File.Hosts {
		if !member.Manual {
			group.Go(func() error {
				if text, err := t.Pool.Host(AddressOf(t.File, member)).ReadFile(ctx, memberCopy, operators.MaxBytes); err == nil {
					offers[i] = offerOf(member.Name, text)
				}
				return nil
			})
		}
	}
	_ = group.Wait() // no function fails
	return slices.DeleteFunc(offers, func(offer plan.Offer) bool { return offer.Place == "" })
}

func (t *Team) offersOfBackups(ctx context.Context, locations []string) (offers []plan.Offer) {
	ctx, cancel := withShareTimeout(ctx)
	defer cancel()
	var failures []string
	for _, set := range t.File.Sets() {
		if set.Backup == nil {
			continue
		}
		locations = append(locations, set.Backup.To) // it may be mounted here
		place, name, err := t.besideBackups(set.Backup)
		var text []byte
		if err == nil {
			text, err = place.ReadFile(ctx, name, operators.MaxBytes)
		}
		if err == nil {
			offers = append(offers, offerOf(set.Backup.To, text))
		} else if !errors.Is(err, fs.ErrNotExist) {
			failures = append(failures, fmt.Sprintf("Warning: %s cannot be searched for a deployment directory: %v", set.Backup.To, err))
		}
	}
	for _, dir := range locations {
		for _, name := range []string{copyInDirectory, copyInBucket} {
			if text, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
				offers = append(offers, offerOf(dir, text))
			}
		}
	}
	for _, failure := range failures {
		if len(offers) == 0 {
			t.Progress(failure)
		}
	}
	return offers
}

// install replaces the directory's files with those of a copy. The copy itself comes last, so that an interrupted
// installation is repeated.
func (t *Team) install(offer *plan.Offer) error {
	if !t.identity.In(offer.Operators) {
		name := t.File.Operators[slices.IndexFunc(t.File.Operators, func(k operators.Key) bool { return k.Public == t.identity.Public })].Name()
		return fmt.Errorf("the deployment directory is not encrypted for your key: you have not been added yet, or have been removed. "+
			"To add you, %v runs: vedette apply --accept %s", offer.Signer.Name(), plan.AddOperator.Of(name))
	}
	c, _ := operators.Parse(offer.Text) // offerOf has verified it
	files, err := c.Open(t.identity)
	if err != nil {
		return fmt.Errorf("decrypt the copy in %s: %w", offer.Place, err)
	}
	local, err := sharedFiles(t.Dir)
	if err != nil {
		return err
	}
	if own := recordIn(local); len(own.Operators) == 0 && own.Stamp.Generation > recordIn(files).Stamp.Generation {
		return nil // the directory was used without operators since
	}
	changes := operators.Files{}
	if len(local) > 0 && (!sameSecrets(local, loadLocalCopy(t.Dir, t.identity).files) || !hasBackupKeysOf(files, local)) {
		aside := filepath.Join(supersededDir, time.Now().UTC().Format("20060102T150405"))
		for name, contents := range local {
			changes[filepath.Join(aside, name)] = contents
		}
		if err := bundle.WriteFiles(t.Dir, changes); err != nil {
			return err
		}
		t.Progress(fmt.Sprintf("Warning: %s had changes that the newest copy lacks. It is kept as %s.", t.Dir, filepath.Join(t.Dir, aside)))
	}
	for name := range local {
		if _, stays := files[name]; !stays {
			files[name] = nil
		}
	}
	if err := bundle.WriteFiles(t.Dir, files); err != nil {
		return err
	}
	t.Progress(fmt.Sprintf("Fetched the deployment directory from %s: copy %d, signed by %s.", offer.Place, offer.Number, offer.Signer.Name()))
	return bundle.WriteFiles(t.Dir, operators.Files{localCopy: offer.Text})
}

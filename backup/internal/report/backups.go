// Package report describes backups and restores to an operator, as lines of text.
package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/archive"
	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/backup/internal/job"
	"github.com/vedette-ha/vedette/backup/internal/restore"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// KeyCount formats a number of keys, which is negative if it is unknown.
func KeyCount(n int64) string {
	if n < 0 {
		return "an unknown number of keys"
	}
	return plural.Count(int(n), "key")
}

// Created describes a new backup.
func Created(b *catalog.Backup, location string, took time.Duration) []string {
	lines := []string{fmt.Sprintf("Stored backup %s in %s: %s, %s, in %s.", b.ID, location, KeyCount(b.Keys()),
		human.Size(b.Size()), human.Duration(took))}
	for i := range b.Shards {
		s := &b.Shards[i]
		lines = append(lines, fmt.Sprintf("  %s from %s (%s), as of %s", KeyCount(s.Keys), s.Server, s.Version, catalog.FormatTime(s.Time)))
	}
	if b.Keys() < 0 {
		lines = append(lines, unloadable(b)+".")
	}
	return lines
}

func unloadable(b *catalog.Backup) string {
	return "Vedette cannot load it: restore it with --backup and --to-dir for " + resp.Printable(b.Shards[0].Version)
}

// Listing is the result of `vedette backup list`.
type Listing struct {
	Location    string                `json:"location"`
	Backups     []*catalog.Backup     `json:"backups"`
	Ranges      []catalog.Range       `json:"ranges"`
	Gaps        []catalog.Gap         `json:"gaps"`
	Abandoned   []catalog.Branch      `json:"abandoned"`
	Flushes     []catalog.ListedFlush `json:"flushes"`
	Loss        *catalog.Loss         `json:"loss,omitempty"`
	Segments    int                   `json:"segments"`
	StreamBytes int64                 `json:"stream_bytes"`
	Damaged     []*archive.Damage     `json:"damaged"`
	// Lost lists the times that were restorable until an object was damaged.
	Lost []catalog.Range `json:"lost"`
	// Thinned lists the IDs of the backups that are kept without their stream.
	Thinned []string `json:"kept_without_stream,omitempty"`
	// Configs lists when the users and settings were stored.
	Configs []time.Time `json:"configs,omitempty"`
	// Identity is the file with the private key, if it is known.
	Identity string `json:"-"`
	// Set is the name by which a deployment file knows the location and its keys, if it was opened through one.
	Set string `json:"-"`
}

// NewListing summarizes an index.
func NewListing(location string, x *archive.Index) Listing {
	l := Listing{Location: location, Backups: nonNil(x.Backups), Ranges: nonNil(x.Ranges()), Gaps: nonNil(x.Gaps()),
		Abandoned: nonNil(x.Abandoned()), Flushes: nonNil(x.Flushes()), Loss: x.Loss(), Segments: len(x.Segments), Damaged: nonNil(x.Damaged),
		Lost: nonNil(x.Lost())}
	for _, s := range x.Missing() {
		if !slices.ContainsFunc(l.Damaged, func(d *archive.Damage) bool { return strings.HasSuffix(d.Object, ".segment") }) {
			l.Damaged = append(l.Damaged, archive.MissingBefore(s))
		}
	}
	for _, b := range x.Backups {
		if x.IsThinned(b) && len(x.Segments) > 0 {
			l.Thinned = append(l.Thinned, b.ID)
		}
	}
	for _, s := range x.Segments {
		l.StreamBytes += s.Size
	}
	return l
}

// nonNil makes an empty list appear as [] in JSON.
func nonNil[T any](list []T) []T { return append([]T{}, list...) }

// table aligns tab-separated rows under a title. It returns nothing if there are no rows.
func table(title string, rows []string) []string {
	if len(rows) == 0 {
		return nil
	}
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(w, "  "+row)
	}
	_ = w.Flush() // a Builder cannot fail
	return append([]string{"", title}, strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")...)
}

// Text describes l.
func (l Listing) Text(now time.Time) []string {
	head := "There is no backup in " + l.Location
	if n := len(l.Backups); n > 0 {
		head = fmt.Sprintf("%s: %s of %s", l.Location, plural.Count(n, "backup"), resp.Printable(job.DescribeSource(l.Backups[n-1])))
	}
	switch size := human.Size(l.StreamBytes); {
	case len(l.Backups) == 0 && l.Segments > 0:
		head += fmt.Sprintf(". Its %s of stream cannot be restored without one.", size)
	case len(l.Backups) == 0:
		head += "."
	case l.Segments > 0:
		head += fmt.Sprintf(", and %s of stream", size)
	}
	var abandoned []string
	for _, b := range l.Abandoned {
		abandoned = append(abandoned, fmt.Sprintf("%s of replication ID %.8s after offset %d\tto recover: %s --match PATTERN",
			human.Size(b.Bytes), b.ReplID, b.Fork, l.restoreAt(b.Until)))
	}
	var configs []string
	if n := len(l.Configs); n > 0 {
		configs = []string{"", "Users and settings: stored " + catalog.FormatTime(l.Configs[n-1])}
	}
	return slices.Concat([]string{head},
		table("Backups", l.backupRows(now)), configs,
		table("Restorable to any time", l.rangeRows(now)),
		table("Abandoned branches: writes that a failover or restart discarded", abandoned),
		table("Flushes", l.flushRows()),
		table("DATA LOSS", l.lossRows()),
		table("Damaged", damageRows(l.Damaged)),
		table("No longer restorable", lostRows(l.Lost)))
}

func (l Listing) backupRows(now time.Time) (rows []string) {
	for _, b := range l.Backups {
		row := fmt.Sprintf("%s\t%s\t%s ago\t%s\t%s", b.ID, catalog.FormatTime(b.Time), human.Duration(now.Sub(b.Time)),
			KeyCount(b.Keys()), human.Size(b.Size()))
		if b.Shards[0].Slots != "" {
			row += "\t" + plural.Count(len(b.Shards), "shard")
		}
		if b.Encrypted {
			row += "\tencrypted"
		}
		if slices.Contains(l.Thinned, b.ID) {
			row += "\tkept without its stream"
		}
		if b.Keys() < 0 {
			row += "\t" + unloadable(b)
		}
		rows = append(rows, row)
	}
	return rows
}

func (l Listing) rangeRows(now time.Time) (rows []string) {
	for i, r := range l.Ranges {
		rows = append(rows, fmt.Sprintf("%s to %s (%s ago)", catalog.FormatTime(r.From), catalog.FormatTime(r.To), human.Duration(now.Sub(r.To))))
		if slices.ContainsFunc(l.Backups, func(b *catalog.Backup) bool { return b.Keys() < 0 && r.Contains(b.Time) }) {
			rows[len(rows)-1] += ", except from the backups that Vedette cannot load"
		}
		if i < len(l.Gaps) {
			rows = append(rows, fmt.Sprintf("  gap of %s: %s", human.Duration(l.Gaps[i].To.Sub(l.Gaps[i].From)), resp.Printable(l.Gaps[i].Reason)))
		}
	}
	return rows
}

// listedFlushes is how many flushes are shown without --json.
const listedFlushes = 50

func (l Listing) flushRows() (rows []string) {
	omitted := max(0, len(l.Flushes)-listedFlushes)
	if omitted > 0 {
		rows = append(rows, fmt.Sprintf("%d earlier ones are listed by --json", omitted))
	}
	for _, f := range l.Flushes[omitted:] {
		command, advice := resp.Printable(f.Command), "nothing before it is restorable"
		switch {
		case !f.Before.IsZero():
			advice = "to undo: " + l.restoreAt(f.Before)
		case !f.LastRestorable.IsZero():
			advice = fmt.Sprintf("IN A GAP: the nearest data is %s older, and lacks any writes or restores in between: %s",
				human.Duration(f.Time.Sub(f.LastRestorable)), l.restoreAt(f.LastRestorable))
		}
		switch {
		case f.Shards > 0:
			command += " on " + plural.Count(f.Shards, "shard")
		case f.DB >= 0:
			if command += " of database " + strconv.Itoa(f.DB); !f.Before.IsZero() || !f.LastRestorable.IsZero() {
				advice += " --db " + strconv.Itoa(f.DB)
			}
		}
		rows = append(rows, catalog.FormatTime(f.Time)+"\t"+command+"\t"+advice)
	}
	return rows
}

// masterOption selects the replica set that is being backed up, whatever the reader's profile or environment selects.
func (l Listing) masterOption() string {
	name := l.Set
	if n := len(l.Backups); n > 0 {
		name = cmp.Or(name, l.Backups[n-1].Source)
	}
	if name == "" {
		return ""
	}
	return " --master " + shellquote.Quote(resp.Printable(name))
}

func (l Listing) restoreAt(t time.Time) string {
	command := "vedette restore " + shellquote.Quote(cmp.Or(l.Set, l.Location)) + l.masterOption() + " --at " + catalog.FormatTime(t)
	switch {
	case l.Set != "", !slices.ContainsFunc(l.Backups, func(b *catalog.Backup) bool { return b.Encrypted }):
		return command
	case l.Identity == "":
		return "add --identity with the private key (secrets/backup.key of the deployment directory) to " + command
	}
	return command + " --identity " + shellquote.Quote(l.Identity)
}

func (l Listing) lossRows() []string {
	if l.Loss == nil {
		return nil
	}
	return []string{
		"The deployment " + l.Loss.Counts() + ". The earlier data is not pruned until you decide.",
		"To bring it back: " + l.restoreAt(l.Loss.Before),
		"To accept the loss: vedette backup create " + shellquote.Quote(l.Location) + " --new-source" + l.masterOption(),
	}
}

func damageRows(damaged []*archive.Damage) (rows []string) {
	for _, d := range damaged {
		rows = append(rows, resp.Printable(d.Object+": "+d.Reason))
	}
	return rows
}

func lostRows(lost []catalog.Range) (rows []string) {
	for _, r := range lost {
		row := catalog.FormatTime(r.From)
		if r.To.After(r.From) {
			row += " to " + catalog.FormatTime(r.To)
		}
		rows = append(rows, row)
	}
	return rows
}

// Verified describes the result of a verification.
func Verified(v *restore.Verification) []string {
	what := fmt.Sprintf("%s and %s (%s)", plural.Count(v.Backups, "backup"), plural.Count(v.Segments, "stream segment"), human.Size(v.Bytes))
	head := "Verified " + what + ": all intact."
	switch problems := plural.Count(len(v.Damaged)+len(v.Unrestorable), "problem"); {
	case len(v.Damaged) > 0:
		head = fmt.Sprintf("DAMAGED: %s. Read %s.", problems, what)
	case !v.OK():
		head = fmt.Sprintf("NOT RESTORABLE: %s. Read %s.", problems, what)
	case len(v.Skipped) > 0:
		head = fmt.Sprintf("Verified %s: intact, with %s.", what, plural.Count(len(v.Skipped), "gap"))
	}
	var skipped []string
	for _, gap := range v.Skipped {
		skipped = append(skipped, lostRows([]catalog.Range{gap.Range})[0]+"\t"+resp.Printable(gap.Reason))
	}
	lines := slices.Concat([]string{head}, table("Damaged", damageRows(v.Damaged)), table("Intact, but not restorable by Vedette", damageRows(v.Unrestorable)),
		table("No longer restorable", lostRows(v.Lost)), table("Gaps that a later backup has ended", skipped))
	if v.TooLarge > 0 {
		lines = append(lines, fmt.Sprintf("This host has too little memory to restore %s into a scratch server, so failures that depend on the data were not looked for.",
			plural.Count(v.TooLarge, "snapshot")))
	}
	if v.NotDecoded > 0 {
		lines = append(lines, fmt.Sprintf("Only the checksums of %s were verified: pass --identity to decrypt and decode them.", plural.Count(v.NotDecoded, "encrypted object")))
	}
	return lines
}

// Pruned describes what a prune has deleted, or would delete.
func Pruned(p *archive.Pruned, location string, dryRun bool) []string {
	verb := "Deleted"
	if dryRun {
		verb = "Would delete"
	}
	head := fmt.Sprintf("%s %s, %s and %s (%s).", verb, plural.Count(len(p.Backups), "backup"), plural.Count(p.Segments, "stream segment"),
		plural.Count(p.Leftovers, "leftover object"), human.Size(p.Bytes))
	if p.Protected > 0 {
		head += fmt.Sprintf(" The store protects %s from deletion; a later prune will try again.", plural.Count(p.Protected, "more object"))
	}
	kept := slices.Clone(p.Kept)
	for i, id := range kept {
		if slices.Contains(p.Thinned, id) {
			kept[i] += "\twithout its stream"
		}
	}
	return slices.Concat([]string{head}, table(verb, p.Backups), table("Kept", kept), table("DATA LOSS", Listing{Location: location, Loss: p.Loss}.lossRows()),
		table("Damaged or unreadable, and not counted as kept", damageRows(p.Damaged)))
}

package console

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// A fact is a labeled line about a replica set. The detailed view and the summary show the same facts.
type fact struct {
	label factLabel
	cell
	urgent bool      // the summary shows it, however many other facts there are
	at     time.Time // when it happened; zero for a state
}

type factLabel int

// The labels, in the order of display.
const (
	factChange factLabel = iota
	factCache
	factGuarantee
	factDetection
	factMigration
	factFailover
	factBackup
)

func (l factLabel) String() string {
	return [...]string{"change", "cache", "guarantee", "detection", "migration", "last failover", "last backup"}[l]
}

// facts returns what status says about m besides the state of its processes.
func (s Style) facts(now time.Time, m *admin.Master) (list []fact) {
	for _, c := range diagnosis.ListedChanges(now, m.Changes) {
		list = append(list, fact{factChange, cell{human.Duration(now.Sub(c.At)) + " ago: " + admin.Printable(c.Describe()), plain},
			c.Kind == topology.ChangeFlush || c.Kind == topology.ChangeRestore, c.At})
	}
	state := func(label factLabel, text string) { list = append(list, fact{label: label, cell: cell{text, plain}}) }
	if m.Guarantee.Label == diagnosis.CacheGuarantee {
		state(factCache, m.Guarantee.Detail)
	}
	if m.HasVoters {
		state(factGuarantee, m.Guarantee.Label+": "+m.Guarantee.Detail)
	}
	if text := diagnosis.DescribeDetection(&m.Detection); text != "" {
		state(factDetection, admin.Printable(text))
		list[len(list)-1].urgent = m.Detection.Fallback != "" || m.Detection.FalseVerdicts > 0
	}
	if m.MigrationPhase != "" {
		state(factMigration, admin.Printable(fmt.Sprintf("from %s, in the phase %s; see vedette migrate status", m.MigrationSource, m.MigrationPhase)))
		list[len(list)-1].urgent = true
	}
	if m.Last != nil {
		list = append(list, fact{factFailover, cell{lastFailover(now, m, s), plain}, m.Last.Lost != 0 && m.RecentLoss.Label() != "", m.Last.Switched})
	}
	if m.Backup != nil {
		list = append(list, fact{label: factBackup, cell: backupCell(now, m.Backup), urgent: m.Backup.Error+m.Backup.Stale != ""})
	} else if m.TracksBackups {
		list = append(list, fact{label: factBackup, cell: cell{noBackup, dim}})
	}
	return list
}

// factLines renders the facts of one replica set.
func (s Style) factLines(indent string, facts []fact) (lines []string) {
	for _, f := range facts {
		row := []cell{{f.label.String(), dim}, f.cell}
		if f.text == noBackup {
			row = row[1:]
		}
		lines = append(lines, s.rows(indent, [][]cell{row})...)
	}
	return lines
}

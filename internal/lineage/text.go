package lineage

import (
	"fmt"
	"strconv"
	"strings"
)

// Field names of a dataset's text form.
const (
	InfoField = "vedette_lineage" // in INFO replication
	AuxField  = "vedette-lineage" // in an RDB file
)

const idLength = 40

// String returns "offset,written,skipped,id@start,…", the form used in INFO, in the replication
// handshake and in files. skipped is -1 if no command was skipped. Empty and epochs are left out.
func (d Dataset) String() string {
	skipped := int64(-1)
	if d.Skipped {
		skipped = d.SkippedAt
	}
	b := fmt.Appendf(nil, "%d,%d,%d", d.Offset, d.Written, skipped)
	for _, branch := range d.Chain.Newest(MaxBranches) {
		b = fmt.Appendf(b, ",%s@%d", branch.ID, branch.Start)
	}
	return string(b)
}

// Parse parses the output of [Dataset.String]. Malformed text yields a dataset of unknown history.
func Parse(text string) Dataset {
	fields := strings.SplitN(text, ",", 3+MaxBranches)
	if len(fields) < 4 {
		return Dataset{}
	}
	valid := true
	offset := func(field string) int64 {
		n, err := strconv.ParseUint(field, 10, 62)
		valid = valid && err == nil
		return int64(n)
	}
	d := Dataset{Offset: offset(fields[0]), Written: offset(fields[1])}
	if fields[2] != "-1" {
		d.Skipped, d.SkippedAt = true, offset(fields[2])
	}
	for _, field := range fields[3:] {
		id, start, _ := strings.Cut(field, "@")
		valid = valid && IsID(id)
		d.Chain = append(d.Chain, Branch{ID: id, Start: offset(start)})
	}
	if !valid || d.Written > d.Offset {
		return Dataset{}
	}
	return d
}

// IsID reports whether s has the form of a replication ID.
func IsID(s string) bool { return len(s) == idLength && strings.Trim(s, "0123456789abcdef") == "" }

// FromInfo returns the dataset that Redis's INFO fields describe: master_replid, master_replid2,
// master_repl_offset and second_repl_offset.
func FromInfo(id, id2 string, offset, secondOffset int64) Dataset {
	if id == "" || offset < 0 {
		return Dataset{}
	}
	chain := Root(id)
	if id2 != "" && secondOffset > 0 {
		chain = Root(id2).Fork(id, secondOffset-1)
	}
	return Dataset{Chain: chain, Offset: offset, Written: offset}
}

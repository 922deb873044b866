package probe

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
)

// lookupBatch is how many keys are looked up with one command. That keeps a server busy for
// less than a millisecond.
const lookupBatch = 200

// Missing is an acknowledged write that is not there.
type Missing struct {
	Key string
	Write
}

// Ask sends one command to the master.
type Ask func(ctx context.Context, args ...any) (resp.Value, error)

// Lookup looks up every acknowledged write of r, and removes the keys, those of failed writes
// as well: some of them may have got through. checked is how many were looked up before err.
func (p *Probe) Lookup(ctx context.Context, r *Record, ask Ask) (missing []Missing, checked int, err error) {
	for i, l := range r.Logs {
		prefix := p.writers[i].prefix
		for acks := range slices.Chunk(l.Acks, lookupBatch) {
			gone, err := lookup(ctx, prefix, acks, ask)
			if err != nil {
				return missing, checked, err
			}
			missing = append(missing, gone...)
			checked += len(acks)
		}
		for failures := range slices.Chunk(l.Failures, lookupBatch) {
			if _, err := ask(ctx, append([]any{"DEL"}, keysOf(prefix, failures)...)...); err != nil {
				return missing, checked, err
			}
		}
	}
	return missing, checked, nil
}

func keysOf(prefix string, writes []Write) []any {
	keys := make([]any, len(writes))
	for i, w := range writes {
		keys[i] = prefix + strconv.Itoa(w.Seq)
	}
	return keys
}

func lookup(ctx context.Context, prefix string, acks []Write, ask Ask) (missing []Missing, err error) {
	keys := keysOf(prefix, acks)
	v, err := ask(ctx, append([]any{"MGET"}, keys...)...)
	if err != nil {
		return nil, err
	}
	if len(v.Array) != len(acks) {
		return nil, fmt.Errorf("%d answers for %d keys", len(v.Array), len(acks))
	}
	for i, a := range acks {
		if v.Array[i].Text() != valueOf(a.Seq) {
			missing = append(missing, Missing{Key: keys[i].(string), Write: a})
		}
	}
	_, err = ask(ctx, append([]any{"DEL"}, keys...)...)
	return missing, err
}

package migration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// VerifyOptions are the options of [Verify].
type VerifyOptions struct {
	Rate         int           // keys, or pages of big keys, per second; 0: unlimited
	Settle       time.Duration // how long a difference must persist
	TTLTolerance time.Duration
	MaxListed    int // maximum length of Differences and of UnverifiedKeys
	Progress     Progress
	// CatchUp, if set, waits until B has all that A has now. It is for a B that is not A's replica.
	CatchUp func(context.Context) error
	// Static says that nothing updates B, so a key that changes in A is a difference and not lag.
	Static bool
}

// Mismatch is a key, or a function library, that was not found equal.
type Mismatch struct {
	DB     int    `json:"db"`
	Key    string `json:"key"` // quoted as in Go, since it may be binary
	Reason string `json:"reason"`
}

// Comparison is the result of [Verify].
type Comparison struct {
	Scope          string     `json:"scope"`
	Keys           int64      `json:"keys_compared"`
	Different      int64      `json:"different"`
	Unverified     int64      `json:"unverified"`
	Unreadable     int64      `json:"-"` // the unverified keys that a side refused to read
	Outage         string     `json:"-"` // one such refusal that is temporary, if there was any
	Incomplete     string     `json:"-"` // an element of Unchecked that may hide a difference
	Differences    []Mismatch `json:"differences"`
	UnverifiedKeys []Mismatch `json:"unverified_keys"`
	Unchecked      []string   `json:"unchecked"`
}

type verifier struct {
	VerifyOptions
	sides       [2]*dataset
	limit       *limiter
	result      Comparison
	done, total int64
	suspects    map[int]map[string]*suspect // by database and key
	numSuspects int
	slotsMoved  bool
}

// Verify compares the keys and function libraries of two servers or clusters. Clients may write
// meanwhile: see recheck.
func Verify(ctx context.Context, a, b Endpoint, o VerifyOptions) (*Comparison, error) {
	v := &verifier{VerifyOptions: o, limit: &limiter{perSecond: o.Rate}, suspects: map[int]map[string]*suspect{},
		result: Comparison{Differences: []Mismatch{}, UnverifiedKeys: []Mismatch{}, Unchecked: []string{}}}
	for i, e := range []Endpoint{a, b} {
		d, err := openDataset(ctx, e)
		if err != nil {
			return nil, err
		}
		defer d.close()
		v.sides[i] = d
	}
	for _, step := range []func(context.Context) error{v.chooseScope, v.scanSides, v.recheck, v.compareLibraries, v.refresh} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	if v.slotsMoved {
		v.result.Incomplete = "slots changed their master during the scan, so keys may have been missed"
		v.result.Unchecked = append(v.result.Unchecked, v.result.Incomplete)
	}
	return &v.result, nil
}

// chooseScope decides what to compare. A cluster node stands for its whole cluster, unless both nodes
// are in the same cluster.
func (v *verifier) chooseScope(ctx context.Context) error {
	a, b := v.sides[0].seed, v.sides[1].seed
	if sameServer(a, b) {
		return fmt.Errorf("%s and %s are the same server", a.Addr, b.Addr)
	}
	var names [2]string
	for i, d := range v.sides {
		if names[i] = d.seed.Addr; d.seed.mode() == "cluster" {
			if _, err := d.readSlots(ctx); err != nil {
				return err
			}
			names[i] = "the cluster of " + names[i]
		}
	}
	if sameServer(v.sides[0].servers[0], v.sides[1].servers[0]) && a.mode() == "cluster" {
		if a.info["master_replid"] != b.info["master_replid"] {
			return fmt.Errorf("%s and %s belong to one cluster, but neither has replicated the other", a.Addr, b.Addr)
		}
		for i, d := range v.sides {
			d.servers, d.owners, names[i] = []*server{d.seed}, nil, "the node "+d.seed.Addr
		}
	}
	v.result.Scope = names[0] + " and " + names[1]
	return nil
}

// sameServer reports whether two connections lead to one process. Managed services may omit the run ID, or report 0.
func sameServer(a, b *server) bool {
	id := a.info["run_id"]
	return a.Addr == b.Addr || strings.Trim(id, "0") != "" && id == b.info["run_id"]
}

// refresh reads the slots and INFO again.
func (v *verifier) refresh(ctx context.Context) error {
	for _, d := range v.sides {
		if d.owners != nil {
			moved, err := d.readSlots(ctx)
			if err != nil {
				return err
			}
			v.slotsMoved = v.slotsMoved || moved
		}
		for _, s := range d.servers {
			if err := s.refresh(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// scanSides compares each key of A with B, and then looks for keys that only B has.
func (v *verifier) scanSides(ctx context.Context) error {
	for _, s := range slices.Concat(v.sides[0].servers, v.sides[1].servers) {
		if err := s.takeCensus(ctx); err != nil {
			return err
		}
		for _, db := range s.databases() {
			v.total += db.keys
		}
	}
	for side, d := range v.sides {
		for _, s := range d.servers {
			for _, db := range s.databases() {
				if err := v.scanDatabase(ctx, side, s, db.index); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// scanDatabase compares the keys that SCAN returns, and those of a sample that it omits.
func (v *verifier) scanDatabase(ctx context.Context, side int, s *server, db int) error {
	unseen, err := s.sample(ctx, db)
	if err == nil {
		err = s.scan(ctx, db, v.limit, func(keys []string) error {
			unseen = slices.DeleteFunc(unseen, func(key string) bool { return slices.Contains(keys, key) })
			return v.compare(ctx, side, db, keys)
		})
	}
	if err != nil || len(unseen) == 0 {
		return err
	}
	return v.compare(ctx, side, db, unseen)
}

// maxSuspects limits how many mismatched keys are queued for a recheck.
const maxSuspects = 50_000

// compare checks a batch of keys scanned from one dataset (side 0 is A, 1 is B) against the other
// dataset.
func (v *verifier) compare(ctx context.Context, side, db int, keys []string) error {
	inA, err := v.sides[0].read(ctx, db, keys, side == 0, v.limit)
	if err != nil {
		return err
	}
	var inB []fingerprint
	if side == 0 {
		if inB, err = v.sides[1].read(ctx, db, keys, true, v.limit); err != nil {
			return err
		}
	}
	for i, key := range keys {
		if key == ServiceKey || side == 1 && inA[i].kind != missing && inA[i].kind != "" {
			continue
		}
		if v.result.Keys++; side == 1 || v.difference(inA[i], inB[i]) != "" {
			v.suspect(db, key)
		}
	}
	v.done += int64(len(keys))
	v.Progress(v.done, v.total)
	if v.numSuspects >= maxSuspects {
		return v.recheck(ctx)
	}
	return nil
}

// difference describes how two states differ; "" if they are equal.
func (v *verifier) difference(a, b fingerprint) string {
	switch {
	case a.failure != "":
		return "A replies " + a.failure
	case b.failure != "":
		return "B replies " + b.failure
	case a.kind == missing && b.kind == missing:
		return ""
	case a.kind == missing:
		return "missing in A"
	case b.kind == missing:
		return "missing in B"
	case a.kind != b.kind:
		return fmt.Sprintf("type %s in A, %s in B", a.kind, b.kind)
	case (a.expires == 0) != (b.expires == 0) || max(a.expires-b.expires, b.expires-a.expires) > v.TTLTolerance.Milliseconds():
		return fmt.Sprintf("expires %s in A, %s in B", expiry(a.expires), expiry(b.expires))
	case a.value != b.value:
		return differentValue
	}
	return ""
}

const differentValue = "different value"

func expiry(ms int64) string {
	if ms == 0 {
		return "never"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

func (v *verifier) note(count *int64, list *[]Mismatch, db int, key, reason string) {
	if *count++; len(*list) < v.MaxListed {
		*list = append(*list, Mismatch{db, fmt.Sprintf("%q", key), reason})
	}
}

func (v *verifier) compareLibraries(ctx context.Context) error {
	var code [2]map[string]string
	for i, d := range v.sides {
		code[i] = map[string]string{}
		if version := d.seed.info["redis_version"]; version != "" && compareVersions(version, "7.0") < 0 {
			continue
		}
		list, err := d.seed.do(ctx, "FUNCTION", "LIST", "WITHCODE")
		if isReply(err) {
			if !Unsupported(err) {
				v.result.Incomplete = "function libraries: " + err.Error()
			}
			v.result.Unchecked = append(v.result.Unchecked, "function libraries: "+err.Error())
			return nil
		} else if err != nil {
			return err
		}
		for _, library := range list.Array {
			f := fields(library)
			code[i][f["library_name"].Text()] = f["library_code"].Text()
		}
	}
	all := maps.Clone(code[0])
	maps.Copy(all, code[1])
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if code[0][name] != code[1][name] {
			v.note(&v.result.Different, &v.result.Differences, 0, name, "function library that is missing or different")
		}
	}
	return nil
}

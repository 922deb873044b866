package frontend

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
)

// KeySpec is a Redis key specification, which locates keys among a command's arguments.
type KeySpec struct {
	Notes string      `json:"notes"` // "" for none
	Flags []string    `json:"flags"`
	Begin BeginSearch `json:"begin_search"`
	Find  FindKeys    `json:"find_keys"`
}

// BeginSearch is where the search for keys starts: exactly one field is set.
type BeginSearch struct {
	Index   *struct{ Pos int } `json:"index"`
	Keyword *struct {
		Keyword   string
		StartFrom int
	} `json:"keyword"`
	Unknown *json.RawMessage `json:"unknown"`
}

// FindKeys describes how to find keys from the start position. Exactly one field is set.
type FindKeys struct {
	Range *struct {
		LastKey int
		Step    int
		Limit   int
	} `json:"range"`
	KeyNum *struct {
		KeyNumIdx int
		FirstKey  int
		Step      int
	} `json:"keynum"`
	Unknown *json.RawMessage `json:"unknown"`
}

// KeysAt returns a specification for keys at fixed positions. lastKey is relative to first or, if
// negative, to the end.
func KeysAt(first, lastKey, step int, flags ...string) (k KeySpec) {
	k.Flags = flags
	k.Begin.Index = &struct{ Pos int }{first}
	k.Find.Range = &struct{ LastKey, Step, Limit int }{lastKey, step, 0}
	return k
}

// KeyRef is the argument position and access flags of one key.
type KeyRef struct {
	Pos   int
	Flags []string
}

// Keys finds the keys among args by the command's specifications. ok is false
// when the arguments do not fit them.
func (s *Spec) Keys(args [][]byte) (refs []KeyRef, ok bool) {
	if s.Name == "MIGRATE" {
		return migrateKeys(args, s.Doc.KeySpecs[0].Flags)
	}
	for i := range s.Doc.KeySpecs {
		spec := &s.Doc.KeySpecs[i]
		if isNotKey(spec.Flags) {
			continue
		}
		first, found := spec.begin(args)
		// A keyword such as STORE in the last position has no key after it. Keep the keys found so far.
		if !found || first == len(args) && len(refs) > 0 {
			continue
		}
		var fit bool
		if refs, fit = spec.find(refs, args, first); !fit {
			return nil, false
		}
	}
	switch s.Name {
	case "SORT":
		refs = appendSortStore(refs, args)
	case "SET":
		refs[0].Flags = setFlags(args)
	case "DELEX":
		refs[0].Flags = delexFlags(args)
	case "BITFIELD":
		refs[0].Flags = bitfieldFlags(args)
	}
	return refs, true
}

// migrateKeys returns the keys of MIGRATE: the single key argument or, if that is empty, the list after
// KEYS.
func migrateKeys(args [][]byte, flags []string) (refs []KeyRef, ok bool) {
	first, end := 3, 4
	for i := 6; i < len(args); i++ {
		switch {
		case resp.Is(args[i], "AUTH"):
			i++
		case resp.Is(args[i], "AUTH2"):
			i += 2
		case resp.Is(args[i], "KEYS") && i+1 < len(args):
			if len(args[3]) > 0 {
				return nil, false
			}
			first, end = i+1, len(args)
			i = len(args)
		}
	}
	for i := first; i < end; i++ {
		refs = append(refs, KeyRef{Pos: i, Flags: flags})
	}
	return refs, true
}

// bitfieldFlags returns the flags of BITFIELD's key, which is read-only if every operation is GET.
func bitfieldFlags(args [][]byte) []string {
	for i := 2; i < len(args); i++ {
		switch rest := len(args) - i - 1; {
		case resp.Is(args[i], "GET") && rest >= 2:
			i += 2
		case resp.Is(args[i], "OVERFLOW") && rest >= 1:
			i++
		default:
			return []string{"RW", "ACCESS", "UPDATE"}
		}
	}
	return []string{"RO", "ACCESS"}
}

// appendSortStore appends SORT's destination key, if any. The last STORE option wins.
func appendSortStore(refs []KeyRef, args [][]byte) []KeyRef {
	at := 0
	for i := 2; i < len(args); i++ {
		switch {
		case resp.Is(args[i], "LIMIT"):
			i += 2
		case resp.Is(args[i], "GET"), resp.Is(args[i], "BY"):
			i++
		case resp.Is(args[i], "STORE") && i+1 < len(args):
			at = i + 1
		}
	}
	if at == 0 {
		return refs
	}
	return append(refs, KeyRef{Pos: at, Flags: []string{"OW", "UPDATE"}})
}

// setFlags returns the flags of SET's key. GET and the IF conditions also read it.
func setFlags(args [][]byte) []string {
	for _, a := range args[min(3, len(args)):] {
		if resp.Is(a, "GET") || resp.Is(a, "IFEQ") || resp.Is(a, "IFNE") || resp.Is(a, "IFDEQ") || resp.Is(a, "IFDNE") {
			return []string{"RW", "ACCESS", "UPDATE"}
		}
	}
	return []string{"OW", "UPDATE"}
}

// delexFlags returns the flags of DELEX's key, which is read only when a condition is given.
func delexFlags(args [][]byte) []string {
	if len(args) > 2 {
		return []string{"RW", "DELETE"}
	}
	return []string{"RM", "DELETE"}
}

// HasKeys reports whether any argument may be a key.
func (s *Spec) HasKeys() bool {
	for i := range s.Doc.KeySpecs {
		if !isNotKey(s.Doc.KeySpecs[i].Flags) {
			return true
		}
	}
	return false
}

func isNotKey(flags []string) bool {
	return slices.Contains(flags, "NOT_KEY")
}

// begin evaluates begin_search and returns the position where the key search starts.
func (k *KeySpec) begin(args [][]byte) (first int, found bool) {
	switch b := k.Begin; {
	case b.Index != nil:
		return b.Index.Pos, b.Index.Pos < len(args)
	case b.Keyword != nil:
		return findKeyword(args, b.Keyword.Keyword, b.Keyword.StartFrom)
	}
	return 0, false
}

func findKeyword(args [][]byte, word string, from int) (int, bool) {
	step, end := 1, len(args)-1
	if from < 0 {
		step, from, end = -1, len(args)+from, 1
	}
	for i := from; i > 0 && i < len(args) && i != end+step; i += step {
		if bytes.EqualFold(args[i], []byte(word)) {
			return i + 1, true
		}
	}
	return 0, false
}

// find appends the keys that start at first.
func (k *KeySpec) find(refs []KeyRef, args [][]byte, first int) ([]KeyRef, bool) {
	last, step := 0, 1
	switch f := k.Find; {
	case f.Range != nil:
		step = f.Range.Step
		last = lastOfRange(first, len(args), f.Range.LastKey, f.Range.Limit)
	case f.KeyNum != nil:
		at := first + f.KeyNum.KeyNumIdx
		if at >= len(args) {
			return nil, false
		}
		n, err := strconv.Atoi(string(args[at]))
		if err != nil || n < 1 || n > len(args) {
			return nil, false
		}
		step = f.KeyNum.Step
		first += f.KeyNum.FirstKey
		last = first + (n-1)*step
	default:
		return refs, true
	}
	if last >= len(args) {
		return nil, false
	}
	for i := first; i <= last; i += step {
		refs = append(refs, KeyRef{Pos: i, Flags: k.Flags})
	}
	return refs, true
}

// lastOfRange returns the position of a range's last key. lastKey is relative to first or, if negative,
// to the end. A limit of n uses only the first 1/n of the remaining arguments.
func lastOfRange(first, argc, lastKey, limit int) int {
	switch {
	case lastKey >= 0:
		return first + lastKey
	case limit <= 1:
		return argc + lastKey
	}
	return first + (argc-first)/limit + lastKey
}

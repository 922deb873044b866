package frontend

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
)

// MovableKeys reports whether the keys' positions depend on the arguments.
func (s *Spec) MovableKeys() bool {
	for _, k := range s.Doc.KeySpecs {
		if k.Begin.Index == nil || k.Find.Range == nil {
			return true
		}
	}
	return false
}

// LegacyRange returns the first key, last key and step fields of COMMAND INFO, which approximate the
// key specifications. A negative last counts from the end.
func (s *Spec) LegacyRange() (first, last, step int) {
	specs := s.Doc.KeySpecs
	if len(specs) == 1 && specs[0].simple() {
		return specs[0].Begin.Index.Pos, specs[0].lastAbsolute(), specs[0].Find.Range.Step
	}
	prev := 0
	for i := range specs {
		k := &specs[i]
		if !k.simple() || k.Find.Range.Step != 1 || prev != 0 && prev != k.Begin.Index.Pos-1 {
			continue
		}
		if first == 0 {
			first, step = k.Begin.Index.Pos, 1
		}
		first = min(first, k.Begin.Index.Pos)
		last = int(int32(max(uint32(int32(last)), uint32(int32(k.lastAbsolute()))))) // unsigned, so negative sorts last
		prev = last
	}
	return first, last, step
}

func (k *KeySpec) simple() bool { return k.Begin.Index != nil && k.Find.Range != nil }

func (k *KeySpec) lastAbsolute() int {
	if n := k.Find.Range.LastKey; n < 0 {
		return n
	}
	return k.Begin.Index.Pos + k.Find.Range.LastKey
}

// Categories returns the command's ACL categories, both declared and implied by its flags.
func (s *Spec) Categories() []string {
	in := slices.Clone(s.Doc.ACL)
	imply := func(f Flags, words ...string) {
		if s.Has(f) {
			in = append(in, words...)
		}
	}
	imply(Write, "WRITE")
	if !slices.Contains(in, "SCRIPTING") {
		imply(ReadOnly, "READ")
	}
	imply(Admin, "ADMIN", "DANGEROUS")
	imply(PubSub, "PUBSUB")
	imply(Fast, "FAST")
	imply(Blocking, "BLOCKING")
	if !s.Has(Fast) {
		in = append(in, "SLOW")
	}
	var words []string
	for _, name := range acl.Categories() {
		if slices.Contains(in, strings.ToUpper(name)) {
			words = append(words, "@"+name)
		}
	}
	return words
}

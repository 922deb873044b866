package frontend

// SlotWords says where the words of a command are that lie in slots of a cluster: its keys, and
// the channels of SSUBSCRIBE and its like.
type SlotWords struct {
	First, Last, Step int  // a negative Last counts from the end; First 0: none at fixed places
	Search            bool // [Spec.Keys] finds them; those of EXEC are in what was queued
}

// slotWords is what a description says of them.
func (s *Spec) slotWords() SlotWords {
	next := 0
	for i := range s.Doc.KeySpecs {
		k := &s.Doc.KeySpecs[i]
		if !k.simple() || k.Find.Range.Limit > 1 || next > 0 && k.Begin.Index.Pos != next {
			return SlotWords{Search: true}
		}
		next = k.lastAbsolute() + 1
	}
	if len(s.Doc.KeySpecs) == 0 {
		return SlotWords{Search: s.Name == "EXEC"}
	}
	var w SlotWords
	w.First, w.Last, w.Step = s.LegacyRange()
	return w
}

// Divide returns the keys of a call, which are at fixed places, and its other words without the name.
func (s *Spec) Divide(args [][]byte) (keys, others [][]byte) {
	w := &s.Slots
	last := w.LastIn(args)
	if w.First == 1 && w.Step == 1 {
		end := max(last, 0) + 1
		return args[1:end:end], args[end:]
	}
	for i := 1; i < len(args); i++ {
		if w.First > 0 && i >= w.First && i <= last && (i-w.First)%w.Step == 0 {
			keys = append(keys, args[i])
		} else {
			others = append(others, args[i])
		}
	}
	return keys, others
}

// InSlots appends the words of a call that lie in slots.
func (s *Spec) InSlots(words [][]byte, args [][]byte) [][]byte {
	w := &s.Slots
	if w.Search {
		refs, _ := s.Keys(args) // arguments that do not fit have no keys: the command says so itself
		for _, ref := range refs {
			words = append(words, args[ref.Pos])
		}
		return words
	}
	if w.First == 0 {
		return words
	}
	for i, last := w.First, w.LastIn(args); i <= last; i += w.Step {
		words = append(words, args[i])
	}
	return words
}

// LastIn is the position of the last of them in a call; it is below First if there is none.
func (w *SlotWords) LastIn(args [][]byte) int {
	if w.Last < 0 {
		return len(args) + w.Last
	}
	return min(w.Last, len(args)-1)
}

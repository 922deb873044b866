package frontend

// SlotArgs locates the arguments that map to cluster hash slots: keys and shard channels.
type SlotArgs struct {
	First, Last, Step int  // a negative Last counts from the end; First is 0 without fixed positions
	Search            bool // positions vary: use [Spec.Keys] or, for EXEC, the queued commands
}

// slotArgs derives the SlotArgs from the key specifications.
func (s *Spec) slotArgs() SlotArgs {
	next := 0
	for i := range s.Doc.KeySpecs {
		k := &s.Doc.KeySpecs[i]
		if !k.simple() || k.Find.Range.Limit > 1 || next > 0 && k.Begin.Index.Pos != next {
			return SlotArgs{Search: true}
		}
		next = k.lastAbsolute() + 1
	}
	if len(s.Doc.KeySpecs) == 0 {
		return SlotArgs{Search: s.Name == "EXEC"}
	}
	var w SlotArgs
	w.First, w.Last, w.Step = s.LegacyRange()
	return w
}

// Divide splits args into keys and other arguments, omitting the command name. The keys must be at
// fixed positions.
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

// InSlots appends the arguments that map to hash slots to dst.
func (s *Spec) InSlots(dst [][]byte, args [][]byte) [][]byte {
	w := &s.Slots
	if w.Search {
		refs, _ := s.Keys(args) // malformed arguments yield no keys; the handler reports the error
		for _, ref := range refs {
			dst = append(dst, args[ref.Pos])
		}
		return dst
	}
	if w.First == 0 {
		return dst
	}
	for i, last := w.First, w.LastIn(args); i <= last; i += w.Step {
		dst = append(dst, args[i])
	}
	return dst
}

// LastIn returns the position of the last key or channel in args. It is less than First if there is
// none.
func (w *SlotArgs) LastIn(args [][]byte) int {
	if w.Last < 0 {
		return len(args) + w.Last
	}
	return min(w.Last, len(args)-1)
}

package slot

import (
	"fmt"
	"strconv"
	"strings"
)

// Set is some slots, true for those that are in it.
type Set [Count]bool

// ParseSet reads what String writes.
func ParseSet(text string) (*Set, error) {
	var s Set
	if text == "" {
		return &s, nil
	}
	for run := range strings.SplitSeq(text, ",") {
		first, last, isRun := strings.Cut(run, "-")
		if !isRun {
			last = first
		}
		from, err1 := strconv.ParseUint(first, 10, 16)
		to, err2 := strconv.ParseUint(last, 10, 16)
		if err1 != nil || err2 != nil || from > to || to >= Count {
			return nil, fmt.Errorf("%q is no slot and no run of slots", run)
		}
		for ; from <= to; from++ {
			s[from] = true
		}
	}
	return &s, nil
}

// String writes the slots as 0-99,200. No slots are an empty text.
func (s *Set) String() string {
	var words []string
	for i := 0; i < Count; i++ {
		if !s[i] {
			continue
		}
		word := strconv.Itoa(i)
		first := i
		for i+1 < Count && s[i+1] {
			i++
		}
		if i > first {
			word += "-" + strconv.Itoa(i)
		}
		words = append(words, word)
	}
	return strings.Join(words, ",")
}

package slot

import (
	"fmt"
	"strconv"
	"strings"
)

// Set is a set of hash slots, indexed by slot number.
type Set [Count]bool

// ParseSet parses the output of [Set.String].
func ParseSet(text string) (*Set, error) {
	ranges, err := parseRanges(text)
	if err != nil {
		return nil, err
	}
	var s Set
	for _, r := range ranges {
		for i := r.First; i <= r.Last; i++ {
			s[i] = true
		}
	}
	return &s, nil
}

func parseRanges(text string) (ranges []Range, err error) {
	if text == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		first, last, isRange := strings.Cut(part, "-")
		if !isRange {
			last = first
		}
		from, err1 := strconv.ParseUint(first, 10, 16)
		to, err2 := strconv.ParseUint(last, 10, 16)
		if err1 != nil || err2 != nil || from > to || to >= Count {
			return nil, fmt.Errorf("%q is not a valid slot or slot range", part)
		}
		ranges = append(ranges, Range{int(from), int(to)})
	}
	return ranges, nil
}

// String formats the set as ranges, such as 0-99,200. An empty set yields "".
func (s *Set) String() string {
	var parts []string
	for i := 0; i < Count; i++ {
		if !s[i] {
			continue
		}
		part := strconv.Itoa(i)
		first := i
		for i+1 < Count && s[i+1] {
			i++
		}
		if i > first {
			part += "-" + strconv.Itoa(i)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ",")
}

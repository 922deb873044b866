package dict

import (
	"slices"
	"unsafe"
)

const (
	segmentShift = 8
	segmentPages = 1 << segmentShift
	segmentMask  = segmentPages - 1
)

// segment holds up to segmentPages pages and their entry counts. The counts are stored densely so that
// they fit in the CPU cache even for a large table.
type segment struct {
	pages  []page
	counts []group
}

// directory is a segmented, copy-on-write array of pages. It tracks which parts it owns exclusively; a
// directory that was never shared owns all of them.
type directory struct {
	segments        []segment
	shared          bool        // parts may be shared with another directory
	ownsSegmentList bool        // the segments slice is not shared
	own             []ownership // parallel to segments

	// maxGroupCount is an upper bound on the entries in any group of groupPages pages, for Random's
	// rejection sampling. An incremental sweep tightens it: sweepMax is the largest count among the
	// groups before sweepPos and the groups modified during the sweep.
	maxGroupCount, sweepMax int
	sweepPos                uint64
}

// ownership records which parts of a segment have been copied since the directory was last shared.
type ownership struct {
	segment bool
	pages   [segmentPages / 64]uint64
}

func (s *directory) at(i uint64) *page {
	return &s.segments[i>>segmentShift].pages[i&segmentMask]
}

// group returns the entry counts of the groupPages pages that start at page i*groupPages.
func (s *directory) group(i uint64) group {
	i *= groupPages
	return s.segments[i>>segmentShift].counts[i&segmentMask/groupPages]
}

// groups returns the number of page groups.
func (s *directory) groups() uint64 {
	last := len(s.segments) - 1
	return uint64(last*(segmentPages/groupPages) + len(s.segments[last].counts))
}

// updateCount records the current entry count of page i, whose segment must not be shared.
func (s *directory) updateCount(i uint64) {
	k := i & segmentMask
	seg := &s.segments[i>>segmentShift]
	g := &seg.counts[k/groupPages]
	g.set(int(k%groupPages), seg.pages[k].count())
	n := g.sum()
	s.maxGroupCount, s.sweepMax = max(s.maxGroupCount, n), max(s.sweepMax, n)
}

// refineMaxGroupCount examines one more page group in an incremental search for the fullest one, and
// updates maxGroupCount after the last group.
func (s *directory) refineMaxGroupCount() {
	if s.sweepPos < s.groups() {
		s.sweepMax = max(s.sweepMax, s.group(s.sweepPos).sum())
		s.sweepPos++
		return
	}
	s.maxGroupCount, s.sweepMax, s.sweepPos = s.sweepMax, 0, 0
}

// share marks all segments and pages as shared with a snapshot, so that later writes copy them first.
func (s *directory) share() {
	s.shared, s.ownsSegmentList, s.own = true, false, nil
}

// ownSegment copies the segment of page i if it is shared. It does not copy page contents.
func (s *directory) ownSegment(i uint64) {
	if !s.shared {
		return
	}
	if !s.ownsSegmentList {
		s.segments = slices.Clone(s.segments)
		s.own = make([]ownership, len(s.segments))
		s.ownsSegmentList = true
	}
	if n := i >> segmentShift; !s.own[n].segment {
		s.segments[n] = s.segments[n].clone()
		s.own[n].segment = true
	}
}

func (s segment) clone() segment {
	return segment{slices.Clone(s.pages), slices.Clone(s.counts)}
}

// mutablePage returns page i, copying it first if it is shared. A caller that changes the number of
// entries must then call updateCount.
func (s *directory) mutablePage(i uint64) *page {
	s.ownSegment(i)
	p := s.at(i)
	if s.shared && !s.isOwn(i) {
		*p = p.clone()
		s.setOwn(i)
	}
	return p
}

func (s *directory) isOwn(i uint64) bool {
	k := i & segmentMask
	return s.own[i>>segmentShift].pages[k/64]>>(k%64)&1 != 0
}

func (s *directory) setOwn(i uint64) {
	if s.shared {
		k := i & segmentMask
		s.own[i>>segmentShift].pages[k/64] |= 1 << (k % 64)
	}
}

// set replaces page i with p, which must not be shared.
func (s *directory) set(i uint64, p page) {
	s.ownSegment(i)
	*s.at(i) = p
	s.updateCount(i)
	s.setOwn(i)
}

// push appends p, which must not be shared.
func (s *directory) push(p page) {
	last := len(s.segments) - 1
	if last < 0 || len(s.segments[last].pages) == segmentPages {
		s.pushSegment()
		last++
	}
	i := uint64(last<<segmentShift + len(s.segments[last].pages))
	s.ownSegment(i)
	seg := &s.segments[last]
	if len(seg.pages)%groupPages == 0 {
		seg.counts = append(seg.counts, 0)
	}
	seg.pages = append(seg.pages, p)
	s.updateCount(i)
	s.setOwn(i)
}

func (s *directory) pushSegment() {
	if s.shared {
		if !s.ownsSegmentList {
			s.ownSegment(0)
		}
		s.own = append(s.own, ownership{segment: true})
	}
	s.segments = append(s.segments, segment{})
}

// pop removes the last page, which must not be the only one.
func (s *directory) pop() {
	last := len(s.segments) - 1
	n := len(s.segments[last].pages) - 1
	i := uint64(last<<segmentShift + n)
	s.set(i, page{})
	seg := &s.segments[last]
	seg.pages, seg.counts = seg.pages[:n], seg.counts[:(n+groupPages-1)/groupPages]
	if s.shared {
		k := i & segmentMask
		s.own[last].pages[k/64] &^= 1 << (k % 64)
	}
	if n > 0 {
		if cap(seg.pages) > 4*n {
			*seg = seg.clone()
		}
		return
	}
	*seg = segment{}
	s.segments = s.segments[:last]
	if s.shared {
		s.own = s.own[:last]
	}
}

func (s *directory) bytes() int64 {
	if len(s.segments) == 0 {
		return 0
	}
	full, last := int64(len(s.segments)-1)*segmentPages, &s.segments[len(s.segments)-1]
	return (full+int64(cap(last.pages)))*int64(unsafe.Sizeof(page{})) +
		full + groupPages*int64(cap(last.counts)) +
		int64(cap(s.segments))*int64(unsafe.Sizeof(segment{})) +
		int64(cap(s.own))*int64(unsafe.Sizeof(ownership{}))
}

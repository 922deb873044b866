package diskroom

import "os"

// ballast holds half of the smallest reserve in unlinked files, which another program cannot take when it fills the
// disk. A field is nil while its space is not held.
type ballast struct {
	appends *os.File // handed to the AOF once the disk is full, so that deletions fit
	rewrite *os.File // released for the rewrite that follows them
}

// ballastSize returns the size of each file.
func ballastSize(total int64) int64 { return smallestReserve(total) / 4 }

// spare returns the space that is held for a rewrite.
func (b *ballast) spare(total int64) int64 {
	if b.rewrite == nil {
		return 0
	}
	return ballastSize(total)
}

// demand says what the ballast's space is needed for.
type demand struct {
	lastFile string // the AOF's last file, or ""
	failing  bool   // a write to it has failed
	rewrite  bool   // a rewrite is due, and fits only with the spare
}

// adjust takes or gives up space in dir, and reports whether it has.
func (b *ballast) adjust(dir string, free, total int64, need demand) (changed bool) {
	size, before := ballastSize(total), *b
	switch {
	case need.rewrite && b.rewrite != nil:
		b.rewrite.Close()
		b.rewrite = nil
	case (need.failing || free < size) && b.appends != nil:
		b.appends.Close()
		b.appends = nil
		preallocate(need.lastFile, size)
	case need.failing || need.rewrite || free <= 8*size:
	case b.appends == nil && b.rewrite == nil:
		b.appends, b.rewrite = allocate(dir, size), allocate(dir, size)
	case b.appends == nil:
		b.appends = allocate(dir, size)
	case b.rewrite == nil:
		b.rewrite = allocate(dir, size)
	}
	return *b != before
}

func (b *ballast) release() {
	for _, f := range []*os.File{b.appends, b.rewrite} {
		if f != nil {
			f.Close()
		}
	}
	*b = ballast{}
}

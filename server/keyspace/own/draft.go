package own

// Draft buffers uncommitted changes to a value, ordered by when each field was first changed.
type Draft struct {
	changes []Pending
	index   map[string]int // field -> index in changes; nil up to maxUnindexed changes
	bytes   int
}

// Pending is an uncommitted change to a field: new data, or a deletion if Goes is set.
type Pending struct {
	Field, Data []byte
	Goes        bool
}

// maxUnindexed is the number of changes up to which lookups use linear search.
const maxUnindexed = 8

// pendingBytes is the approximate overhead per change, in bytes.
const pendingBytes = 128

// maxReusedBytes is the largest buffer capacity per change that Reset keeps for reuse.
const maxReusedBytes = 512

// Changes returns the buffered changes.
func (d *Draft) Changes() []Pending { return d.changes }

// Bytes returns the approximate memory used by the buffered changes.
func (d *Draft) Bytes() int { return d.bytes }

// Reset discards the buffered changes.
func (d *Draft) Reset() {
	keep := cap(d.changes) <= maxUnindexed
	for i := 0; keep && i < len(d.changes); i++ {
		keep = cap(d.changes[i].Field)+cap(d.changes[i].Data) <= maxReusedBytes
	}
	if !keep {
		d.changes = nil
	}
	d.changes = d.changes[:0]
	d.index, d.bytes = nil, 0
}

func (d *Draft) find(field []byte) int {
	if d.index != nil {
		if i, ok := d.index[string(field)]; ok {
			return i
		}
		return -1
	}
	for i := range d.changes {
		if string(d.changes[i].Field) == string(field) {
			return i
		}
	}
	return -1
}

// Put buffers a write of data to field. Both are copied.
func (d *Draft) Put(field, data []byte) {
	p := d.pending(field)
	d.bytes += len(data) - len(p.Data)
	p.Data, p.Goes = append(p.Data[:0], data...), false
}

// Delete buffers the deletion of field.
func (d *Draft) Delete(field []byte) {
	p := d.pending(field)
	d.bytes -= len(p.Data)
	p.Data, p.Goes = nil, true
}

func (d *Draft) pending(field []byte) *Pending {
	if i := d.find(field); i >= 0 {
		return &d.changes[i]
	}
	last := len(d.changes)
	if last < cap(d.changes) { // reuse the buffers of an earlier change
		d.changes = d.changes[:last+1]
	} else {
		d.changes = append(d.changes, Pending{})
	}
	p := &d.changes[last]
	p.Field, p.Data, p.Goes = append(p.Field[:0], field...), p.Data[:0], false
	d.bytes += len(field) + pendingBytes
	if last == maxUnindexed {
		d.index = make(map[string]int)
		for i := range d.changes {
			d.index[string(d.changes[i].Field)] = i
		}
	} else if last > maxUnindexed {
		d.index[string(field)] = last
	}
	return &d.changes[last]
}

// Get is like View.Get with the buffered changes applied to v.
func (d *Draft) Get(v View, field []byte) (data []byte, ok bool) {
	if i := d.find(field); i >= 0 {
		return d.changes[i].Data, !d.changes[i].Goes
	}
	return v.Get(field)
}

// Len is like View.Len with the buffered changes applied to v.
func (d *Draft) Len(v View) int {
	n := v.Len()
	for i := range d.changes {
		_, ok := v.Get(d.changes[i].Field)
		if ok && d.changes[i].Goes {
			n--
		} else if !ok && !d.changes[i].Goes {
			n++
		}
	}
	return n
}

// scanBatch is the number of changes examined per call to Scan.
const scanBatch = 16

// Scan is like View.Scan with the buffered changes applied to v. It visits new fields first, so none is
// missed if the draft is committed between calls. An even cursor encodes an index into the changes, and
// an odd cursor encodes a cursor of v.
func (d *Draft) Scan(v View, cursor uint64, visit func(field, data []byte)) (next uint64) {
	if from := cursor / 2; cursor%2 == 0 && from < uint64(len(d.changes)) {
		end := min(from+scanBatch, uint64(len(d.changes)))
		for _, p := range d.changes[from:end] {
			if _, ok := v.Get(p.Field); !ok && !p.Goes {
				visit(p.Field, p.Data)
			}
		}
		if end < uint64(len(d.changes)) {
			return end * 2
		}
		return 1
	}
	next = v.Scan(cursor/2*(cursor%2), func(field, data []byte) {
		if i := d.find(field); i < 0 {
			visit(field, data)
		} else if !d.changes[i].Goes {
			visit(field, d.changes[i].Data)
		}
	})
	if next != 0 {
		next = next*2 + 1
	}
	return next
}

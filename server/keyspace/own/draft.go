package own

// Draft is changes of a value that may yet come to nothing, in the order of the fields' first
// change.
type Draft struct {
	changes []Pending
	index   map[string]int // of changes, from indexFrom on
	bytes   int
}

// Pending is the change of a field: its new data, or that it goes.
type Pending struct {
	Field, Data []byte
	Goes        bool
}

// indexFrom is how many changes are searched one by one. With more there is an index.
const indexFrom = 8

// pendingBytes is about what a change takes besides the field and its data.
const pendingBytes = 128

// changeKept is how much a change may have held whose memory serves the next draft, in bytes.
const changeKept = 512

// Changes are all of them.
func (d *Draft) Changes() []Pending { return d.changes }

// Bytes is about what the changes take.
func (d *Draft) Bytes() int { return d.bytes }

// Reset forgets the changes.
func (d *Draft) Reset() {
	keep := cap(d.changes) <= indexFrom
	for i := 0; keep && i < len(d.changes); i++ {
		keep = cap(d.changes[i].Field)+cap(d.changes[i].Data) <= changeKept
	}
	if !keep {
		d.changes = nil
	}
	d.changes = d.changes[:0]
	d.index, d.bytes = nil, 0
}

func (d *Draft) find(field []byte) int {
	if d.index != nil {
		if i, there := d.index[string(field)]; there {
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

// Put notes that a field gets data. Both are copied.
func (d *Draft) Put(field, data []byte) {
	p := d.pending(field)
	d.bytes += len(data) - len(p.Data)
	p.Data, p.Goes = append(p.Data[:0], data...), false
}

// Delete notes that a field goes.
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
	if last < cap(d.changes) { // with the memory of a change before
		d.changes = d.changes[:last+1]
	} else {
		d.changes = append(d.changes, Pending{})
	}
	p := &d.changes[last]
	p.Field, p.Data, p.Goes = append(p.Field[:0], field...), p.Data[:0], false
	d.bytes += len(field) + pendingBytes
	if last == indexFrom {
		d.index = make(map[string]int)
		for i := range d.changes {
			d.index[string(d.changes[i].Field)] = i
		}
	} else if last > indexFrom {
		d.index[string(field)] = last
	}
	return &d.changes[last]
}

// Get is View.Get for the value as it would be with the changes.
func (d *Draft) Get(v View, field []byte) (data []byte, there bool) {
	if i := d.find(field); i >= 0 {
		return d.changes[i].Data, !d.changes[i].Goes
	}
	return v.Get(field)
}

// Len is View.Len for the value as it would be.
func (d *Draft) Len(v View) int {
	n := v.Len()
	for i := range d.changes {
		_, there := v.Get(d.changes[i].Field)
		if there && d.changes[i].Goes {
			n--
		} else if !there && !d.changes[i].Goes {
			n++
		}
	}
	return n
}

// scanned is how many changes a step of Scan looks at.
const scanned = 16

// Scan is View.Scan for the value as it would be. New fields come first, so that none is missed when
// the changes are carried out between two steps: an even cursor is a number of changes, an odd one
// belongs to the value.
func (d *Draft) Scan(v View, cursor uint64, visit func(field, data []byte)) (next uint64) {
	if from := cursor / 2; cursor%2 == 0 && from < uint64(len(d.changes)) {
		end := min(from+scanned, uint64(len(d.changes)))
		for _, p := range d.changes[from:end] {
			if _, there := v.Get(p.Field); !there && !p.Goes {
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

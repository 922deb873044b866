package resume

import "encoding/binary"

// minSeparateBytes is the size from which a copied reply gets its own allocation. A growing buffer would copy a
// long pipeline's replies several times.
const minSeparateBytes = 4 << 10

// Pending is a [Log] that can reference large replies instead of copying them. Most replies are acknowledged
// before their session writes, and so are never copied. The zero value is empty and starts at 0.
type Pending struct {
	log         Log           // has an empty reply in place of each shared one
	shared      []sharedReply // in the order of their requests
	sharedBytes int
	slackBytes  int // unused capacity of the copies in shared
}

// NewPending returns an empty Pending that copies replies into buffers from pool.
func NewPending(pool Pool) Pending { return Pending{log: Log{pool: pool}} }

type sharedReply struct {
	request uint64
	parts   [][]byte
	size    int
	copied  bool // its only part goes back to the pool
}

// Next returns the number of the first request that has no reply yet.
func (p *Pending) Next() uint64 { return p.log.next }

// Memory returns the size in bytes of the replies that p owns or references.
func (p *Pending) Memory() int { return p.log.Memory() + p.sharedBytes + p.slackBytes }

// Reset is like [Log.Reset].
func (p *Pending) Reset(n uint64) {
	p.log.Reset(n)
	for len(p.shared) > 0 {
		p.dropShared()
	}
	p.shared = nil
}

// dropShared removes the oldest shared reply.
func (p *Pending) dropShared() {
	r := p.shared[0]
	if p.sharedBytes -= r.size; r.copied {
		p.slackBytes -= cap(r.parts[0]) - r.size
		p.log.free(r.parts[0])
	}
	p.shared[0], p.shared = sharedReply{}, p.shared[1:]
}

// Add is like [Log.Add].
func (p *Pending) Add(reply []byte) {
	switch {
	case !p.log.fits(len(reply), p.sharedBytes):
		p.AddMissing()
	case len(reply) >= minSeparateBytes:
		kept := append(p.log.allocate(len(reply)), reply...)
		p.AddShared(kept)
		p.shared[len(p.shared)-1].copied = true
		p.slackBytes += cap(kept) - len(kept)
	default:
		p.log.Add(reply)
	}
}

// AddShared is like Add for the concatenation of parts, which must never be modified.
func (p *Pending) AddShared(parts ...[]byte) {
	r := sharedReply{request: p.log.next, parts: parts}
	for _, part := range parts {
		r.size += len(part)
	}
	if !p.log.fits(r.size, p.sharedBytes) {
		p.AddMissing()
		return
	}
	p.log.Add(nil)
	p.shared, p.sharedBytes = append(p.shared, r), p.sharedBytes+r.size
}

// AddMissing is like [Log.AddMissing].
func (p *Pending) AddMissing() { p.Reset(p.log.next + 1) }

// Trim is like [Log.Trim].
func (p *Pending) Trim(n uint64) {
	p.log.Trim(n)
	for len(p.shared) > 0 && p.shared[0].request < n {
		p.dropShared()
	}
}

// Flatten copies the shared replies, and returns the log that now holds all of p's replies.
func (p *Pending) Flatten() *Log {
	if len(p.shared) == 0 {
		return &p.log
	}
	rest := p.log.encoded()
	buf := p.log.allocate(len(rest) + p.sharedBytes + len(p.shared)*binary.MaxVarintLen32)
	for n := p.log.first; len(p.shared) > 0; n++ {
		_, after, _ := cutBytes(rest)
		if r := p.shared[0]; r.request == n {
			buf = binary.AppendUvarint(buf, uint64(r.size))
			for _, part := range r.parts {
				buf = append(buf, part...)
			}
			p.dropShared()
		} else {
			buf = append(buf, rest[:len(rest)-len(after)]...)
		}
		rest = after
	}
	p.log.replace(append(buf, rest...))
	p.shared = nil
	return &p.log
}

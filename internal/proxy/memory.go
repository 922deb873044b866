package proxy

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/internal/proxy/session"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// A port limits the memory of its sessions in two steps. Above half of the limit, they buffer as little as
// they can. At the limit, the largest ones stop keeping requests for a failover, or are closed.

// ParseMaxMemory parses a value of [Options.MaxMemory], written as in redis.conf.
func ParseMaxMemory(text string) (int, error) {
	n, err := conf.ParseMemory(text)
	if err != nil || n < 16<<20 || n > math.MaxInt {
		return 0, errors.New("must be a size of at least 16mb, such as 512mb")
	}
	return int(n), nil
}

// account brings c's share of the port's memory up to date.
func (p *port) account(c *conn) {
	size := c.session.Memory()
	p.stats.BufferedBytes, c.buffered = p.stats.BufferedBytes+size-c.buffered, size
}

// limitMemory runs once per iteration of the event loop.
func (p *port) limitMemory() {
	if p.stats.BufferedBytes > p.maxMemory {
		p.evict()
	}
	// The thresholds differ, because each change updates all connections.
	used, low := p.stats.BufferedBytes, p.shared.LowOnMemory
	if low && used > p.maxMemory/4 || !low && used <= p.maxMemory/2 {
		return
	}
	p.shared.LowOnMemory = !low
	for c := range p.conns.All() {
		c.session.Wake()
		p.touch(c)
	}
	p.updateDirty()
}

// evict frees an eighth of the limit, beginning with the largest session.
func (p *port) evict() {
	conns := p.conns.Keys()
	for _, c := range conns {
		c.session.Trim()
		p.account(c)
	}
	slices.SortStableFunc(conns, func(a, b *conn) int { return cmp.Compare(b.buffered, a.buffered) })
	for _, c := range conns {
		if p.stats.BufferedBytes <= p.maxMemory/8*7 {
			return
		}
		before := c.buffered
		c.session.Shed()
		p.update(c)
		if c.session.Trim(); c.removed {
			continue
		}
		if p.account(c); c.buffered > before/2 {
			c.session.Close(session.BufferLimit)
			c.client.close()
			p.update(c)
		}
	}
}

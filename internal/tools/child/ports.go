package child

import (
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
)

// Ports are taken from below those that the system gives to outgoing connections: among these, a
// client that keeps dialing a dead server could take its port, or even be connected to itself.
const (
	lowestPort     = 15000
	ephemeralStart = 32768 // unless the system says otherwise
	ephemeralRange = "/proc/sys/net/ipv4/ip_local_port_range"
	lowestPortFew  = 1024 // where the ephemeral ports begin lower
	fewestPorts    = 2000 // to choose from
	blockSize      = 64
)

// Ports gives out free ports, and another one each time. Safe for concurrent use.
//
// No other Ports, of this process or another one, gives out the same: a sentinel goes on to ask a server
// that is gone, and would join the set of whoever has its port next. So ports are taken in blocks, and who
// listens on the first one of a block has the others, as long as the Ports is in use.
type Ports struct {
	low, blocks int

	mu    sync.Mutex // guards the rest
	mine  []net.Listener
	block int // in mine
	used  int // ports of that block
}

// NewPorts takes nothing yet.
func NewPorts() *Ports {
	low, high := portRange()
	return &Ports{low: low, blocks: (high - low) / blockSize, used: blockSize}
}

// Free returns a port that nobody listens on.
func (p *Ports) Free() (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for range p.blocks * blockSize {
		if p.used == blockSize && !p.nextBlock() {
			break
		}
		port := p.mine[p.block].Addr().(*net.TCPAddr).Port + p.used
		p.used++
		if ln, err := listen(port); err == nil {
			ln.Close()
			return port, nil
		}
	}
	return 0, errors.New("no free port found on " + Host)
}

// Close gives the blocks back. The Ports must not be used afterwards.
func (p *Ports) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ln := range p.mine {
		ln.Close()
	}
}

// nextBlock goes on with a block that nobody has, or if there is none, with our first one again.
func (p *Ports) nextBlock() bool {
	p.used = 1
	for i, first := 0, rand.IntN(p.blocks); i < p.blocks; i++ {
		if ln, err := listen(p.low + (first+i)%p.blocks*blockSize); err == nil {
			p.mine, p.block = append(p.mine, ln), len(p.mine)
			return true
		}
	}
	if len(p.mine) > 0 {
		p.block = (p.block + 1) % len(p.mine)
	}
	return len(p.mine) > 0
}

func listen(port int) (net.Listener, error) {
	return net.Listen("tcp", net.JoinHostPort(Host, strconv.Itoa(port)))
}

// portRange is where to look: [low, high).
func portRange() (low, high int) {
	low, high = lowestPort, ephemeralStart
	if text, err := os.ReadFile(ephemeralRange); err == nil {
		if f := strings.Fields(string(text)); len(f) == 2 {
			if start, err := strconv.Atoi(f[0]); err == nil {
				high = start
			}
		}
	}
	if high < low+fewestPorts {
		low = lowestPortFew
	}
	if high < low+fewestPorts {
		low, high = lowestPort, ephemeralStart // all ports are ephemeral here
	}
	return low, high
}

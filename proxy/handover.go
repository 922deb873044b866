package proxy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/platform/fdstore"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// A restarting proxy leaves its plaintext connections and their sessions in [Options.Store]. Its successor resumes
// them as after a broken tunnel.

const (
	// handoverMagic begins the state, and has its version. A gob of [handover] and the CRC-32 of both follow. A new field
	// needs a new version only if it is unsafe to ignore.
	handoverMagic = "vedette-proxy-handover-1\n"
	// sentinelPatience is how long a successor waits for the sentinels before it uses the last known master.
	sentinelPatience = 200 * time.Millisecond
)

// handover is the state of an endpoint that has ended.
type handover struct {
	Master    string
	SavedAt   time.Time
	Ports     []savedPort
	Sentinels []string // as configured at the start
	Readers   []savedReplica
}

// savedReplica is a replica that was current enough for the read port.
type savedReplica struct {
	Addr, RunID, ReplID, Zone string
	CurrentAt                 time.Time
}

type savedPort struct {
	Number       int
	ReadOnly     bool
	Clock        time.Duration // the sessions' clock at SavedAt
	MasterAddr   string        // empty during a migration
	NoLoss, Safe bool
	Markers      savedMarkers
	Shared       session.SavedPort
	Clients      []savedClient // in the order of their sockets
}

// savedMarkers is the state of no-loss mode over Redis.
type savedMarkers struct {
	On, Reads                bool
	Members, RunIDs, ReplIDs []string
}

func (s savedMarkers) route() markerRoute {
	return markerRoute{known: true, on: s.On, reads: s.Reads, members: s.Members, replIDs: s.ReplIDs}
}

type savedClient struct {
	Session *session.Saved
	Local   bool
	socket  netpoll.Conn // in the process that saves it
}

// seal returns magic, the gob of v and their checksum.
func seal(magic string, v any) ([]byte, error) {
	b := bytes.NewBufferString(magic)
	err := gob.NewEncoder(b).Encode(v)
	return binary.BigEndian.AppendUint32(b.Bytes(), crc32.ChecksumIEEE(b.Bytes())), err
}

func unseal(magic string, state []byte, v any) error {
	end := len(state) - crc32.Size
	switch {
	case end < len(magic) || !bytes.HasPrefix(state, []byte(magic)):
		return errors.New("their state has an unknown version")
	case crc32.ChecksumIEEE(state[:end]) != binary.BigEndian.Uint32(state[end:]):
		return errors.New("their state has a wrong checksum")
	}
	return gob.NewDecoder(bytes.NewReader(state[len(magic):end])).Decode(v)
}

var errSocketCount = errors.New("their state does not match the sockets")

// decodeHandover decodes the state for the given number of sockets.
func decodeHandover(state []byte, sockets int) (*handover, error) {
	h := new(handover)
	if err := unseal(handoverMagic, state, h); err != nil {
		return nil, err
	}
	if n, err := h.countClients(); err != nil || n != sockets {
		return nil, cmp.Or(err, errSocketCount)
	}
	return h, nil
}

func (h *handover) countClients() (n int, err error) {
	for _, p := range h.Ports {
		if n += len(p.Clients); p.Clock < 0 || slices.ContainsFunc(p.Clients, func(c savedClient) bool { return c.Session == nil }) {
			return 0, errors.New("their state is inconsistent")
		}
	}
	return n, nil
}

// isPortable reports whether another process could continue on the client's socket. crypto/tls cannot export a
// connection.
func (c *conn) isPortable() bool { return !c.secured && c.client.Conn != nil && c.client.FD() >= 0 }

// newParcel returns nil if connections cannot be handed over. x may be nil.
func (x *Proxy) newParcel() *fdstore.Parcel {
	if x == nil || x.opts.Store == nil {
		return nil
	}
	parcel, err := x.opts.Store.NewParcel()
	if err != nil {
		x.opts.Log.Warn().Err(err).Msg("Cannot hand over client connections to the next start, so they will be closed")
	}
	return parcel
}

// save takes c out of an event loop that has ended, if it can be handed over.
func (l *eventLoop) save(c *conn) bool {
	if !l.stop.handover || !c.isPortable() {
		return false
	}
	if c.changesShard {
		session.LeaveShard(c.session)
	}
	saved := session.Save(c.session)
	if saved == nil {
		return false
	}
	l.stopDialing(c)
	c.server.reset()
	l.stop.saved = append(l.stop.saved, savedClient{saved, c.local, c.client.Conn})
	return true
}

// save returns the state of an endpoint whose event loops have ended.
func (x *endpoint) save(ctx context.Context) *savedEndpoint {
	h := handover{Master: x.opts.Master, SavedAt: time.Now(), Sentinels: x.opts.Sentinels}
	router := x.active().router
	router.call(ctx, func() { h.Readers = router.pool.save() })
	for _, p := range x.ports {
		saved := savedPort{Number: p.number(), ReadOnly: p.readOnly, Clock: h.SavedAt.Sub(p.started), Shared: p.loops[0].shared.SavePort()}
		if r := p.loops[0].route; r.side == nil && !r.markers.undecided {
			saved.MasterAddr, saved.NoLoss, saved.Safe = r.master, r.identity.NoLoss, r.identity.Safe
			if m := r.markers; m.on {
				saved.Markers = savedMarkers{On: true, Reads: m.reads, Members: m.members, RunIDs: r.identity.RunIDs, ReplIDs: m.replIDs}
			}
		}
		for _, l := range p.loops {
			saved.Clients = append(saved.Clients, l.stop.saved...)
		}
		h.Ports = append(h.Ports, saved)
	}
	saved := &savedEndpoint{State: h}
	if shard := x.router.shard; shard != nil && len(x.ports) > 0 {
		if saved.Upstream = x.ports[0].loops[0].shared.Shard.Upstream; shard.isEntry() {
			saved.Map = shard.cluster.slotMap()
		}
	}
	return saved
}

// inherit restores what the sessions have in common. The routers must not be running yet.
func (x *endpoint) inherit(h *handover) {
	for _, side := range x.sides() {
		side.router.pool.restore(h.Readers)
	}
	for _, saved := range h.Ports {
		if i := x.portIndex(&saved); i >= 0 {
			x.ports[i].loops[0].shared.RestorePort(saved.Shared)
		}
		if saved.MasterAddr != "" && x.sameDeployment(h) { // it then takes a majority of the sentinels to end the mode
			x.router.topology.markers = saved.Markers.route()
		}
	}
}

func (x *endpoint) sameDeployment(h *handover) bool {
	return slices.ContainsFunc(x.opts.Sentinels, func(addr string) bool { return slices.Contains(h.Sentinels, addr) })
}

// portIndex returns the position in x.ports of the port that continues saved, or -1.
func (x *endpoint) portIndex(saved *savedPort) int {
	return slices.IndexFunc(x.ports, func(p *port) bool { return p.number() == saved.Number && p.readOnly == saved.ReadOnly })
}

// takeOver adopts the clients of the previous process. The event loops must not be running yet.
func (x *endpoint) takeOver(h *handover, sockets []int) {
	adopted, total, gap := 0, len(sockets), max(time.Since(h.SavedAt), 0)
	for _, saved := range h.Ports {
		if !x.sameDeployment(h) {
			saved.MasterAddr = ""
		}
		i := x.portIndex(&saved)
		if i >= 0 {
			x.ports[i].restore(&saved, gap)
		}
		for n, c := range saved.Clients {
			if i < 0 {
				fdstore.Close(sockets[n])
			} else if x.ports[i].loops[n%len(x.ports[i].loops)].adopt(c, sockets[n]) {
				adopted++
			}
		}
		sockets = sockets[len(saved.Clients):]
	}
	x.opts.Log.Info().Int("clients", adopted).Int("closed", total-adopted).Int64("gap_ms", gap.Milliseconds()).
		Msg("Took over the client connections of the previous process")
}

// restore continues the clock and the route of a port that has been down for gap.
func (p *port) restore(saved *savedPort, gap time.Duration) {
	p.started = time.Now().Add(-saved.Clock - gap)
	addr := saved.MasterAddr
	last := route{master: addr, servers: []string{addr}, inherited: true, markers: saved.Markers.route(),
		identity: session.Master{Addr: addr, RunIDs: saved.Markers.RunIDs, NoLoss: saved.NoLoss, Safe: saved.Safe}}
	for _, l := range p.loops {
		l.started, l.shared.Now, l.stall = p.started, saved.Clock+gap, loopStall{gap, saved.Clock + gap, saved.Clock + gap}
		if addr == "" || p.opts.MigrateTo != nil || gap > p.opts.HoldTimeout {
			continue
		}
		shard := l.upstreamShard()
		time.AfterFunc(sentinelPatience, func() {
			l.post(func() {
				if l.route.master == "" && l.upstreamShard() == shard {
					l.setRoute(last)
				}
			})
		})
	}
}

// adopt adds a client of the previous process, unless the port no longer accepts such a client.
// It takes ownership of fd.
func (l *eventLoop) adopt(saved savedClient, fd int) bool {
	c := &conn{local: saved.Local, served: true}
	c.client = &socket{owner: c}
	var err error
	if c.client.Conn, err = l.poller.Adopt(fd, c.client); err == nil {
		c.session, err = saved.Session.Restore(l.shared, l.sessionConfig(c, c.client.LocalAddr()))
	}
	admitsOnlyLocal := l.opts.isLocal() && len(l.opts.LoadBalancers)+len(l.opts.ContainerAddresses) == 0
	if err != nil || (!c.client.Unix() && l.opts.TLSHandshake != nil) || (!saved.Local && admitsOnlyLocal) {
		c.client.close()
		return false
	}
	l.port.clients.Add(1)
	l.clients.Add(1)
	l.register(c)
	return true
}

package proxy

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/platform/fdstore"
	"github.com/vedette-ha/vedette/internal/slot"
)

// setsHandoverMagic replaces handoverMagic unless the proxy has exactly one replica set. The gob is then a list of
// [savedEndpoint].
const setsHandoverMagic = "vedette-proxy-handover-2\n"

type savedEndpoint struct {
	State    handover
	Upstream int       // the shard that has the sessions; 0 for a replica set
	Map      *slot.Map // of the cluster, with its entry port
	sockets  []int
}

func encodeEndpoints(list []*savedEndpoint) ([]byte, error) {
	if len(list) == 1 && list[0].Upstream == 0 {
		return seal(handoverMagic, &list[0].State)
	}
	return seal(setsHandoverMagic, list)
}

func decodeEndpoints(state []byte, sockets []int) (list []*savedEndpoint, err error) {
	if !bytes.HasPrefix(state, []byte(setsHandoverMagic)) {
		h, err := decodeHandover(state, len(sockets))
		if err != nil {
			return nil, err
		}
		return []*savedEndpoint{{State: *h, sockets: sockets}}, nil
	}
	if err := unseal(setsHandoverMagic, state, &list); err != nil {
		return nil, err
	}
	for _, e := range list {
		n, err := e.State.countClients()
		if err != nil || n > len(sockets) {
			return nil, cmp.Or(err, errSocketCount)
		}
		e.sockets, sockets = sockets[:n], sockets[n:]
	}
	if len(sockets) > 0 {
		return nil, errSocketCount
	}
	return list, nil
}

// handOver passes on the clients that the event loops have saved.
func (x *Proxy) handOver(ctx context.Context, endpoints []*endpoint, parcel *fdstore.Parcel) {
	defer parcel.Close()
	var list []*savedEndpoint
	var sockets []int
	for _, e := range endpoints {
		saved := e.save(ctx)
		for _, p := range saved.State.Ports {
			for _, c := range p.Clients {
				defer c.socket.Close()
				sockets = append(sockets, c.socket.FD())
			}
		}
		list = append(list, saved)
	}
	state, err := encodeEndpoints(list)
	if err == nil {
		err = parcel.Fill(state, sockets)
	}
	if err != nil {
		x.opts.Log.Warn().Err(err).Int("clients", len(sockets)).Msg("Failed to hand over client connections")
	} else {
		x.opts.Log.Info().Int("clients", len(sockets)).Msg("Handed over client connections to the next start")
	}
}

// inheritance is what the previous process has left, and no endpoint has claimed yet.
type inheritance struct {
	endpoints []*savedEndpoint
	err       error
}

// takeInheritance also closes the stored listeners that are not open by now.
func takeInheritance(store *fdstore.Store) *inheritance {
	if store == nil {
		return &inheritance{}
	}
	state, sockets, err := store.Take()
	in := &inheritance{err: err}
	if state != nil && err == nil {
		in.endpoints, in.err = decodeEndpoints(state, sockets)
	}
	if in.err != nil {
		fdstore.Close(sockets...)
	}
	return in
}

// claim returns the predecessor of x, or nil. in may be nil.
func (in *inheritance) claim(x *endpoint) *savedEndpoint {
	for i := 0; in != nil && i < len(in.endpoints); i++ {
		if e := in.endpoints[i]; e.State.Master == x.opts.Master && (e.Upstream > 0) == (x.router.shard != nil) {
			in.endpoints = slices.Delete(in.endpoints, i, i+1)
			return e
		}
	}
	return nil
}

// close closes the unclaimed connections, and returns why any were closed.
func (in *inheritance) close() error {
	for _, e := range in.endpoints {
		if fdstore.Close(e.sockets...); len(e.sockets) > 0 {
			in.err = fmt.Errorf("they were clients of the master %q", e.State.Master)
		}
	}
	return in.err
}

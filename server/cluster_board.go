package server

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/server/board"
	"github.com/vedette-ha/vedette/server/loop"
)

// clusterBoard serves the page of the cluster. A server that is no node has none.
func (s *Server) clusterBoard() http.HandlerFunc {
	page := board.New()
	return func(w http.ResponseWriter, r *http.Request) {
		if s.cluster == nil {
			http.NotFound(w, r)
			return
		}
		ctx, cancel := context.WithTimeoutCause(r.Context(), probeTimeout, errSilent)
		defer cancel()
		view, err := loop.Ask(ctx, &s.loop, s.clusterView)
		if err != nil {
			web.Answer(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		host, _, _ := net.SplitHostPort(r.Host)
		view.read(host)
		if err := page.Write(w, &view.Cluster); err != nil {
			s.log.Debug().Err(err).Msg("The page of the cluster was not sent")
		}
	}
}

// clusterView is how this node sees its cluster. The loop takes it, others read the text.
type clusterView struct {
	diagnosis.Cluster
	text string // of CLUSTER NODES
	port int
}

func (s *Server) clusterView() *clusterView {
	n := s.cluster
	v := &clusterView{text: strings.Join(n.Lines(n.Nodes(), false), "\n"), port: s.cfg.Port}
	if s.cfg.Port == 0 {
		v.port = s.cfg.TLSPort
	}
	v.At, v.Up = time.UnixMilli(s.loop.TurnWall), n.Up()
	return v
}

// read completes the view. A node that has met nobody does not know its own address: it is at host.
func (v *clusterView) read(host string) {
	v.Via = net.JoinHostPort(host, strconv.Itoa(v.port))
	v.Nodes = diagnosis.ReadNodes(v.text, v.Via)
	for _, n := range v.Nodes {
		if n.Is("myself") {
			v.Via = n.Addr
		}
	}
}

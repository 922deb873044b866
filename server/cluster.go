package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/cluster"
	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
	"github.com/vedette-ha/vedette/server/command"
)

// clusterNode is this server as a node of a cluster. Package cluster decides; here is what
// carries it out.
type clusterNode struct {
	*cluster.State
	srv  *Server
	file nodesFile
	bus  bus
	// held are the slots that were served here when somebody looked last.
	held buswire.Slots
	// outdated are the slots whose keys are being deleted, and untold those of them that replicas
	// do not know of; see deleteSlots.
	outdated, untold []int
	moves            moves
	// takeovers counts how often this server, a replica, became the master of its shard.
	takeovers int
}

// clusterTick is how often the state of the cluster is looked at.
const clusterTick = 100 * time.Millisecond

// initCluster makes this server a node of a cluster, if cluster-enabled says so.
func (s *Server) initCluster() error {
	if !s.cfg.ClusterEnabled {
		return nil
	}
	conf, err := s.clusterConfig()
	if err != nil {
		return err
	}
	n := &clusterNode{srv: s}
	opt := cluster.Options{
		NewID:   func() string { return randomHex(40) },
		Offset:  func() int64 { return int64(s.repl.Stream().Offset()) },
		Silence: func() time.Duration { return s.repl.MasterSilence(s.loop.Now()) },
	}
	if err := n.open(conf, opt); err != nil {
		return err
	}
	s.cluster = n
	if m := n.Myself().Master; m != nil && m.IP != "" {
		s.cfg.ReplicaOf = n.masterAddr(m) // as if the configuration said so: see startReplication
	}
	n.releaseSlots()
	return nil
}

// startCluster begins what only makes sense with the data set there.
func (s *Server) startCluster() error {
	if s.cluster == nil {
		return nil
	}
	if err := s.cluster.adoptData(); err != nil {
		return err
	}
	s.cluster.bus.serving = true
	s.loop.Every(func() time.Duration { return clusterTick }, func() {
		s.cluster.Tick(s.now())
		s.cluster.step()
		s.cluster.heedLog()
		s.cluster.callSentinels()
	})
	s.loop.Every(func() time.Duration { return time.Second }, s.redirectWaiting)
	return nil
}

// now is the time of this turn.
func (s *Server) now() time.Time { return time.UnixMilli(s.loop.TurnWall) }

// step brings the state up to date after a change, and does what it asks for.
func (n *clusterNode) step() {
	n.Turn(n.srv.now())
	for actions := n.Take(); len(actions) > 0; actions = n.Take() {
		for _, a := range actions {
			n.do(a)
		}
	}
}

func (n *clusterNode) do(a cluster.Action) {
	switch a := a.(type) {
	case cluster.Send:
		n.send(a)
	case cluster.Dial:
		n.dial(a)
	case cluster.HangUp:
		n.hangUp(a.Link)
	case cluster.Deliver:
		n.deliver(a)
	case cluster.Save:
		n.file.save(a.Text)
		n.releaseSlots()
	case cluster.Note:
		n.file.note(a.Text)
	case cluster.Follow:
		n.follow(a.Master)
	case cluster.Lead:
		n.lead()
	case cluster.PauseWrites:
		n.pauseWrites(a.Until)
	case cluster.ResumeWrites:
		n.resumeWrites()
	case cluster.DeleteKeys:
		n.deleteSlots(a.Slots)
	case cluster.Log:
		if a.Warning {
			n.srv.log.Warn().Msg(a.Text)
		} else {
			n.srv.log.Info().Msg(a.Text)
		}
	case cluster.Changed:
		state := "fail"
		if a.Up {
			state = "ok"
		}
		n.srv.log.Warn().Msg("Cluster state changed: " + state)
	}
}

// releaseSlots notices which slots are not served here any more. Who listens to their channels
// or watches their keys would not hear of what happens to them elsewhere.
func (n *clusterNode) releaseSlots() {
	left := n.held.Without(n.Held())
	n.held = *n.Held()
	if len(left) > 0 {
		n.srv.unsubscribeSlots(left)
		n.srv.spoilSlots(left)
	}
}

// infoCluster is the section of INFO.
func (s *Server) infoCluster(b []byte) []byte {
	return fields(b, "cluster_enabled", b2i(s.cluster != nil))
}

// mode is what INFO and HELLO call this server.
func (s *Server) mode() string {
	if s.cluster != nil {
		return "cluster"
	}
	return "standalone"
}

// notInCluster refuses a command that cluster mode does not have.
func (s *Server) notInCluster(text string, run func(*command.Ctx) error) func(*command.Ctx) error {
	if !s.cfg.ClusterEnabled {
		return run
	}
	return refuse(text)
}

// oneDatabase refuses a database that is not the only one.
func (s *Server) oneDatabase(index []byte) error {
	if n, ok := resp.ParseInt(index); s.cluster != nil && ok && n == int64(int32(n)) && n != 0 {
		return resp.Errorf("ERR SELECT is not allowed in cluster mode")
	}
	return nil
}

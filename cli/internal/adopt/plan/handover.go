package plan

import (
	"errors"
	"fmt"
	"slices"
)

// Move is the next action of a handover.
type Move int

// Values of [Move].
const (
	Stop     Move = iota // the server may stop, or waiting would not help
	Wait                 // observe again
	FailOver             // request a failover
)

// Handover decides what precedes the stop of the server at addr. With Wait, the error says what is missing. With
// Stop, it says that clients may notice.
func (s *Set) Handover(addr string) (Move, error) {
	others := slices.DeleteFunc(slices.Clone(s.Replicas), func(r Replica) bool { return r.Addr == addr })
	switch isMaster := s.Master == addr; {
	case !isMaster && len(others) == len(s.Replicas):
		return Stop, fmt.Errorf("the sentinels know no server at %s", addr)
	case isMaster && s.Down, slices.ContainsFunc(s.Replicas, func(r Replica) bool { return r.Addr == addr && r.Down }):
		return Stop, nil // it has exited, and waiting would delay its restart
	case s.FailingOver:
		return Wait, errors.New("a failover is running")
	case isMaster && s.Paused: // the operator wants it to remain the master, as for a restore
		return Stop, errors.New("failovers are paused")
	case isMaster && !slices.ContainsFunc(others, func(r Replica) bool { return r.Promotable && !r.Down }):
		return Stop, errors.New("no replica can take over")
	case isMaster:
		return FailOver, nil
	case !s.NoLoss:
		return Stop, nil
	}
	voters := slices.DeleteFunc(slices.Clone(s.Voters), func(voter string) bool { return voter == addr })
	switch {
	case s.Down || !slices.ContainsFunc(others, func(r Replica) bool { return !r.Down }):
		return Stop, errors.New("another server is down, so writes wait until one returns")
	case len(voters) < 2:
		return Wait, errors.New("fewer than two other servers are voters")
	}
	return Stop, nil
}

package topology

import "slices"

// DetectRedis sets OverRedis from the servers whose version is known. It changes nothing if there are none.
func (s *Set) DetectRedis() {
	servers := s.Servers()
	if slices.ContainsFunc(servers, func(x *Server) bool { return x.Info.Version != "" }) {
		s.OverRedis = !slices.ContainsFunc(servers, func(x *Server) bool { return x.Info.Vedette })
	}
}

// RedisSentinels returns how many of the sentinels are Redis or Valkey Sentinels.
func (s *Set) RedisSentinels() (n int) {
	for i := range s.Sentinels {
		if s.Sentinels[i].Redis {
			n++
		}
	}
	return n
}

// Mixed reports whether there are both Redis Sentinels and Vedette sentinels.
func (s *Set) Mixed() bool { return s.RedisSentinels() > 0 && s.RedisSentinels() < len(s.Sentinels) }

// VotesForRedis reports whether all Vedette sentinels would vote for a Redis Sentinel when they need one to fail over.
func (s *Set) VotesForRedis() bool {
	return s.Copies == nil && s.Voting == nil && s.Cluster == "" && !slices.ContainsFunc(s.Sentinels, func(x Sentinel) bool { return x.NeverVotes })
}

// RedisFailsOver reports whether the Vedette sentinels are too few to fail over by themselves, and enough sentinels
// would elect a Redis Sentinel instead.
func (s *Set) RedisFailsOver() bool {
	redis, vedette := 0, 0
	for i := range s.Sentinels {
		switch x := &s.Sentinels[i]; {
		case !x.Usable():
		case x.Redis:
			redis++
		default:
			vedette++
		}
	}
	tooFew := vedette < s.VotersNeeded()
	return s.Mixed() && s.VotesForRedis() && tooFew && redis > 0 && !s.LacksVoters()
}

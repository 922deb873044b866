package info

import (
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
)

// ZoneID identifies an availability zone in the replication protocol, whose ACKs carry only integers. It is 0 for
// a server that has no zone, or is too old to announce it.
type ZoneID int64

// ZoneIDOf returns the ID of the named zone.
func ZoneIDOf(zone string) ZoneID {
	if zone == "" {
		return 0
	}
	h := fnv.New64a()
	h.Write([]byte(zone))
	return ZoneID(h.Sum64()>>1 | 1)
}

func (z ZoneID) String() string { return strconv.FormatInt(int64(z), 10) }

// Sites tells a master which replicas are asynchronous standbys. The zero value means none.
type Sites struct {
	Distant []ZoneID // the zones of one site; all others form the other site
	// Switching lets the standbys join the in-sync set, because one is about to be promoted.
	Switching bool
}

// Separates reports whether two servers are known to be in different sites.
func (s *Sites) Separates(a, b ZoneID) bool {
	return a != 0 && b != 0 && slices.Contains(s.Distant, a) != slices.Contains(s.Distant, b)
}

// String returns the form used by NOLOSS LEAD, NOLOSS SET and the INFO field noloss_sites.
func (s Sites) String() string {
	if len(s.Distant) == 0 {
		return "none"
	}
	text := "async"
	if s.Switching {
		text = "switching"
	}
	for _, z := range s.Distant {
		text += "," + z.String()
	}
	return text
}

// ParseSites is the inverse of [Sites.String].
func ParseSites(text string) (s Sites, ok bool) {
	words := strings.Split(text, ",")
	s.Switching = words[0] == "switching"
	for _, w := range words[1:] {
		z, _ := strconv.ParseInt(w, 10, 64) // checked below
		s.Distant = append(s.Distant, ZoneID(z))
	}
	return s, s.String() == text
}

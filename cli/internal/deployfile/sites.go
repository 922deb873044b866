package deployfile

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/topology"
)

// checkSites returns why the hosts or the other keys of a set do not allow its distant-zones. The file does not
// say which site is active, so the rules are the same for both.
func checkSites(hosts []Host, set *Set) error {
	rules := topology.ZoneRules{Distant: set.Settings["distant-zones"]}
	switch {
	case rules.Distant == "":
		return nil
	case set.Shards > 0:
		return errors.New("does not support shards")
	case set.Cache || strings.EqualFold(set.Settings["no-loss"], "no"):
		return errors.New("requires no-loss mode; with asynchronous replication, use exclude-zones")
	case strings.EqualFold(set.Settings["no-loss-other-zone"], "yes") || set.Settings["exclude-zones"]+set.Settings["only-zones"] != "":
		return errors.New("cannot be combined with no-loss-other-zone, exclude-zones or only-zones")
	}
	servers, sentinels := map[bool]int{}, map[bool]int{}
	for _, h := range hosts {
		distant := rules.IsAsync(h.Zone)
		if sentinels[distant]++; h.Witness {
			continue
		} else if h.Zone == "" {
			return fmt.Errorf("requires a zone for every host: write %s@ZONE", h.Name)
		}
		servers[distant]++
	}
	acks, _ := strconv.Atoi(set.Settings["min-ack-replicas"])
	if need := 1 + max(acks, 1); min(servers[true], servers[false]) < need {
		return fmt.Errorf("requires %d hosts in each site, but %d are in %s and %d elsewhere", need, servers[true], rules.Distant, servers[false])
	} else if sentinels[true] == sentinels[false] {
		return errors.New("puts half of the sentinels in each site, so failovers would depend on the standby site: add a witness")
	}
	return nil
}

package desired

import (
	"fmt"
	"maps"
	"slices"
)

// Kind is the kind of an [Item].
type Kind string

// The kinds of items.
const (
	KindSetting Kind = "setting"
	KindUser    Kind = "user"
)

// Item identifies a setting or a user.
type Item struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
}

func (i Item) String() string { return string(i.Kind) + " " + i.Name }

// Difference is an item that is not the same on a server as on the master. It contains no secret.
type Difference struct {
	Item
	Server string `json:"server"`
	Master string `json:"master"`
	// Text is a sentence that describes the difference.
	Text string `json:"text"`
	// MasterValue is the master's value of a setting.
	MasterValue string `json:"master_value,omitempty"`
	// MasterLacks is set if the master does not have the user.
	MasterLacks bool `json:"master_lacks,omitempty"`
	// Harmful is set if the difference affects clients or durability, now or after a failover.
	Harmful bool `json:"harmful"`
}

// maxDifferences limits the differences reported for one server.
const maxDifferences = 100

// Compare returns how replica differs from master in its users, in the relevant settings, and in the
// settings named in more. It skips what either server did not list.
func Compare(master, replica *Server, more ...string) []Difference {
	found := slices.Concat(compareReplicationLogins(master, replica), compareSettings(master, replica, more), compareUsers(master, replica))
	for i := range found {
		found[i].Server, found[i].Master = replica.Addr, master.Addr
	}
	return found[:min(len(found), maxDifferences)]
}

func compareUsers(master, replica *Server) (found []Difference) {
	if master.Users == nil || replica.Users == nil {
		return nil
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(master.Users)), maps.Keys(replica.Users))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		want, onMaster := master.Users[name]
		got, onReplica := replica.Users[name]
		d := Difference{Item: Item{KindUser, name}, MasterLacks: !onMaster, Harmful: true}
		switch what := want.difference(got, master.printsRulesLike(replica)); {
		case !onMaster:
			d.Text = fmt.Sprintf("The user %.80q exists on %s, but not on the master %s.", name, replica.Addr, master.Addr)
		case !onReplica:
			d.Text = fmt.Sprintf("The user %.80q exists on the master %s, but not on %s.", name, master.Addr, replica.Addr)
		case what != "":
			d.Text = fmt.Sprintf("The user %.80q has %s on %s and on the master %s.", name, what, replica.Addr, master.Addr)
		default:
			continue
		}
		found = append(found, d)
	}
	return found
}

func compareSettings(master, replica *Server, more []string) (found []Difference) {
	settings := relevantSettings()
	for _, name := range more {
		// compareUsers and compareReplicationLogins cover the credentials.
		if !slices.Contains(RelevantSettings(), name) && !slices.Contains([]string{"requirepass", "masterauth", "masteruser"}, name) {
			settings = append(settings, relevantSetting{name: name})
		}
	}
	for _, s := range settings {
		want, onMaster := master.Settings[s.name]
		got, onReplica := replica.Settings[s.name]
		if !onMaster || !onReplica || want == got || s.name == "maxmemory" && (master.AwaitsMaxmemory() || replica.AwaitsMaxmemory()) {
			continue
		}
		found = append(found, Difference{
			Item: Item{KindSetting, s.name}, MasterValue: Shown(s.name, want),
			Text:    fmt.Sprintf("%s is %.200q on %s, but %.200q on the master %s.", s.name, Shown(s.name, got), replica.Addr, Shown(s.name, want), master.Addr),
			Harmful: s.harmful != nil && s.harmful(want, got) && replica.Info.Priority != 0,
		})
	}
	return found
}

// compareReplicationLogins checks that each server could log in to the other. A connected replica has
// not needed its password since it connected, and a master has not needed one at all.
func compareReplicationLogins(master, replica *Server) (found []Difference) {
	check := func(from, to *Server, text string) {
		if from.Settings != nil && to.Users != nil && !to.acceptsReplica(from.replicationLogin()) {
			found = append(found, Difference{Item: Item{KindSetting, "masterauth"}, MasterValue: Hidden, Harmful: true, Text: fmt.Sprintf(text, from.Addr, to.Addr)})
		}
	}
	if replica.Info.MasterLinkUp { // otherwise the broken link is reported
		check(replica, master, "The replica %s could not reconnect, because the master %s does not accept its masteruser and masterauth.")
	}
	if replica.Info.Priority != 0 {
		check(master, replica, "After a failover, the master %s could not replicate from %s, which does not accept its masteruser and masterauth.")
	}
	return found
}

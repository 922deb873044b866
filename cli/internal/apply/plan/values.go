package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/internal/desired"
)

// Drift is a value that was changed outside the file, and that the plan keeps. nil means absent.
type Drift struct {
	Item string  `json:"item"`
	Live *string `json:"live"`
	File *string `json:"file"`
}

func (d Drift) String() string {
	switch {
	case d.File == nil:
		return fmt.Sprintf("%s is %q, and is not in the file", d.Item, *d.Live)
	case d.Live == nil:
		return fmt.Sprintf("%s was deleted, but the file has %q", d.Item, *d.File)
	}
	return fmt.Sprintf("%s is %q, but the file has %q", d.Item, *d.Live, *d.File)
}

// relaxes reports whether a value lets writes continue with fewer replicas, which a removal or a restart may need.
func (p *planner) relaxes(item desired.Item, value string) bool {
	live, exists := p.s.liveValue(item)
	switch {
	case !exists || item.Kind != desired.KindSetting:
		return false
	case item.Name == "min-ack-replicas" || item.Name == "min-replicas-to-write":
		before, _ := strconv.Atoi(live)
		after, err := strconv.Atoi(value)
		return err == nil && after < before
	}
	return item.Name == "no-loss-prefer" && strings.EqualFold(value, "consistency")
}

// setValues plans either the relaxing values or the others. It merges three ways: a value changes only if its
// line has changed since it was last applied.
func (p *planner) setValues(relaxing bool) {
	wanted, settings := p.g.File.Set.Values(), map[desired.Item]string{}
	maps.DeleteFunc(wanted, func(item desired.Item, value string) bool { return p.relaxes(item, value) != relaxing })
	var texts []string
	for _, item := range slices.SortedFunc(maps.Keys(wanted), func(a, b desired.Item) int { return cmp.Compare(a.String(), b.String()) }) {
		switch text := p.change(item, wanted[item]); {
		case text == "":
		case item.Kind == desired.KindUser:
			p.add(Step{Action: Configure, Values: map[desired.Item]string{item: wanted[item]}}, "%s", text)
		default:
			settings[item], texts = wanted[item], append(texts, text)
		}
	}
	if len(settings) > 0 { // together, because one may be valid only with another
		p.add(Step{Action: Configure, Values: settings}, "%s", strings.Join(texts, "; "))
	}
}

// configure plans the remaining values, and accounts for those that are not in the file.
func (p *planner) configure() {
	p.setValues(false)
	wanted := p.g.File.Set.Values()
	for _, key := range slices.Sorted(maps.Keys(p.record.Values)) {
		kind, name, _ := strings.Cut(key, " ")
		item, consequence := desired.Item{Kind: desired.Kind(kind), Name: name}, "it keeps its value"
		if item.Kind == desired.KindUser {
			consequence = "it can log in until you run vedette user delete " + name
		}
		if _, stays := wanted[item]; !stays {
			p.add(Step{Action: Release, Values: map[desired.Item]string{item: ""}}, "stop tracking the %s; %s", item, consequence)
		}
	}
	if p.s.Live == nil {
		return
	}
	for _, item := range p.s.Live.Chosen {
		_, inFile := wanted[item]
		if _, tracked := p.record.Values[item.String()]; !inFile && !tracked {
			p.Drift = append(p.Drift, Drift{Item: item.String(), Live: new(p.s.Live.Values[item])})
		}
	}
}

// change describes how an item gets the file's value, or returns "" if it is left alone.
func (p *planner) change(item desired.Item, value string) string {
	live, exists := p.s.liveValue(item)
	applied, tracked := p.record.Values[item.String()]
	unedited := tracked && applied == value
	if item.Kind == desired.KindSetting && desired.EndsDurability(item.Name, value) && (!unedited || p.s.Unused()) {
		p.note("With %s %s, a power failure of all servers can lose acknowledged writes.", item.Name, value)
	}
	switch {
	case exists && live == value, unedited && p.s.Live == nil, item.Name == "quorum" && item.Kind == desired.KindSetting && p.record.Quorum > 0:
		return ""
	case unedited && !p.g.Overwrite:
		if p.Drift = append(p.Drift, Drift{Item: item.String(), File: &value}); exists {
			p.Drift[len(p.Drift)-1].Live = &live
		}
		return ""
	case item.Kind == desired.KindUser && !exists:
		return fmt.Sprintf("create the %s with %q; its password is in %s/%s", item, value, p.s.Path, PasswordFile(item.Name))
	case item.Kind == desired.KindUser && item.Name == "default":
		p.note("Applications log in as the user default. Commands outside its new rules will fail with NOPERM.")
	case item.Kind == desired.KindSetting && deployfile.IsImmutable(item.Name):
		p.refuse("a server reads %s only when it starts. Change it in /var/lib/vedette/server.conf on each host and in server_settings of %s/deployment.json, "+
			"and run vedette restart", item.Name, p.s.Path)
	}
	text := fmt.Sprintf("set %s to %q", strings.TrimPrefix(item.String(), "setting "), value)
	switch {
	case !exists:
		return text
	case tracked && live != applied, !tracked && slices.Contains(p.s.Live.Chosen, item):
		return fmt.Sprintf("%s (now %q, which was set outside the file)", text, live)
	}
	return fmt.Sprintf("%s (now %q)", text, live)
}

// PasswordFile returns the path, in the deployment directory, of the first password of a user from the file.
func PasswordFile(user string) string { return "users/" + user + ".password" }

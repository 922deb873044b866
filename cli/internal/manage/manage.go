// Package manage is the client side of vedette config, vedette user and vedette rotate-password. It
// reads the data servers directly, and changes them only through the sentinels.
package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Group is a replica set, or all shards of a supervised Redis Cluster.
type Group struct {
	Name      string
	d         *admin.Deployment
	masters   []admin.Master
	sentinels []admin.Sentinel
	admin     desired.Login
}

// Open returns the group that the masters in p form. It fails if they are unrelated. p must have a master.
func Open(d *admin.Deployment, p *admin.Snapshot) (*Group, error) {
	first, login := &p.Masters[0], d.Access().Node
	g := &Group{Name: first.Name, d: d, masters: p.Masters, sentinels: p.Sentinels, admin: desired.Login{User: login.Username, Password: []byte(login.Password)}}
	if first.Cluster != "" && d.Access().Master != first.Name {
		g.Name = first.Cluster
	}
	var names []string
	for i := range p.Masters {
		names = append(names, cmp.Or(p.Masters[i].Cluster, p.Masters[i].Name))
	}
	if len(names) > 1 && slices.ContainsFunc(p.Masters, func(m admin.Master) bool { return m.Cluster != g.Name }) {
		return nil, fmt.Errorf("%w (use --master)", admin.AmbiguousError{Names: slices.Compact(names)})
	}
	return g, nil
}

// Select returns the group with a name, among the masters in p.
func Select(d *admin.Deployment, p *admin.Snapshot, name string) (*Group, error) {
	masters := slices.DeleteFunc(slices.Clone(p.Masters), func(m admin.Master) bool { return m.Name != name && m.Cluster != name })
	if len(masters) == 0 {
		return nil, fmt.Errorf("the sentinels do not list %s", name)
	}
	return Open(d, &admin.Snapshot{Masters: masters, Sentinels: p.Sentinels})
}

// ErrUnsupported is returned for sentinels that cannot manage settings and users.
var ErrUnsupported = errors.New("these sentinels cannot manage settings and users: upgrade them to this version of Vedette")

// changeTimeout exceeds the time that a sentinel takes to find a majority and to check and commit a change.
const changeTimeout = 30 * time.Second

// Summary returns the desired state, without secrets, and how far it is applied.
func (g *Group) Summary(ctx context.Context) (desired.Summary, error) {
	return g.summaryFrom(ctx, g.masters[0].Source)
}

func (g *Group) summaryFrom(ctx context.Context, sentinel string) (s desired.Summary, err error) {
	ctx, cancel := context.WithTimeout(ctx, admin.ElectionTimeout)
	defer cancel()
	v, err := g.d.Sentinel(ctx, sentinel, "SENTINEL", "DESIRED", g.Name, "GET")
	if admin.IsUnknownCommand(err) {
		return s, ErrUnsupported
	}
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(v.Bytes(), &s)
}

// Rosters returns the roster of each sentinel that responds and keeps one. One that was upgraded may have missed it.
func (g *Group) Rosters(ctx context.Context) (list []desired.Roster) {
	for i := range g.sentinels {
		if !g.sentinels[i].Answered {
			continue
		}
		if s, err := g.summaryFrom(ctx, g.sentinels[i].Addr); err == nil && s.Roster != nil {
			list = append(list, *s.Roster)
		}
	}
	return list
}

// NoLoss reports whether the sentinels say that the group is in no-loss mode.
func (g *Group) NoLoss(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, admin.ElectionTimeout)
	defer cancel()
	v, err := g.d.Sentinel(ctx, g.masters[0].Source, "SENTINEL", "MASTER", g.masters[0].Name)
	state, _ := v.Lookup("no-loss-state")
	return err == nil && state.Text() != ""
}

// LosesPersistence returns the address of a server that would be left without persistence by settings, or "".
func (g *Group) LosesPersistence(ctx context.Context, settings map[string]string) string {
	_, aof := settings["appendonly"]
	_, save := settings["save"]
	if !aof && !save {
		return ""
	}
	for _, s := range slices.Concat(g.Read(ctx).Sets...) {
		if desired.EndsPersistence(s.Settings, settings) {
			return s.Addr
		}
	}
	return ""
}

// Operator returns who runs this program, as user@host.
func Operator() string {
	name := strconv.Itoa(os.Getuid())
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	host, _ := os.Hostname()
	return cmp.Or(os.Getenv("SUDO_USER"), name) + "@" + host
}

// Options returns the sentinels' options for a replica set, given its summary. For a Redis Cluster, they are its first shard's.
func (g *Group) Options(s desired.Summary) map[string]string {
	options := map[string]string{}
	for name, o := range s.MasterOptions {
		options[name], options["quorum"] = o.Value, strconv.Itoa(g.masters[0].Quorum)
	}
	maps.DeleteFunc(options, func(name, _ string) bool { return !desired.IsMasterOption(name) })
	return options
}

// SetOptions changes options of SENTINEL SET on all sentinels, for each master of the group.
func (g *Group) SetOptions(ctx context.Context, options map[string]string) error {
	if _, err := g.Summary(ctx); err != nil { // a Redis Sentinel would change only itself
		return err
	}
	for i := range g.masters {
		command := []any{"SENTINEL", "SET", g.masters[i].Name}
		for _, name := range slices.Sorted(maps.Keys(options)) {
			command = append(command, name, options[name])
		}
		if err := g.d.Propose(ctx, g.masters[i].Source, command...); err != nil && i > 0 {
			return fmt.Errorf("the shards before %s were changed, but: %w", g.masters[i].Name, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// Commit has the sentinels check and record a change. It returns the new revision.
func (g *Group) Commit(ctx context.Context, c desired.Change) (revision uint64, err error) {
	if _, err := g.Summary(ctx); err != nil { // an older sentinel would quote the secrets in its error reply
		return 0, err
	}
	c.Admin, c.Operator = g.admin, Operator()
	request, err := json.Marshal(c)
	if err != nil {
		return 0, err
	}
	for began := time.Now(); ; {
		revision, err := g.send(ctx, request)
		// Changes are idempotent, so one whose outcome is unknown can be sent again.
		var reply *resp.Error
		transient := errors.As(err, &reply) && (reply.Prefix() == "NOQUORUM" || reply.Prefix() == "TRYAGAIN")
		if !transient || time.Since(began) >= retryTime || sleep(ctx, pollInterval) != nil {
			return revision, err
		}
	}
}

func (g *Group) send(ctx context.Context, request []byte) (revision uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	v, err := g.d.Sentinel(ctx, g.masters[0].Source, "SENTINEL", "DESIRED", g.Name, "CHANGE", request)
	n, _ := v.Int64()
	return uint64(n), err
}

const (
	pollInterval = 50 * time.Millisecond
	retryTime    = 15 * time.Second // covers a failover and a Raft election
	// settleTime is how long a server must stay unreachable or failing before that is reported. The
	// sentinels reconnect after a change of their password, and retry every second.
	settleTime   = 3 * time.Second
	applyTimeout = 30 * time.Second
)

// Await waits until the Raft leader has tried to bring every server to a revision, and returns the results.
func (g *Group) Await(ctx context.Context, revision uint64) ([]desired.Progress, error) {
	var firstResult time.Time
	for began := time.Now(); ; {
		s, err := g.Summary(ctx)
		tried := err == nil && len(s.Progress) > 0 && !slices.ContainsFunc(s.Progress, func(p desired.Progress) bool { return p.Revision < revision })
		if tried && firstResult.IsZero() {
			firstResult = time.Now()
		}
		complete := !slices.ContainsFunc(s.Progress, func(p desired.Progress) bool { return p.Unreachable || p.Error != "" })
		switch {
		case tried && (complete || time.Since(firstResult) >= settleTime):
			return s.Progress, nil
		case time.Since(began) >= applyTimeout:
			return nil, errors.Join(errors.New("the change is recorded, but the sentinels have not applied it yet; vedette status shows why"), err)
		}
		if err := sleep(ctx, pollInterval); err != nil {
			return nil, errors.New("interrupted: the change is recorded, and the sentinels continue to apply it")
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// Reading holds the settings and users of a group's servers.
type Reading struct {
	// Sets holds the servers of each replica set, the master first. A set is omitted if its master could
	// not be read.
	Sets [][]*desired.Server
	// Unread says which servers could not be read, and why.
	Unread []string
}

// Read reads every server. hidden names settings that CONFIG GET * may omit.
func (g *Group) Read(ctx context.Context, hidden ...string) (r Reading) {
	for i := range g.masters {
		addrs := []string{g.masters[i].Addr}
		for j := range g.masters[i].Replicas {
			addrs = append(addrs, g.masters[i].Replicas[j].Addr)
		}
		servers, errs := make([]*desired.Server, len(addrs)), make([]error, len(addrs))
		var wg sync.WaitGroup
		for j, addr := range addrs {
			wg.Go(func() { servers[j], errs[j] = g.d.Server(addr).Read(ctx, hidden...) })
		}
		wg.Wait()
		var set []*desired.Server
		for j, s := range servers {
			switch {
			case errs[j] != nil:
				r.Unread = append(r.Unread, addrs[j]+": "+client.Reason(errs[j]))
			case s.Refusal != "":
				r.Unread = append(r.Unread, addrs[j]+": "+s.Refusal)
			case j == 0 || set != nil:
				set = append(set, s)
			}
		}
		if set != nil {
			r.Sets = append(r.Sets, set)
		}
	}
	return r
}

// Differences compares each replica with its master, and each master with the first one.
func (r Reading) Differences(more ...string) (found []desired.Difference) {
	for i, set := range r.Sets {
		if i > 0 {
			found = append(found, desired.Compare(r.Sets[0][0], set[0], more...)...)
		}
		found = append(found, desired.CompareAll(set, more...).Differences...)
	}
	return found
}

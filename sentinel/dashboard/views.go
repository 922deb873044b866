package dashboard

import (
	"context"
	"net/http"
	"slices"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// privateSource is optionally implemented by a [Source]; see proxySource. Only a reader who has logged in may
// see its results.
type privateSource interface {
	PrivateTimeline(ctx context.Context, name string) ([]topology.Change, error)
	// PrivateMaster is like [Source.Master], but the findings name keys and clients.
	PrivateMaster(ctx context.Context, name string) (overview.Master, error)
	Inventory(ctx context.Context, name string) (desired.Inventory, error)
}

// tab is a page about one replica set.
type tab struct {
	Path, Title string
	Private     bool // needs a login
}

func tabs() []tab {
	return []tab{{"", "Status", false}, {"/timeline", "Timeline", false}, {"/workload", "Workload", true}, {"/slowlog", "Slow log", true},
		{"/settings", "Settings", true}, {"/users", "Users", true}}
}

// newPage returns a page about all replica sets, for the reader of r.
func (d *dashboard) newPage(r *http.Request, title string, st *overview.State) *page {
	p := &page{Title: title, Live: true, State: st, Sets: sortBySeverity(st.Masters), Path: r.URL.EscapedPath(), LoggedIn: d.loggedIn(r)}
	_, _, p.CanAct, _ = d.Credentials()
	return p
}

// reveal replaces the first replica sets of p with their unredacted form, if the reader has logged in.
func (d *dashboard) reveal(ctx context.Context, p *page) (err error) {
	if source, ok := d.Source.(privateSource); ok && p.LoggedIn {
		for i := 0; i < min(len(p.Sets), maxDetailedSets) && err == nil; i++ {
			p.Sets[i], err = source.PrivateMaster(ctx, p.Sets[i].Name)
		}
	}
	return err
}

// setPage returns a page about the replica set that r names.
func (d *dashboard) setPage(ctx context.Context, r *http.Request) (*page, error) {
	m, err := d.freshMaster(ctx, r.PathValue("name"))
	if err != nil {
		return nil, err
	}
	st, err := d.state(ctx)
	if err != nil {
		return nil, err
	}
	p := d.newPage(r, m.Name, st)
	p.Sets = []overview.Master{m}
	p.Master = &p.Sets[0]
	return p, d.reveal(ctx, p)
}

// addHistory adds the charts and the latest changes of p.Master.
func (d *dashboard) addHistory(ctx context.Context, r *http.Request, p *page) error {
	source, ok := d.Source.(trafficSource)
	if !ok {
		return nil
	}
	p.Range = chartRangeNamed(r.FormValue("range"))
	history, err := source.Chart(ctx, p.Master.Name, p.Range.span)
	if err != nil {
		return err
	}
	p.Charts = drawCharts(&history, p.Range, p.State.At)
	p.Changes, err = timelineFor(ctx, p, source)
	p.Changes = p.Changes[:min(len(p.Changes), latestChanges)]
	return err
}

func (d *dashboard) tabPage(t tab) builder {
	return func(ctx context.Context, r *http.Request) (*page, error) {
		p, err := d.setPage(ctx, r)
		if err != nil {
			return nil, err
		}
		p.Tab, p.Title = t, t.Title+" · "+p.Title
		traffic, hasTraffic := d.Source.(trafficSource)
		private, hasPrivate := d.Source.(privateSource)
		switch {
		case t.Private && !p.LoggedIn:
			p.Live = false // the page is a form
		case !hasTraffic || !hasPrivate:
			p.Message = "This sentinel does not provide this view."
		case t.Path == "/timeline":
			p.Changes, err = timelineFor(ctx, p, traffic)
		case t.Path == "/workload" || t.Path == "/slowlog":
			p.Busiest, err = traffic.Busiest(ctx, p.Master.Name)
		default:
			p.Live = false // each reading connects to every server
			p.Inventory, err = private.Inventory(ctx, p.Master.Name)
		}
		if err != nil {
			p.Message = sentence("cannot read the servers: " + err.Error())
		}
		return p, nil
	}
}

// inventoryTable is the data of the template "inventory".
type inventoryTable struct {
	Servers []string
	Rows    []desired.InventoryRow
}

// uniform reports whether all servers have the same value.
func uniform(r desired.InventoryRow) bool {
	return r.Drift == nil && len(slices.Compact(slices.Clone(r.Values))) == 1
}

// timelineFor returns the changes of p.Master, with users and authors if the reader has logged in.
func timelineFor(ctx context.Context, p *page, source trafficSource) ([]topology.Change, error) {
	if private, ok := source.(privateSource); ok && p.LoggedIn {
		return private.PrivateTimeline(ctx, p.Master.Name)
	}
	return source.Timeline(ctx, p.Master.Name)
}

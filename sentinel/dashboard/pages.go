package dashboard

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"html/template"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/drill/store"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

//go:embed assets
var assets embed.FS

// pages holds the parsed page templates, each wrapped in layout.html.
type pages struct{ byName map[string]*template.Template }

func newPages() *pages {
	p := &pages{map[string]*template.Template{}}
	base := template.Must(template.New("layout.html").Funcs(templateFuncs()).ParseFS(assets, "assets/layout.html", "assets/parts.html", "assets/status.html"))
	for _, name := range []string{"overview.html", "master.html", "cluster.html", "events.html", "confirm.html", "message.html", "views.html", "login.html"} {
		p.byName[name] = template.Must(template.Must(base.Clone()).ParseFS(assets, "assets/"+name))
	}
	return p
}

// page is the data passed to a template.
type page struct {
	Title  string
	Live   bool // enables live updates in the browser
	State  *overview.State
	Sets   []overview.Master // the replica sets that the page is about, worst first
	Master *overview.Master  // the only one of Sets, if the page has its details
	Path   string            // of this page, to which a login returns
	Tab    tab
	// Failovers and Events are limited to Master, if it is set.
	Failovers []overview.Failover
	Events    []overview.Event
	Drills    []store.Entry // drill reports for Master
	Charts    []chart
	Range     chartRange
	Changes   []topology.Change

	// Busiest and Inventory are set only if LoggedIn is.
	LoggedIn  bool
	Busiest   []overview.Busiest
	Inventory desired.Inventory

	// CanAct is true if credentials for actions are configured.
	CanAct  bool
	Action  string // confirm.html: failover, pause or resume
	To      string
	Message string
}

func (d *dashboard) routePages(mux *http.ServeMux) {
	static, err := fs.Sub(assets, "assets")
	if err != nil {
		panic(err) // unreachable: the directory is embedded
	}
	files := http.FileServerFS(static)
	for _, name := range []string{"style.css", "app.js", "icon.svg"} {
		mux.HandleFunc("GET /assets/"+name, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Cache-Control", "no-cache") // pick up new assets right after an upgrade
			http.StripPrefix("/assets/", files).ServeHTTP(w, r)
		})
	}
	mux.HandleFunc("GET /{$}", d.show("overview.html", d.overviewPage))
	mux.HandleFunc("GET /masters/{name}", d.show("master.html", d.masterPage))
	for _, t := range tabs()[1:] {
		mux.HandleFunc("GET /masters/{name}"+t.Path, d.show("views.html", d.tabPage(t)))
	}
	mux.HandleFunc("GET /login", func(w http.ResponseWriter, r *http.Request) { d.write(w, http.StatusOK, "login.html", d.loginPage(r)) })
	mux.HandleFunc("POST /login", d.login)
	mux.HandleFunc("POST /logout", logout)
	mux.HandleFunc("GET /cluster", d.show("cluster.html", d.clusterPage))
	mux.HandleFunc("GET /drills/{id}", d.drillPage)
	mux.HandleFunc("GET /events", d.show("events.html", d.eventsPage))
	for _, verb := range []string{"failover", "pause", "resume"} {
		mux.HandleFunc("GET /masters/{name}/"+verb, d.show("confirm.html", d.confirmPage(verb)))
		mux.HandleFunc("POST /masters/{name}/"+verb, func(w http.ResponseWriter, r *http.Request) { d.submit(w, r, verb) })
	}
	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		d.write(w, http.StatusNotFound, "message.html", &page{Title: "Not found", Message: "There is no such page."})
	})
}

type builder = func(ctx context.Context, r *http.Request) (*page, error)

// show returns a handler that renders a page or, with ?live, streams updates to it.
func (d *dashboard) show(name string, build builder) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("live") {
			d.stream(w, r, r.PathValue("name"), func() ([]byte, error) {
				p, err := build(r.Context(), r)
				if err != nil {
					return nil, err
				}
				return d.render(name, "main", p)
			})
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
		defer cancel()
		p, err := build(ctx, r)
		var unknown ErrNoMaster
		switch {
		case errors.As(err, &unknown):
			d.write(w, http.StatusNotFound, "message.html", &page{Title: "Not found", Message: "This sentinel monitors no master named “" + unknown.Name + "”."})
		case err != nil:
			d.write(w, http.StatusServiceUnavailable, "message.html", &page{Title: "Unavailable", Message: "The sentinel does not respond: " + err.Error()})
		default:
			d.write(w, http.StatusOK, name, p)
		}
	}
}

func (d *dashboard) render(name, part string, p *page) ([]byte, error) {
	var b bytes.Buffer
	err := d.pages.byName[name].ExecuteTemplate(&b, part, p)
	return b.Bytes(), err
}

func (d *dashboard) write(w http.ResponseWriter, status int, name string, p *page) {
	text, err := d.render(name, "layout.html", p)
	if err != nil {
		http.Error(w, "cannot render the page: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(text)
}

// Number of history entries shown on each page.
const (
	pageFailovers = 20
	pageEvents    = 50
	latestEvents  = 8
	allEvents     = 500
	latestChanges = 6
)

// maxDetailedSets is the number of replica sets whose findings the overview shows unredacted.
const maxDetailedSets = 12

func (d *dashboard) overviewPage(ctx context.Context, r *http.Request) (*page, error) {
	st, err := d.freshState(ctx)
	if err != nil {
		return nil, err
	}
	p := d.newPage(r, "Overview", st)
	if err := d.reveal(ctx, p); err != nil {
		return nil, err
	}
	if len(p.Sets) == 1 {
		p.Master = &p.Sets[0]
		if err := d.addHistory(ctx, r, p); err != nil {
			return nil, err
		}
	}
	p.Events, _ = d.Events("", 0, latestEvents)
	p.Failovers, err = d.Failovers(ctx, "", 5)
	return p, err
}

func (d *dashboard) masterPage(ctx context.Context, r *http.Request) (*page, error) {
	p, err := d.setPage(ctx, r)
	if err != nil {
		return nil, err
	}
	name := p.Master.Name
	if p.Failovers, err = d.Failovers(ctx, name, pageFailovers); err != nil {
		return nil, err
	}
	if p.Drills, err = d.Drills(name); err != nil {
		return nil, err
	}
	p.Events, _ = d.Events(name, 0, pageEvents)
	return p, d.addHistory(ctx, r, p)
}

func (d *dashboard) clusterPage(ctx context.Context, r *http.Request) (*page, error) {
	st, err := d.state(ctx)
	if err != nil {
		return nil, err
	}
	return d.newPage(r, "Sentinels", st), nil
}

func (d *dashboard) eventsPage(ctx context.Context, r *http.Request) (*page, error) {
	st, err := d.state(ctx)
	if err != nil {
		return nil, err
	}
	p := d.newPage(r, "Events", st)
	p.Events, _ = d.Events("", 0, allEvents)
	return p, nil
}

// confirmPage builds the form that explains an action and asks for credentials.
func (d *dashboard) confirmPage(verb string) builder {
	return func(ctx context.Context, r *http.Request) (*page, error) {
		p, err := d.setPage(ctx, r)
		if err != nil {
			return nil, err
		}
		p.Live, p.Action, p.To = false, verb, r.FormValue("to")
		return p, nil
	}
}

// submit handles the form in confirm.html.
func (d *dashboard) submit(w http.ResponseWriter, r *http.Request, verb string) {
	name, minutes := r.PathValue("name"), int64(0)
	if text := r.PostFormValue("minutes"); text != "" {
		var err error
		if minutes, err = strconv.ParseInt(text, 10, 32); err != nil {
			minutes = -1
		}
	}
	err := d.act(w, r, action{
		verb: verb, master: name, confirmed: r.PostFormValue("confirm"), to: r.PostFormValue("to"),
		duration: time.Duration(minutes) * time.Minute, user: r.PostFormValue("user"), password: r.PostFormValue("password"),
	})
	if err == nil {
		http.Redirect(w, r, "/masters/"+url.PathEscape(name), http.StatusSeeOther)
		return
	}
	status := http.StatusConflict
	if refused, ok := errors.AsType[httpError](err); ok {
		status = refused.status
	}
	if status == http.StatusUnauthorized {
		status = http.StatusForbidden // avoid the browser's own login prompt
	}
	ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	p, pageErr := d.confirmPage(verb)(ctx, r)
	if pageErr != nil {
		d.write(w, status, "message.html", &page{Title: "Action failed", Message: err.Error()})
		return
	}
	p.Message = sentence(err.Error())
	d.write(w, status, "confirm.html", p)
}

// sentence capitalizes text and ends it with a period.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	text = strings.ToUpper(text[:1]) + text[1:]
	if !strings.HasSuffix(text, ".") {
		text += "."
	}
	return text
}

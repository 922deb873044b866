package admin

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// account has the answers of one sentinel.
type account struct {
	addr    string
	at      time.Time // when it was asked
	err     error     // it did not answer
	id      string
	info    fields      // INFO, for the fields that only sentinels have
	process info.Server // INFO, for those that they share with data servers
	masters []fields
	raft    resp.Value // SENTINEL RAFT STATUS of ours
}

// report has the answers about one master, of the sentinel that knows most about it.
type report struct {
	witness   *account
	master    fields
	err       error // it did not tell the rest
	replicas  []fields
	sentinels []fields
	verdict   resp.Value // CKQUORUM
	cache     resp.Value // INFO-CACHE
	why       resp.Value
	history   resp.Value
	facts     *diagnosis.Facts // of ours; nil: it did not say
}

// told has the answers of a data server.
type told struct {
	info *info.Server // nil if the server did not reply
	err  error
}

// Look asks everybody: the sentinels of [Access], those they know, and all data servers. What
// does not answer is part of the picture, so there is always one.
func (d *Deployment) Look(ctx context.Context) *Picture {
	accounts := d.accounts(ctx, d.access.Sentinels)
	accounts = append(accounts, d.accounts(ctx, d.strangers(ctx, accounts))...)
	reports := d.reports(ctx, accounts)
	return compose(time.Now(), accounts, reports, d.nodes(ctx, reports))
}

// each runs f for every element at once.
func each[T any](list []T, f func(i int, e T)) {
	var wg sync.WaitGroup
	for i, e := range list {
		wg.Go(func() { f(i, e) })
	}
	wg.Wait()
}

func (d *Deployment) accounts(ctx context.Context, addrs []string) []*account {
	accounts := make([]*account, len(addrs))
	each(addrs, func(i int, addr string) { accounts[i] = d.account(ctx, addr) })
	return accounts
}

func (d *Deployment) account(ctx context.Context, addr string) *account {
	a := &account{addr: addr, at: time.Now()}
	answers, err := d.askSentinel(ctx, addr, []any{"INFO"}, []any{"SENTINEL", "MYID"}, []any{"SENTINEL", "MASTERS"})
	if err != nil {
		a.err = err
		return a
	}
	if a.err = answers[2].Err(); a.err != nil {
		return a
	}
	a.info, a.id = infoFields(answers[0].Text()), answers[1].Text()
	a.process = info.ParseServer(answers[0].Text(), time.Time{})
	if answers[1].Err() != nil { // Redis before 6.2
		a.id = ""
	}
	for _, m := range answers[2].Array {
		a.masters = append(a.masters, pairs(m))
	}
	a.masters = d.access.chosen(a.masters)
	if a.ours() {
		if answers, err := d.askSentinel(ctx, addr, []any{"SENTINEL", "RAFT", "STATUS"}); err == nil {
			a.raft = answers[0]
		}
	}
	return a
}

func (a *account) ours() bool { return a.info["vedette_version"] != "" }

func (a *account) master(name string) fields {
	for _, m := range a.masters {
		if m["name"] == name {
			return m
		}
	}
	return nil
}

// unasked are the addresses of the members of a cluster that watches nothing, but for accounts.
func unasked(accounts []*account) (addrs []string) {
	for _, a := range accounts {
		for id, addr := range sentinelNames(a.raft) {
			asked := slices.ContainsFunc(accounts, func(a *account) bool { return a.addr == addr || a.id == id })
			if addr != "" && !asked && !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	slices.Sort(addrs)
	return addrs
}

// strangers are the addresses of sentinels that those who answered know, and we have not asked.
func (d *Deployment) strangers(ctx context.Context, accounts []*account) (addrs []string) {
	names := masterNames(accounts)
	if len(names) == 0 {
		return unasked(accounts)
	}
	for _, name := range names {
		for _, a := range accounts {
			if a.err != nil || a.master(name) == nil {
				continue
			}
			answers, err := d.askSentinel(ctx, a.addr, []any{"SENTINEL", "SENTINELS", name})
			if err != nil {
				continue
			}
			for _, s := range answers[0].Array {
				f := pairs(s)
				asked := slices.ContainsFunc(accounts, func(a *account) bool {
					return a.addr == f.addr() || a.id != "" && a.id == f["runid"]
				})
				if !asked && !slices.Contains(addrs, f.addr()) {
					addrs = append(addrs, f.addr())
				}
			}
			break
		}
	}
	return addrs
}

// masterNames are the masters that anybody watches, in order.
func masterNames(accounts []*account) (names []string) {
	for _, a := range accounts {
		for _, m := range a.masters {
			names = append(names, m["name"])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// reports has the best witness of each master tell all. If that falls silent, the next best does: a
// tool that looks once must not take a missing answer for a master without replicas.
func (d *Deployment) reports(ctx context.Context, accounts []*account) []*report {
	names := masterNames(accounts)
	reports := make([]*report, len(names))
	each(names, func(i int, name string) {
		left := slices.Clone(accounts)
		for w := witness(left, name); w != nil; w = witness(left, name) {
			r := d.report(ctx, w, name)
			if r.err == nil || reports[i] == nil {
				reports[i] = r
			}
			if r.err == nil {
				return
			}
			left = slices.DeleteFunc(left, func(a *account) bool { return a == w })
		}
	})
	return reports
}

func (d *Deployment) report(ctx context.Context, w *account, name string) *report {
	r := &report{witness: w, master: w.master(name)}
	commands := [][]any{{"SENTINEL", "REPLICAS", name}, {"SENTINEL", "SENTINELS", name},
		{"SENTINEL", "CKQUORUM", name}, {"SENTINEL", "INFO-CACHE", name}}
	if w.ours() {
		commands = append(commands, []any{"SENTINEL", "WHY", name}, []any{"SENTINEL", "HISTORY", name, "COUNT", historyDepth},
			[]any{"SENTINEL", "FACTS", name})
	}
	answers, err := d.askSentinel(ctx, w.addr, commands...)
	if err != nil {
		r.err = err
		return r
	}
	r.replicas, r.sentinels = maps(answers[0]), maps(answers[1])
	r.verdict, r.cache = answers[2], answers[3]
	if w.ours() {
		r.why, r.history, r.facts = answers[4], answers[5], factsOf(answers[6], name)
	}
	return r
}

func factsOf(v resp.Value, name string) *diagnosis.Facts {
	f := &diagnosis.Facts{}
	if v.Err() != nil || json.Unmarshal(v.Bytes(), f) != nil || f.Name != name {
		return nil
	}
	return f
}

// historyDepth is how far to look back for the last failover: refusals are records, too.
const historyDepth = 20

// errPaused stands for the answer of a server that is not asked, since it would not answer.
var errPaused = errors.New("CLIENT PAUSE holds all clients up")

// holdsAll reports whether the sentinel heard that a server lets all clients wait, but sentinels.
func (r *report) holdsAll(addr string) bool {
	if r.facts == nil {
		return false
	}
	return slices.ContainsFunc(append([]diagnosis.Server{r.facts.Master}, r.facts.Replicas...), func(s diagnosis.Server) bool {
		return s.Addr == addr && s.Up && s.Info.PausedAll && s.Info.Paused > 0
	})
}

// nodes asks every data server for its INFO.
func (d *Deployment) nodes(ctx context.Context, reports []*report) map[string]told {
	var addrs []string
	for _, r := range reports {
		addrs = append(addrs, r.master.addr())
		for _, f := range r.replicas {
			addrs = append(addrs, f.addr())
		}
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	var mu sync.Mutex
	nodes := map[string]told{}
	each(addrs, func(_ int, addr string) {
		t := told{err: errPaused}
		if !slices.ContainsFunc(reports, func(r *report) bool { return r.holdsAll(addr) }) {
			t = d.node(ctx, addr)
		}
		mu.Lock()
		defer mu.Unlock()
		nodes[addr] = t
	})
	return nodes
}

func (d *Deployment) node(ctx context.Context, addr string) told {
	answers, err := d.askNode(ctx, addr, []any{"INFO"})
	if err == nil {
		err = answers[0].Err()
	}
	if err != nil {
		return told{err: err}
	}
	return told{info: new(info.ParseServer(answers[0].Text(), time.Now()))}
}

// History returns the records of a master's failovers, the newest first, or those of all
// masters if name is empty. Only our sentinels keep any.
func (d *Deployment) History(ctx context.Context, name string, count int) ([]Failover, error) {
	args := []any{"SENTINEL", "HISTORY"}
	if name != "" {
		args = append(args, name)
	}
	v, err := d.Any(ctx, append(args, "COUNT", count)...)
	if err != nil {
		return nil, err
	}
	raft, _ := d.Any(ctx, "SENTINEL", "RAFT", "STATUS")
	return records(v, sentinelNames(raft)), nil
}

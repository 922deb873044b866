package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/resp"
)

// This file connects the tools to package discovery, which decides whose replies count.

// Find asks the sentinels for the master called name. Later calls stay with the same deployment.
func (d *Deployment) Find(ctx context.Context, name string) discovery.Result {
	d.mu.Lock()
	f := d.finders[name]
	if f == nil {
		f = discovery.NewFinder(name, d.access.Sentinels, d.queryBriefly)
		d.finders[name] = f
	}
	d.mu.Unlock()
	found := f.Find(ctx)
	found.Members.Prefetch(d.names, d.nodeLogin, d.sentinelLogin)
	return found
}

// queryBriefly is querySentinel with a timeout that a distant deadline of ctx does not extend.
func (d *Deployment) queryBriefly(ctx context.Context, addr string, commands ...[]any) ([]resp.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*d.access.Timeout) // to connect, and for the replies
	defer cancel()
	return d.querySentinel(ctx, addr, commands...)
}

// MasterAddr returns the host:port of the master called name.
func (d *Deployment) MasterAddr(ctx context.Context, name string) (string, error) {
	found := d.Find(ctx, name)
	if r := found.Members.Newest(); r != nil {
		return r.Master.Addr, nil
	}
	err := d.explain(found.Errors)
	if errors.Is(err, discovery.ErrUnknownMaster) {
		err = d.unknownMaster(ctx, name)
	}
	return "", err
}

// UnreachableError means that none of the deployment's sentinels responds.
type UnreachableError struct {
	Last    error // of the last seed
	reasons []string
}

func (e UnreachableError) Error() string {
	return fmt.Sprintf("no sentinel is responding (%s); specify others with --sentinel", strings.Join(e.reasons, "; "))
}

// explain combines the seeds' errors, by address, when no sentinel can be used.
func (d *Deployment) explain(errs map[string]error) error {
	var reasons []string
	var refused, last error
	transient := false
	for _, addr := range d.access.Sentinels {
		switch err := errs[addr]; {
		case err == nil:
			continue
		case errors.As(err, new(discovery.TieError)):
			return fmt.Errorf("%w; correct the addresses in --sentinel", err)
		case diagnosis.IsDataServerReply(err.Error()):
			return diagnosis.NotSentinelError(addr)
		case errors.As(err, new(*resp.Error)):
			refused = fmt.Errorf("the sentinel %s: %w", addr, err)
		}
		last = errs[addr]
		reasons, transient = append(reasons, addr+": "+client.Reason(last)), transient || client.IsTransient(last)
	}
	if refused != nil {
		return refused
	}
	if len(reasons) == 0 {
		return errors.New("no sentinel address specified")
	}
	var err error = UnreachableError{last, reasons}
	if transient {
		err = client.UnavailableError{Err: err}
	}
	return err
}

// Masters returns the deployment's reply to SENTINEL MASTERS.
func (d *Deployment) Masters(ctx context.Context) (resp.Value, error) {
	return d.Any(ctx, "SENTINEL", "MASTERS")
}

// Any returns the reply of one of the deployment's sentinels, which may be an error reply.
func (d *Deployment) Any(ctx context.Context, args ...any) (resp.Value, error) {
	addrs, err := d.trustedSeeds(ctx)
	if err != nil {
		return resp.Value{}, err
	}
	return d.firstResponse(ctx, addrs, args...)
}

// FirstSuccess is like Any, but tries the next sentinel after an error reply too. If all fail, it returns
// the first error reply.
func (d *Deployment) FirstSuccess(ctx context.Context, args ...any) (resp.Value, error) {
	addrs, err := d.trustedSeeds(ctx)
	if err != nil {
		return resp.Value{}, err
	}
	var refusal error
	errs := map[string]error{}
	for _, addr := range addrs {
		v, err := d.Sentinel(ctx, addr, args...)
		if errs[addr] = err; err == nil {
			return v, nil
		}
		refusal = cmp.Or(refusal, v.Err())
	}
	if refusal != nil {
		return resp.Value{}, refusal
	}
	return resp.Value{}, d.explain(errs)
}

// firstResponse tries the seeds in addrs in order.
func (d *Deployment) firstResponse(ctx context.Context, addrs []string, args ...any) (resp.Value, error) {
	errs := map[string]error{}
	for _, addr := range addrs {
		v, err := d.Sentinel(ctx, addr, args...)
		if err != nil && diagnosis.IsDataServerReply(err.Error()) {
			return v, diagnosis.NotSentinelError(addr)
		}
		if errs[addr] = err; err == nil || v.Err() != nil {
			return v, err
		}
	}
	return resp.Value{}, d.explain(errs)
}

// trustedSeeds returns the seeds without those of other deployments. One master stands for the deployment:
// [Access.Master], or else one that most of the seeds monitor.
func (d *Deployment) trustedSeeds(ctx context.Context) ([]string, error) {
	seeds := d.access.Sentinels
	for len(seeds) > 1 {
		name, err := d.someMaster(ctx, seeds)
		if name == "" {
			return seeds, err
		}
		found := d.Find(ctx, name)
		var members, unaware []string
		for _, addr := range seeds {
			switch err := found.Errors[addr]; {
			case err == nil:
				members = append(members, addr)
			case errors.As(err, new(discovery.TieError)):
				return nil, d.explain(found.Errors)
			case errors.Is(err, discovery.ErrUnknownMaster):
				unaware = append(unaware, addr)
			}
		}
		switch {
		case len(members) > 0 && (d.access.Master != "" || len(members) >= len(unaware)):
			return quorumFirst(members, found.Members), nil
		case len(members) == 0 && len(unaware) != 0 && len(unaware) < len(seeds), len(members) > 0:
			seeds = unaware
		default:
			return slices.DeleteFunc(slices.Clone(seeds), func(addr string) bool { return errors.Is(found.Errors[addr], discovery.ErrForeign) }), nil
		}
	}
	return seeds, nil
}

// quorumFirst moves the sentinels that lack a quorum to the end: their state may be stale, and they commit nothing.
func quorumFirst(addrs []string, reports discovery.Group) []string {
	var with, without []string
	for _, addr := range addrs {
		if slices.ContainsFunc(reports, func(r *discovery.Report) bool { return r.Sentinel == addr && r.Field("no-quorum") != "" }) {
			without = append(without, addr)
		} else {
			with = append(with, addr)
		}
	}
	return append(with, without...)
}

// someMaster returns the name of a master that [Access.Master] selects on one of seeds, or "" if there is
// none. The error is set if no seed responds.
func (d *Deployment) someMaster(ctx context.Context, seeds []string) (string, error) {
	errs := map[string]error{}
	for _, addr := range seeds {
		v, err := d.Sentinel(ctx, addr, "SENTINEL", "MASTERS")
		if masters := d.access.filterMasters(toFieldsList(v)); len(masters) > 0 {
			return masters[0]["name"], nil
		}
		if v.Err() != nil { // the user may lack only this command
			return d.access.Master, nil
		}
		if err != nil {
			errs[addr] = err
		}
	}
	if len(errs) == len(seeds) {
		return "", d.explain(errs)
	}
	return "", nil
}

// monitoring returns the views that have the master called name.
func monitoring(views []*sentinelView, name string) []*sentinelView {
	return slices.DeleteFunc(slices.Clone(views), func(a *sentinelView) bool { return a.master(name) == nil })
}

// report converts a's entry for the master called name, which must exist.
func (a *sentinelView) report(name string, peers, replicas resp.Value) *discovery.Report {
	r := discovery.NewReport(a.addr, a.entries[slices.Index(a.monitored, name)], peers, replicas)
	r.ID = a.id
	return &r
}

// excludeForeign removes from views what sentinels of other deployments have reported. A sentinel that has
// nothing left counts as failed, so that no tool reconfigures it.
func (d *Deployment) excludeForeign(ctx context.Context, views []*sentinelView) {
	for _, name := range masterNames(views) {
		asked := monitoring(views, name)
		if !slices.ContainsFunc(asked, func(a *sentinelView) bool { return a.master(name).addr() != asked[0].master(name).addr() }) {
			continue
		}
		reports := make([]*discovery.Report, len(asked))
		forEachParallel(asked, func(i int, a *sentinelView) {
			replies, err := d.querySentinel(ctx, a.addr, []any{"SENTINEL", "SENTINELS", name}, []any{"SENTINEL", "REPLICAS", name})
			if err != nil {
				replies = make([]resp.Value, 2)
			}
			reports[i] = a.report(name, replies[0], replies[1])
		})
		ours, why := discovery.Choose(d.access.Sentinels, reports)
		if why == nil {
			why = discovery.ErrForeign
		}
		for i, a := range asked {
			if slices.Contains(ours, reports[i]) {
				continue
			}
			if a.masters = slices.DeleteFunc(a.masters, func(f fields) bool { return f["name"] == name }); len(a.masters) == 0 {
				*a = sentinelView{addr: a.addr, at: a.at, err: why}
			}
		}
	}
}

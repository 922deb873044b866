package update

import (
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/desired/remote"
	"github.com/vedette-ha/vedette/internal/reference"
)

// world is a data server and two sentinels, with current binaries and the configuration of revision 0.
type world struct {
	merge
	states           []state
	server, sentinel *state
}

const crashTimeout, clientList = "crash-down-after-milliseconds", "client-list-without-permission"

func newWorld() *world {
	secrets := reference.NewSecrets()
	w := &world{merge: merge{from: &reference.Deployment{Without: reference.AddedAfter(0)},
		to: &reference.Deployment{Master: "m", Secrets: secrets, Without: reference.AddedAfter(1)}}}
	for _, p := range []Process{{"a:1", false}, {"a:2", true}, {"b:2", true}} {
		s := state{Process: p, users: map[string]desired.User{},
			options: map[string]desired.Option{crashTimeout: {Value: "0", Default: "0"}, clientList: {Value: "deny", Default: "deny"}}}
		for _, setting := range settingsOf(w.from, p) {
			s.options[setting.Name] = desired.Option{Value: setting.Value, Default: "default"}
		}
		for _, u := range usersOf(w.from, p) {
			name, user := remote.ParseUser(u.Directive(secrets))
			s.users[name] = user
		}
		w.states = append(w.states, s)
	}
	w.server, w.sentinel, w.managed.MasterOptions = &w.states[0], &w.states[1], w.states[1].options
	return w
}

func (s *state) edit(user string, rules ...string) { s.users[user] = s.users[user].With(rules...) }

func (w *world) lines() (lines []string) {
	r := Report{Steps: w.plan(w.states)}
	for _, s := range w.states {
		r.Processes = append(r.Processes, s.Process)
	}
	for outcome, prefix := range []string{"+ ", "= ", "! "} {
		for _, line := range r.Lines(Outcome(outcome)) {
			lines = append(lines, prefix+line)
		}
	}
	return lines
}

func TestPlan(t *testing.T) {
	const (
		setList      = "+ data server a:1: set " + clientList + " own"
		addServer    = "+ data server a:1: add the user local-proxy"
		setCrash     = "+ all sentinels: set " + crashTimeout + " 20"
		grant        = "+ all sentinels: give the user default +client|tracking"
		addSentinels = "+ all sentinels: add the user local-proxy"
		keepList     = "= data server a:1: " + clientList + " deny (the reference has own)"
		grantOther   = "+ sentinel b:2: give the user default +client|tracking"
	)
	for name, tt := range map[string]struct {
		prepare func(w *world)
		want    []string
	}{
		"untouched": {func(*world) {}, []string{setList, addServer, setCrash, grant, addSentinels}},
		"rotated password and added permission": {func(w *world) { w.sentinel.edit("default", "resetpass", ">new", "+info") },
			[]string{setList, addServer, setCrash, grant, addSentinels}},
		"SENTINEL SET, which one sentinel has not seen yet": {func(w *world) { w.sentinel.options[crashTimeout] = desired.Option{Value: "500", Default: "0"} },
			[]string{setList, addServer, grant, addSentinels, "= all sentinels: " + crashTimeout + " 500 (the reference has 20)"}},
		"old setting back at its default": {func(w *world) {
			w.server.options["appendfsync"] = desired.Option{Value: "everysec", Default: "everysec"}
		},
			[]string{setList, addServer, setCrash, grant, addSentinels, "= data server a:1: appendfsync everysec (the reference has always)"}},
		"defaults given to init": {func(w *world) {
			w.to.ExtraServerLines, w.to.ExtraSentinelLines = []string{strings.ToUpper(clientList) + " deny"}, []string{"sentinel " + crashTimeout + " m 0"}
		}, []string{addServer, grant, addSentinels, keepList, "= all sentinels: " + crashTimeout + " 0 (the reference has 20)"}},
		"managed": {func(w *world) {
			w.managed.Settings, w.managed.Deleted = map[string]string{clientList: "deny"}, []string{"local-proxy"}
		}, []string{setCrash, grant, addSentinels, keepList, "= data server a:1: no user local-proxy"}},
		"permission denied": {func(w *world) { w.sentinel.edit("default", "-client") },
			[]string{setList, addServer, setCrash, addSentinels, grantOther, "= sentinel a:2: the user default without the rules +client|tracking"}},
		"channels removed": {func(w *world) { w.sentinel.edit("default", "resetchannels") },
			[]string{setList, addServer, setCrash, addSentinels, grantOther, "= sentinel a:2: the user default without the rules &* +client|tracking"}},
		"foreign user": {func(w *world) { w.server.edit("local-proxy", "on", ">other") }, []string{setList, setCrash, grant, addSentinels,
			"! data server a:1: a user local-proxy exists with another password; write that to secrets/server-local-proxy.password, or delete the user"}},
		"one old sentinel": {func(w *world) { w.states[2].options = nil },
			[]string{setList, addServer, grant, addSentinels, "! sentinel b:2: too old for " + crashTimeout + "; upgrade first"}},
		"old server": {func(w *world) { delete(w.server.options, clientList) },
			[]string{addServer, setCrash, grant, addSentinels, "! data server a:1: too old for " + clientList + "; upgrade first"}},
		"down": {func(w *world) { *w.server = state{Process: w.server.Process, problem: "refused"} },
			[]string{setCrash, grant, addSentinels, "! data server a:1: refused"}},
		"undone after the update": {func(w *world) { w.from = w.to }, []string{keepList, "= data server a:1: no user local-proxy",
			"= all sentinels: " + crashTimeout + " 0 (the reference has 20)", "= all sentinels: the user default without the rules +client|tracking",
			"= all sentinels: no user local-proxy"}},
	} {
		w := newWorld()
		tt.prepare(w)
		if got := w.lines(); !slices.Equal(got, tt.want) {
			t.Errorf("%s:\n%s\nwant:\n%s", name, strings.Join(got, "\n"), strings.Join(tt.want, "\n"))
		}
	}
}

// Data servers get no-loss yes unless the operator has disabled the mode.
func TestPlanFollowsNoLossMode(t *testing.T) {
	for mode, want := range map[string]string{"yes": "+ data server a:1: set no-loss yes", "no": "= data server a:1: no-loss no (the reference has yes)"} {
		w := newWorld()
		w.to.Without = 0
		w.server.options["no-loss"] = desired.Option{Value: "no", Default: "no"}
		w.sentinel.options["no-loss"] = desired.Option{Value: mode, Default: "no"}
		if lines := w.lines(); !slices.Contains(lines, want) {
			t.Errorf("no %q in %q", want, lines)
		}
	}
}

// An existing deployment gets fair-client-limits on the servers that know it, and stays incomplete beside an older one.
func TestPlanEnablesFairLimits(t *testing.T) {
	const name = "fair-client-limits"
	for want, known := range map[string]bool{"+ data server a:1: set " + name + " yes": true, "! data server a:1: too old for " + name + "; upgrade first": false} {
		w := newWorld()
		w.from.Without = reference.FairLimits
		w.to.Without = 0
		for _, setting := range w.from.ServerSettings() {
			w.server.options[setting.Name] = desired.Option{Value: setting.Value}
		}
		if known {
			w.server.options[name] = desired.Option{Value: "no", Default: "no"}
		}
		if lines := w.lines(); !slices.Contains(lines, want) {
			t.Errorf("no %q in %q", want, lines)
		}
	}
}

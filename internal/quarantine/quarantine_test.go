package quarantine

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

var start = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

// request parses "job/key/id".
func request(name string, serial int) info.RunningRequest {
	parts := strings.Split(name, "/")
	return info.RunningRequest{ID: fmt.Sprint(serial), User: "shop", Job: parts[0], KeyDigest: parts[0] + "/" + parts[1], Digest: name}
}

func describeRules(rules []Rule) string {
	var texts []string
	for _, r := range rules {
		texts = append(texts, strings.TrimSpace(fmt.Sprint(r.Scope, " ", r.Left, " ", r.Digest)))
	}
	return strings.Join(texts, "; ")
}

// A history lists requests that block a server. "?" marks one that is only a suspect, and "wait" lets all refusals end.
func TestRefusalsWiden(t *testing.T) {
	for history, want := range map[string]string{
		"s/a/1":                          "request 1m0s s/a/1",
		"s/a/1 s/a/1":                    "request 1m0s s/a/1", // on a second server, before that had the list
		"s/a/1 wait s/a/1":               "request 2m0s s/a/1",
		"s/a/1 s/a/2":                    "key 2m0s s/a",
		"s/a/1 s/a/2 wait s/a/3":         "key 4m0s s/a",
		"s/a/1 s/b/2":                    "request 1m0s s/a/1; key 2m0s s/b",
		"s/a/1 s/b/2 s/a/3":              "key 2m0s s/b; key 4m0s s/a",
		"s/a/1 s/b/2 s/c/3":              "job 4m0s",
		"s/a/1 t/a/1":                    "request 1m0s s/a/1; request 1m0s t/a/1",
		"s/a/1 s/a/2 forget s/a/3":       "request 1m0s s/a/3",
		"?s/a/1":                         "",
		"?s/a/1 ?s/b/2":                  "",
		"?s/a/1 ?s/a/1":                  "request 1m0s s/a/1",
		"?s/a/1 ?s/a/2":                  "key 1m0s s/a",
		"?s/a/1 s/b/2":                   "request 1m0s s/b/2",
		strings.Repeat("wait s/a/1 ", 6): "request 10m0s s/a/1",
	} {
		var s *State
		now := start
		for i, step := range strings.Fields(history) {
			switch name, suspect := strings.CutPrefix(step, "?"); name {
			case "wait":
				now = now.Add(MaxRefusal)
			case "forget":
				now = now.Add(2 * time.Hour)
			default:
				s = s.Record(Incident{Request: request(name, i), Proven: !suspect}, uint64(i), now)
			}
		}
		if got := describeRules(s.Rules(now)); got != want {
			t.Errorf("%s: %q, want %q", history, got, want)
		}
	}
}

// Whatever came before, a proven request is refused afterwards, for a bounded time, and no innocent job is.
func TestGeneratedIncidents(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var s *State
		now, guilty := start, map[string]bool{}
		for i := range 100 {
			now = now.Add(time.Duration(random.IntN(200)) * time.Second)
			r := request(fmt.Sprintf("%d/%d/%d", random.IntN(40), random.IntN(4), random.IntN(3)), i)
			previous, before := s, s.Status(now)
			s, guilty[r.Job] = s.Record(Incident{Request: r, Proven: true}, uint64(i), now), true
			if !reflect.DeepEqual(previous.Status(now), before) {
				t.Fatalf("seed %d: Record has modified its receiver", seed)
			}
			rules := s.Rules(now)
			if !slices.ContainsFunc(rules, func(x Rule) bool {
				return x.Job == r.Job && slices.Contains([]string{"", r.Digest, r.KeyDigest}, x.Digest)
			}) {
				t.Fatalf("seed %d: %s is not refused: %s", seed, r.Digest, describeRules(rules))
			}
			if len(s.Entries) > maxEntries || slices.ContainsFunc(rules, func(x Rule) bool { return x.Left > MaxRefusal || !guilty[x.Job] }) {
				t.Fatalf("seed %d: %s", seed, describeRules(rules))
			}
		}
	}
}

func TestLiftAndExempt(t *testing.T) {
	first, second := request("s/a/1", 1), request("t/a/1", 2)
	s := (*State)(nil).Record(Incident{Request: first, Proven: true}, 1, start).Record(Incident{Request: second, Proven: true}, 2, start)
	if _, found := s.Lift(3, 3, start); found {
		t.Error("an unknown ID was lifted")
	}
	lifted, _ := s.Lift(1, 3, start)
	if got := describeRules(lifted.Rules(start)); got != "request 1m0s t/a/1" || !lifted.HasRecorded(first.ID) {
		t.Errorf("after a lift: %q", got)
	}
	exempt, _ := s.Exempt(Exemption{Job: "t", User: "shop", Allowance: time.Minute}, 3, start)
	if got := describeRules(exempt.Rules(start)); got != "request 1m0s s/a/1" {
		t.Errorf("after an exemption: %q", got)
	}
	otherUser := second
	otherUser.User = "reports"
	for r, want := range map[*info.RunningRequest]time.Duration{&first: 5 * time.Second, &second: time.Minute, &otherUser: 5 * time.Second} {
		if got := exempt.Allowance(r, 5*time.Second); got != want {
			t.Errorf("allowance of %s for %s: %v, want %v", r.Job, r.User, got, want)
		}
	}
	if ended, ok := exempt.Exempt(Exemption{Job: "t", User: "shop"}, 4, start); !ok || len(ended.Exemptions) != 0 {
		t.Errorf("the exemption remains: %v", ended.Exemptions)
	}
}

func TestAClockThatGoesBackProlongsNoRefusal(t *testing.T) {
	s := (*State)(nil).Record(Incident{Request: request("s/a/1", 1), Proven: true}, 1, start)
	if got := describeRules(s.Rules(start.Add(-24 * time.Hour))); got != "request 1m0s s/a/1" {
		t.Error(got)
	}
}

func FuzzParseList(f *testing.F) {
	f.Add((&List{Tag: "ab", Index: 7, Rules: []Rule{{Scope: SameKey, Job: "keys", Left: time.Hour}}}).Encode())
	f.Add(`{"tag":"a\r\nb"}`)
	f.Fuzz(func(t *testing.T, text string) {
		list, err := ParseList([]byte(text))
		if err != nil {
			return
		}
		if strings.ContainsAny(list.Tag, "\r\n") || slices.ContainsFunc(list.Rules, func(r Rule) bool { return r.Left > MaxRefusal }) {
			t.Errorf("accepted %+v", list)
		}
	})
}

package dashboard

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

func (s *fakeSource) PrivateMaster(ctx context.Context, name string) (overview.Master, error) {
	m, err := s.Master(ctx, name)
	m.Findings = []diagnosis.Finding{{Text: "hot:key", Evidence: []string{xssPayload}, Command: xssPayload}}
	return m, err
}

func (s *fakeSource) Inventory(context.Context, string) (desired.Inventory, error) {
	return desired.TakeInventory([]desired.Server{{Settings: map[string]string{"dir": "hot:key" + xssPayload, "requirepass": "c0ffee"},
		Users: map[string]desired.User{"app": {Hashes: []string{"c0ffee"}, Keys: []string{"~hot:key"}}}}}, nil), nil
}

func TestPagesShowClientDataOnlyAfterALogin(t *testing.T) {
	s := newFakeSource()
	s.password = "pw"
	h, login := New(s), httptest.NewRecorder()
	r := httptest.NewRequest("POST", "/login", strings.NewReader("user=admin&password=pw&next=//elsewhere"))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if h.ServeHTTP(login, r); login.Header().Get("Location") != "/" {
		t.Fatalf("login: %d %v", login.Code, login.Header())
	}
	valid := login.Result().Cookies()[0]
	for _, c := range []struct {
		cookie, password string
		shown            bool
	}{{"", "pw", false}, {"9" + valid.Value, "pw", false}, {valid.Value, "new", false}, {valid.Value, "", false}, {valid.Value, "pw", true}} {
		s.password = c.password
		for _, view := range []string{"", "/workload", "/slowlog", "/settings", "/users"} {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", masterPath()+view, nil)
			r.AddCookie(&http.Cookie{Name: valid.Name, Value: c.cookie})
			h.ServeHTTP(w, r)
			text := w.Body.String()
			shown := strings.Contains(text, "hot:key") || strings.Contains(text, "<code>k</code>")
			if w.Code != 200 || shown != c.shown || strings.Contains(text, "<script>alert") || strings.Contains(text, "c0ffee") {
				t.Errorf("%+v %s: %d %s", c, view, w.Code, text)
			}
		}
	}
}

func TestCommandsDoNotBreakInsideFlags(t *testing.T) {
	if got := fmt.Sprintf("%q", commandWords("vedette why --json --master m")); got != `["vedette" "why" "--json" "--master m"]` {
		t.Error(got)
	}
}

func (*fakeSource) PrivateTimeline(context.Context, string) ([]topology.Change, error) {
	return nil, nil
}

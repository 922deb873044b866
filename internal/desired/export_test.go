package desired

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestExportWithholdsSecrets(t *testing.T) {
	shop := User{}.With("on", ">shop", "+get")
	s := &State{Users: map[string]*User{"shop": &shop, "app": nil}, Settings: map[string]string{"masterauth": "for-replicas", "a-secret": "hush", "hz": "20"},
		Rotation: &Rotation{Login: Login{"shop", []byte("upcoming")}}, RequirePass: []byte("required"), FormerLogins: []Login{{"x", []byte("former")}}}
	users := newDeployment().Servers[0].Users
	for _, secrets := range []bool{false, true} {
		e := s.Export("m", users, users, secrets)
		text, _ := json.Marshal(e)
		for _, secret := range []string{Hash("shop"), Hash("admin"), "hush"} {
			if strings.Contains(string(text), secret) != secrets {
				t.Errorf("secrets %t: %s in %s", secrets, secret, text)
			}
		}
		for _, never := range []string{"for-replicas", "dXBjb21pbmc", "cmVxdWlyZWQ", "Zm9ybWVy"} { // bytes are in base64
			if strings.Contains(string(text), never) {
				t.Errorf("%s in %s", never, text)
			}
		}
		if e.Users["app"] != nil || e.Users["repl"] == nil || e.Rotating != "shop" || len(shop.Hashes) != 1 {
			t.Errorf("got %s", text)
		}
	}
	stored, fresh := s.Export("m", users, nil, false), (*State)(nil).Export("m", users, nil, false)
	if got, want := fresh.Lacks(&stored), []Item{{KindUser, "shop"}, {KindSetting, "hz"}}; !slices.Equal(got, want) || stored.Lacks(&stored) != nil {
		t.Errorf("a new deployment lacks %v, want %v", got, want)
	}
}

// Adopting again, as a second installation does, undoes no later change.
func TestAdopt(t *testing.T) {
	d := newDeployment()
	adopt := Change{Op: Adopt, Items: []Item{{KindUser, "app"}, {KindUser, "gone"}, {KindSetting, "hz"}}, Ignored: []Item{{KindSetting, "save"}}}
	var s *State
	for _, c := range []Change{adopt, setSetting("hz", "30"), setSetting("save", "1 1"), adopt} {
		var err error
		if s, err = s.Next(c, d); err != nil {
			t.Fatal(err)
		}
		if s.Revision == 1 && (s.Settings["hz"] != "10" || len(s.Ignored) != 1) {
			t.Errorf("adopted %+v", s)
		}
	}
	if gone, managed := s.Users["gone"]; gone != nil || !managed || !s.Users["app"].Accepts("app") || s.Settings["hz"] != "30" || s.Settings["save"] != "1 1" {
		t.Errorf("got %+v", s)
	}
}

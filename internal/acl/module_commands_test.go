package acl

import "testing"

// Rules apply to module commands registered later. A configuration file may refer to an unloaded
// command, but ACL SETUSER may not.
func TestModuleCommands(t *testing.T) {
	table := NewCommands([]Command{{Name: "get", Categories: []string{"read"}}})
	us := New(table)
	hit := &Command{Name: "limiter.hit", Categories: []string{"write", "slow"}}
	may := func(name string, args ...string) bool {
		r := Request{ID: -1, Added: hit, Args: [][]byte{[]byte("limiter.hit")}}
		for _, a := range args {
			r.Args = append(r.Args, []byte(a))
		}
		return us.Get(name).Check(&r).Reason == Allowed
	}
	if _, err := us.Set("u", []string{"on", "+limiter.hit"}); err == nil {
		t.Error("SETUSER accepted an unloaded command")
	}
	if err := us.SetLine(Line{"early", []string{"on", "-@all", "+limiter.hit"}}); err != nil {
		t.Error(err)
	}
	if err := us.SetLine(Line{"typo", []string{"on", "-@all", "+gte"}}); err == nil {
		t.Error("an unknown command without a '.' was accepted")
	}
	for name, rules := range map[string][]string{
		"all": {"+@all"}, "writer": {"+@write"}, "without": {"+@all", "-@write"}, "again": {"+@all", "-@write", "+limiter.hit"},
		"none": {"+get"}, "part": {"+limiter.hit|login"}, "denied": {"+@all", "-limiter.hit"},
	} {
		if err := us.SetLine(Line{name, append([]string{"on", "allkeys"}, rules...)}); err != nil {
			t.Error(name, err)
		}
	}
	us.Add([]*Command{hit})
	for name, want := range map[string]bool{"early": true, "all": true, "writer": true, "without": false, "again": true, "none": false, "part": false, "denied": false} {
		if may(name, "other") != want {
			t.Errorf("%s: %v", name, !want)
		}
	}
	if !may("part", "LOGIN") {
		t.Error("an allowed first argument was denied")
	}
	if names, _ := table.In("write"); len(names) > 0 {
		t.Error("the module command leaked into the shared table")
	}
	if names, _ := us.table.In("write"); len(names) != 1 {
		t.Errorf("@write has %v", names)
	}
	if _, err := us.Set("u", []string{"on", "+limiter.hit", "-limiter.hit|a"}); err == nil {
		t.Error("a negative first-argument rule was accepted")
	}
}

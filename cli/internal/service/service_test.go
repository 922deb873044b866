package service

import "testing"

func TestExpand(t *testing.T) {
	const template = "x {host} {name} {port} {role} {service} ${home} '{{.ID}}'"
	for addr, want := range map[string]string{
		"db1.example:7": "x db1.example db1 7 server vedette-server ${home} '{{.ID}}'",
		"[fd00::1]:7":   "x fd00::1 fd00::1 7 server vedette-server ${home} '{{.ID}}'",
		"10.0.0.1:7":    "x 10.0.0.1 10.0.0.1 7 server vedette-server ${home} '{{.ID}}'",
		"a b:7":         "", "a;b:7": "", "$(a):7": "", "-oX:7": "", "a:7'": "", "a\n:7": "", "no-port": "",
	} {
		if got, err := Expand(template, Process{Role: Server, Addr: addr}); (err != nil) != (want == "") || err == nil && got != want {
			t.Errorf("%q: %q, %v", addr, got, err)
		}
	}
	if _, err := Expand("{hots}", Process{Role: Server, Addr: "a:7"}); err == nil {
		t.Error("an unknown placeholder was accepted")
	}
}

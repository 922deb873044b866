package admin

import (
	"slices"
	"testing"
)

func TestDirectWriters(t *testing.T) {
	const list = `id=1 addr=10.0.0.7:50001 name=cron flags=N qbuf=0 cmd=evalsha
id=2 addr=10.0.0.7:50002 name=cron flags=N qbuf=0 cmd=exec
id=3 addr=10.0.0.8:50003 name= flags=N qbuf=0 cmd=publish
id=4 addr=10.0.0.8:50004 name= flags=b qbuf=0 cmd=eval
id=5 addr=10.0.0.8:50005 name= flags=x qbuf=0 cmd=eval
id=6 addr=10.0.0.8:50006 name= flags=N qbuf=12 cmd=eval
id=7 addr=[::1]:50007 name= flags=N qbuf=0 cmd=fcall
`
	if got, want := directWriters(list, nil), []string{"10.0.0.7 (cron)", "::1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

package cli

import (
	"encoding/json"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/importer"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

func TestMigrationSaysWhatIsUnverified(t *testing.T) {
	for want, s := range map[string]importer.State{
		"Warning: 2 of 9 keys were copied but not verified": {Phase: cutover.Open, Verified: &importer.Verified{Keys: 9, Unverified: 2}},
		"Next: vedette migrate cutover":                     {Phase: cutover.Following, Verified: &importer.Verified{Keys: 9, Unverified: 2}},
		"Warning: not verified: function libraries":         {Phase: cutover.Following, Verified: &importer.Verified{Unchecked: []string{"function libraries"}}},
		"60 ms between closing one side and opening":        {Phase: cutover.Open, PauseMS: 60},
		"Warning: the copy was not verified":                {Phase: cutover.Open},
	} {
		if got := strings.Join(describeMigration(&s), "\n"); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// refusingDriver imitates a sentinel whose migration has a driver that gives up every cutover immediately.
type refusingDriver struct {
	masters string // the reply to SENTINEL MASTERS

	mu       sync.Mutex // guards the fields below
	state    importer.State
	attempts int // cutovers that the driver has begun
}

func (d *refusingDriver) reply(args []string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch command := strings.Join(args, " "); {
	case command == "INFO":
		return "+vedette_version:1\r\n"
	case command == "SENTINEL MASTERS":
		return d.masters
	case command == "SENTINEL MIGRATION m GET":
		d.state.Beat = time.Now()
		detail, _ := json.Marshal(d.state)
		text, _ := json.Marshal(cutover.Record{Version: "v", Phase: d.state.Phase, Source: "source:6379", Detail: detail})
		return "+" + string(text) + "\r\n"
	case strings.HasPrefix(command, "SENTINEL MIGRATION m SET"):
		return d.commit(args[len(args)-1])
	}
	return "*0\r\n"
}

// commit stores a record. It replies NOQUORUM to the first request nevertheless.
func (d *refusingDriver) commit(text string) string {
	record, err := cutover.Parse([]byte(text))
	if err == nil {
		d.state = importer.State{}
		err = json.Unmarshal(record.Detail, &d.state)
	}
	if err != nil {
		return "-ERR " + err.Error() + "\r\n"
	}
	if d.state.Goal == importer.Cutover {
		d.state.Goal, d.state.Refusal = "", "the fence failed"
		d.attempts++
		if d.attempts == 1 {
			return "-NOQUORUM no majority\r\n"
		}
	}
	return "+OK\r\n"
}

// Each cutover pauses the writes, so one that was given up must not be requested again by a retry.
func TestRetryDoesNotRepeatRefusedCutover(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	host, port, _ := net.SplitHostPort(closedAddr(t))
	driver := &refusingDriver{
		masters: "*1\r\n" + string(resp.AppendCommandString(nil, "name", "m", "ip", host, "port", port)),
		state:   importer.State{ID: "id", Phase: cutover.Following, Driver: "other"},
	}
	go redistest.Serve(ln, driver.reply)

	for command := 1; command <= 2; command++ {
		_, _, errs := run(t, "vedette", "migrate", "cutover", "--sentinel", ln.Addr().String())
		driver.mu.Lock()
		attempts := driver.attempts
		driver.mu.Unlock()
		if attempts != command || !strings.Contains(errs, "no cutover: the fence failed") {
			t.Fatalf("%d commands caused %d cutovers: %s", command, attempts, errs)
		}
	}
}

package harness

import (
	"strings"
	"testing"
)

func TestCrashReport(t *testing.T) {
	const logLine = `{"level":"info","message":"ready"}` + "\n"
	for name, c := range map[string]struct {
		output  string
		crashed bool
	}{
		"a panic":           {"panic: runtime error: index out of range [1] with length 1\n", true},
		"a fatal error":     {"runtime: s.allocCount= 18 s.nelems= 17\nfatal error: s.allocCount != s.nelems\n", true},
		"a signal":          {"SIGSEGV: segmentation violation\nPC=0x48a3c1 m=0 sigcode=0\n", true},
		"a data race":       {"==================\nWARNING: DATA RACE\n", true},
		"requested stacks":  {"SIGQUIT: quit\nPC=0x48a3c1 m=0 sigcode=0\n", false},
		"a contained panic": {`{"level":"error","message":"panic: nil map"}` + "\n", false},
	} {
		t.Run(name, func(t *testing.T) {
			output, want := logLine+c.output+logLine, ""
			if c.crashed {
				want = output
			}
			Equal(t, CrashReport(output), want)
		})
	}
}

func TestCrashReportOmitsEarlierOutput(t *testing.T) {
	report := CrashReport(strings.Repeat("x\n", 5000) + "panic: bug\n")
	Equal(t, report, strings.Repeat("x\n", 1000)+"panic: bug\n")
}

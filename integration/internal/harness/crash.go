package harness

import (
	"regexp"
	"testing"
)

// crashHeading matches the first line of a report of the Go runtime or its race detector. SIGQUIT is not
// included, because tests send it to get the goroutines' stacks.
var crashHeading = regexp.MustCompile(`(?m)^(panic|fatal error|SIG(ABRT|BUS|FPE|ILL|SEGV)): |^WARNING: DATA RACE$`)

// crashContextBytes is how much output before the heading a report includes. The runtime prints the values
// that violated an invariant there.
const crashContextBytes = 2000

// CrashReport returns a Go program's output from shortly before its first crash, or "" if it has not crashed.
func CrashReport(output string) string {
	at := crashHeading.FindStringIndex(output)
	if at == nil {
		return ""
	}
	return output[max(0, at[0]-crashContextBytes):]
}

// CheckNoCrash fails the test if the output has a crash report. A test's own assertions may miss a crash,
// because the deployment is built to hide it from clients.
func CheckNoCrash(t testing.TB, name, output string) {
	t.Helper()
	if report := CrashReport(output); report != "" {
		t.Errorf("%s has crashed:\n%.200000s", name, report)
	}
}

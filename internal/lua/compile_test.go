package lua

import (
	"fmt"
	"strings"
	"testing"
)

// A method receives its receiver even if the constant index of its name is too large for opMethod.
func TestMethodCallWithManyConstants(t *testing.T) {
	var padding strings.Builder
	padding.WriteString("local pad ")
	for i := 0; smallConstant(i); i++ {
		fmt.Fprintf(&padding, "pad = 'c%d' ", i)
	}
	for _, script := range []string{
		"local s = 'ab' return s:rep(2)",
		"local t = {s = 'ab'} return t.s:rep(2)",
		"return ('AB'):lower():rep(2)",
		"local s return s:rep(2)", // the error names the variable
	} {
		if got, want := eval(t, padding.String()+script), eval(t, script); got != want {
			t.Errorf("%s = %s, want %s", script, got, want)
		}
	}
}

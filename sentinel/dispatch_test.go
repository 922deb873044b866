package sentinel

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// Every command has a summary, and every documented sentinel command exists.
func TestCommandsAreDescribed(t *testing.T) {
	table := portCommands()
	table.Each(func(cmd *command) {
		if cmd.Doc.Summary == "" {
			t.Errorf("%s has no summary", cmd.Name)
		}
	})
	for _, d := range frontend.RoleSentinel.Docs() {
		if table.Named([]byte(strings.Replace(d.Name, " ", "|", 1))) == nil {
			t.Errorf("%s is documented but not in the command table", d.Name)
		}
	}
}

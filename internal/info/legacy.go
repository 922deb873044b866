package info

import "strings"

const (
	// LastRunField holds the run ID of the server's previous process.
	LastRunField = "vedette_last_run"
	// legacyLastRunField is the name that older sentinels read. Other clients do not get it, because it
	// matches a script's `grep run_id`.
	legacyLastRunField = "vedette_last_run_id"
)

// ForSentinel returns a server's INFO text with the fields that older sentinels need.
func ForSentinel(text string) string {
	before, rest, found := strings.Cut(text, "\n"+LastRunField+":")
	if !found {
		return text
	}
	value, _, _ := strings.Cut(rest, "\n")
	return before + "\n" + legacyLastRunField + ":" + value + "\n" + LastRunField + ":" + rest
}

package audit

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// remedyFor completes what the program says of a line that it refuses.
func remedyFor(bad *conf.Error) string {
	text, subject := bad.Err.Error(), Subject(bad.Text)
	if name, value, ok := strings.Cut(subject, "="); ok {
		return "A space, not =, between the name and the value: " + strings.TrimSpace(name+" "+value)
	}
	switch {
	case strings.Contains(text, "did you mean"):
		return "Correct the word."
	case strings.Contains(text, "resolve-hostnames"):
		return "sentinel resolve-hostnames yes, above this line; or the address."
	case strings.Contains(text, "it is:"):
		return "Write it like that."
	case strings.Contains(text, "memory value"):
		return "A number of bytes, or one such as 512mb or 2gb."
	case strings.Contains(text, "'yes' or 'no'"):
		return subject + " yes, or " + subject + " no"
	case strings.Contains(text, "Unbalanced quotes"):
		return "Close the quote, or write \\\" for one that is meant."
	case strings.Contains(text, "Bad directive"):
		return "docs/protocol.md lists every directive."
	case strings.Contains(text, "No such master"):
		return "A line \"sentinel monitor\" above this one must name it."
	case written(bad.Text) != "":
		return written(bad.Text)
	case strings.HasPrefix(subject, "sentinel "):
		return "Correct the line. sentinel.conf.example describes it."
	}
	return "Correct the line. docs/protocol.md has the directives."
}

// written is a line as it ought to be, for those that many get wrong; empty if there is no such one.
func written(line string) string {
	words := strings.Fields(line)
	switch subject := Subject(line); subject {
	case "replicaof", "slaveof":
		if len(words) > 1 {
			if host, port, ok := strings.Cut(words[1], ":"); ok && port != "" {
				return subject + " " + host + " " + port
			}
		}
		return subject + " ADDRESS-OF-THE-MASTER " + serverPort
	case "save":
		return "save 900 1, for a save after 900 seconds if one key has changed"
	case "sentinel monitor":
		if len(words) == 6 {
			return strings.Join(words[:5], " ") + " 2"
		}
		return "sentinel monitor mymaster ADDRESS " + serverPort + " 2"
	case "sentinel myid":
		return "Remove the line: the sentinel gives itself an id."
	}
	return ""
}

package startcheck

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

const redacted = "(redacted)"

// RedactSecrets masks the passwords in a configuration line, so that it can be quoted in an error
// message.
func RedactSecrets(line string) string {
	words := strings.Fields(line)
	if len(words) > 1 && strings.EqualFold(words[0], "sentinel") {
		words = words[1:]
	}
	if len(words) < 2 {
		return line
	}
	name := strings.ToLower(words[0])
	if name == "user" {
		return redactACLPasswords(line)
	}
	for _, end := range []string{"pass", "masterauth", "primaryauth", "secret"} { // requirepass, sentinel auth-pass, …
		if strings.HasSuffix(name, end) {
			return line[:strings.Index(line, words[0])+len(name)] + " " + redacted
		}
	}
	return line
}

// isACLRule reports whether word is an ACL rule that is safe to display.
func isACLRule(word string) bool {
	rules := "on off nopass reset resetpass resetkeys resetchannels allkeys allchannels allcommands nocommands " +
		"sanitize-payload skip-sanitize-payload clearselectors"
	return word != "" && strings.ContainsRune("~%&+-@(", rune(word[0])) || slices.Contains(strings.Fields(rules), strings.ToLower(word))
}

func redactACLPasswords(line string) string {
	words, err := conf.SplitArgs(line)
	if err != nil {
		return "user " + redacted
	}
	found := false
	for i, w := range words {
		if w != "" && strings.ContainsRune("<>#!", rune(w[0])) {
			words[i], found = w[:1]+redacted, true
		} else if found && !isACLRule(w) {
			words[i] = redacted // may be part of an unquoted password with spaces
		}
	}
	if !found {
		return line
	}
	return strings.Join(words, " ")
}

// Reason describes a fatal error without quoting a configuration file, which may have passwords.
func Reason(err error) string {
	var path *fs.PathError
	// If the arguments of auth-pass are swapped, the name of the unknown master is the password.
	reason, _, _ := strings.Cut(signals.Redact(err.Error()), " with specified name: ")
	reason = strings.Replace(reason, " (did you mean (redacted)?)", "", 1)
	if errors.As(err, &path) && !strings.Contains(reason, path.Path) {
		reason += " (" + path.Path + ")"
	}
	return reason
}

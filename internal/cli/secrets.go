package cli

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

const hidden = "(redacted)"

// withoutSecrets is a line of a configuration as an error may show it: terminals and logs are
// read by others.
func withoutSecrets(line string) string {
	words := strings.Fields(line)
	if len(words) > 1 && strings.EqualFold(words[0], "sentinel") {
		words = words[1:]
	}
	if len(words) < 2 {
		return line
	}
	name := strings.ToLower(words[0])
	if name == "user" {
		return withoutUsersPasswords(line)
	}
	for _, end := range []string{"pass", "masterauth", "primaryauth", "secret"} { // requirepass, sentinel auth-pass, …
		if strings.HasSuffix(name, end) {
			return line[:strings.Index(line, words[0])+len(name)] + " " + hidden
		}
	}
	return line
}

// isRule reports whether a word may follow a password in a line of a user.
func isRule(word string) bool {
	rules := "on off nopass reset resetpass resetkeys resetchannels allkeys allchannels allcommands nocommands " +
		"sanitize-payload skip-sanitize-payload clearselectors"
	return word != "" && strings.ContainsRune("~%&+-@(", rune(word[0])) || slices.Contains(strings.Fields(rules), strings.ToLower(word))
}

func withoutUsersPasswords(line string) string {
	words, err := conf.SplitArgs(line)
	if err != nil {
		return "user " + hidden
	}
	found := false
	for i, w := range words {
		if w != "" && strings.ContainsRune("<>#!", rune(w[0])) {
			words[i], found = w[:1]+hidden, true
		} else if found && !isRule(w) {
			words[i] = hidden // the rest of a password with blanks, perhaps
		}
	}
	if !found {
		return line
	}
	return strings.Join(words, " ")
}

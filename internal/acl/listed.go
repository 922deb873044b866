package acl

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// ParseListed converts a line of ACL LIST, from Vedette, Redis or Valkey, to rules that define the same
// user. ACL LIST quotes nothing, while ACL SETUSER and configuration files interpret quotes, so its text
// must not be passed on as it is.
func ParseListed(listed string) Line {
	words := strings.Split(strings.TrimPrefix(listed, "user "), " ")
	l := Line{Name: words[0]}
	// The selectors come last. Only the first word of each starts with a parenthesis.
	for words = words[1:]; len(words) > 0; {
		n := 1
		for n < len(words) && continuesRule(words[0], words[n]) {
			n++
		}
		rule := strings.Join(words[:n], " ")
		if len(rule) > 1 && rule[0] == '(' && rule[len(rule)-1] == ')' {
			rule = "(" + quoteAll(strings.Split(rule[1:len(rule)-1], " ")) + ")"
		}
		l.Rules, words = append(l.Rules, rule), words[n:]
	}
	return l
}

// continuesRule reports whether word belongs to the listed rule that starts with first. Only a selector and
// the path of a password file can contain spaces.
func continuesRule(first, word string) bool {
	if strings.HasPrefix(first, "(") {
		return !strings.HasPrefix(word, "(")
	}
	startsRule := word != "" && strings.Contains("~%&", word[:1]) || word == "resetchannels" || isExternalPasswordRule(word)
	return strings.HasPrefix(first, ruleFile) && !startsRule
}

// Directive returns l as a line of a configuration file or an aclfile.
func (l Line) Directive() string {
	var b strings.Builder
	b.WriteString("user " + conf.QuoteIfNeeded(l.Name))
	for _, rule := range l.Rules {
		if inner, isSelector := strings.CutPrefix(rule, "("); isSelector && isPlain(strings.TrimSuffix(inner, ")")) {
			b.WriteString(" " + rule) // loading joins its words again
		} else {
			b.WriteString(" " + quoteAll([]string{rule}))
		}
	}
	return b.String()
}

// isPlain reports whether the contents of a selector need no quotes.
func isPlain(rules string) bool {
	return quoteAll(strings.Split(rules, " ")) == rules && !strings.ContainsAny(rules, "()")
}

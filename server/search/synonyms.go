package search

import (
	"fmt"
	"slices"
)

// Synonyms are groups of words that stand for each other in queries. Words are only added.
type Synonyms struct {
	groups  map[string]*SynonymGroup
	order   []*SynonymGroup // the oldest first
	of      map[string][]*SynonymGroup
	words   []string // the keys of of, the oldest first
	members int      // words of all groups: one counts in each of its groups
	bytes   int64
}

// SynonymGroup is a group with its name. A copy of it may be read on any goroutine.
type SynonymGroup struct {
	Name  string
	Words []string
}

// The most words of a group, and of all groups: a query looks for each, and FT.SYNDUMP shows them in
// one go.
const (
	groupWordsMost = 1000
	synonymsMost   = 100000
)

// Fits tells why this number of words cannot be added to a group.
func (s *Synonyms) Fits(group string, words int) error {
	if g := s.groups[group]; words > groupWordsMost || g != nil && len(g.Words)+words > groupWordsMost {
		return fmt.Errorf("A synonym group has at most %d words", groupWordsMost)
	}
	if s.members+words > synonymsMost {
		return fmt.Errorf("The synonym groups of an index have at most %d words", synonymsMost)
	}
	return nil
}

// Add adds words to a group, which may not be there yet.
func (s *Synonyms) Add(group string, words [][]byte) {
	if s.groups == nil {
		s.groups, s.of = make(map[string]*SynonymGroup), make(map[string][]*SynonymGroup)
	}
	g := s.groups[group]
	if g == nil {
		g = &SynonymGroup{Name: group}
		s.groups[group], s.order = g, append(s.order, g)
		s.bytes += int64(len(group)) + 100
	}
	for _, w := range words {
		name := string(clip(lower(w)))
		all := s.of[name]
		if slices.Contains(all, g) {
			continue
		}
		if all == nil {
			s.words = append(s.words, name)
		}
		s.of[name], g.Words = append(all, g), append(g.Words, name)
		s.members++
		s.bytes += int64(len(name)) + 100
	}
}

// Memory returns about what the groups take, in bytes.
func (s *Synonyms) Memory() int64 { return s.bytes }

// Groups returns the groups as they are now, the oldest first.
func (s *Synonyms) Groups() []SynonymGroup {
	all := make([]SynonymGroup, len(s.order))
	for i, g := range s.order {
		all[i] = *g
	}
	return all
}

// Len returns the number of words.
func (s *Synonyms) Len() int { return len(s.words) }

// Each visits all words with their groups.
func (s *Synonyms) Each(visit func(word string, groups []*SynonymGroup)) {
	for _, w := range s.words {
		visit(w, s.of[w])
	}
}

// count returns how many words stand for one at most.
func (s *Synonyms) count(word string) (n int) {
	for _, g := range s.of[word] {
		n += len(g.Words)
	}
	return n
}

// others returns the words that stand for one, itself not among them.
func (s *Synonyms) others(word string) (all []string) {
	if s.of[word] == nil {
		return nil
	}
	seen := map[string]bool{word: true}
	for _, g := range s.of[word] {
		for _, w := range g.Words {
			if !seen[w] {
				seen[w] = true
				all = append(all, w)
			}
		}
	}
	return all
}

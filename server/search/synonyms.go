package search

import (
	"fmt"
	"slices"
)

// Synonyms holds groups of words that queries treat as equivalent. It is append-only.
type Synonyms struct {
	groups  map[string]*SynonymGroup
	order   []*SynonymGroup // in creation order
	byWord  map[string][]*SynonymGroup
	words   []string // keys of byWord in insertion order
	members int      // sum of all group sizes
	bytes   int64
}

// SynonymGroup is a named group of synonyms. A copy may be read on any goroutine.
type SynonymGroup struct {
	Name  string
	Words []string
}

// Limits on words per group and per index. A query searches for every synonym, and FT.SYNDUMP returns
// them all without yielding.
const (
	maxGroupWords = 1000
	maxSynonyms   = 100000
)

// Fits returns an error if adding the given number of words to a group would exceed a limit.
func (s *Synonyms) Fits(group string, words int) error {
	if g := s.groups[group]; words > maxGroupWords || g != nil && len(g.Words)+words > maxGroupWords {
		return fmt.Errorf("A synonym group can have at most %d words", maxGroupWords)
	}
	if s.members+words > maxSynonyms {
		return fmt.Errorf("The synonym groups of an index can have at most %d words", maxSynonyms)
	}
	return nil
}

// Add adds words to a group, creating it if needed.
func (s *Synonyms) Add(group string, words [][]byte) {
	if s.groups == nil {
		s.groups, s.byWord = make(map[string]*SynonymGroup), make(map[string][]*SynonymGroup)
	}
	g := s.groups[group]
	if g == nil {
		g = &SynonymGroup{Name: group}
		s.groups[group], s.order = g, append(s.order, g)
		s.bytes += int64(len(group)) + 100
	}
	for _, w := range words {
		name := string(truncateTerm(lower(w)))
		all := s.byWord[name]
		if slices.Contains(all, g) {
			continue
		}
		if all == nil {
			s.words = append(s.words, name)
		}
		s.byWord[name], g.Words = append(all, g), append(g.Words, name)
		s.members++
		s.bytes += int64(len(name)) + 100
	}
}

// Memory returns the approximate size of the groups in bytes.
func (s *Synonyms) Memory() int64 { return s.bytes }

// Groups returns a snapshot of the groups in creation order.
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
		visit(w, s.byWord[w])
	}
}

// count returns an upper bound on the number of synonyms of word.
func (s *Synonyms) count(word string) (n int) {
	for _, g := range s.byWord[word] {
		n += len(g.Words)
	}
	return n
}

// expand returns the synonyms of word, excluding word itself.
func (s *Synonyms) expand(word string) (all []string) {
	if s.byWord[word] == nil {
		return nil
	}
	seen := map[string]bool{word: true}
	for _, g := range s.byWord[word] {
		for _, w := range g.Words {
			if !seen[w] {
				seen[w] = true
				all = append(all, w)
			}
		}
	}
	return all
}

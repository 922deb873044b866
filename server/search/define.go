package search

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// words are the arguments of a command that are left to read.
type words struct{ left [][]byte }

// take returns the next word if it is w, in any case.
func (a *words) take(w string) bool {
	if len(a.left) > 0 && len(a.left[0]) == len(w) && strings.EqualFold(string(a.left[0]), w) {
		a.left = a.left[1:]
		return true
	}
	return false
}

func (a *words) next() (w string, ok bool) {
	if len(a.left) == 0 {
		return "", false
	}
	w, a.left = string(a.left[0]), a.left[1:]
	return w, true
}

// value reads the word behind an option.
func (a *words) value(option string) (string, error) {
	if w, ok := a.next(); ok {
		return w, nil
	}
	return "", fmt.Errorf("Bad arguments for %s: Expected an argument, but none provided", option)
}

func (a *words) number(option string, least, most float64) (float64, error) {
	w, err := a.value(option)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseFloat(w, 64)
	if err != nil {
		return 0, fmt.Errorf("Bad arguments for %s: Could not convert argument to expected type", option)
	}
	if !(n >= least && n <= most) { // NaN is neither
		return 0, fmt.Errorf("Bad arguments for %s: Value is outside acceptable bounds", option)
	}
	return n, nil
}

// list reads a count, and then that many words.
func (a *words) list(option string) ([]string, error) {
	n, err := a.number(option, 0, float64(len(a.left)-1))
	if err != nil {
		return nil, err
	}
	all := make([]string, int(n))
	for i := range all {
		all[i], _ = a.next()
	}
	return all, nil
}

// temporaryMost is the longest time of TEMPORARY, in seconds: a hundred years.
const temporaryMost = 100 * 366 * 86400

// ParseDefinition reads what follows the name in FT.CREATE.
func ParseDefinition(args [][]byte) (*Definition, error) {
	a := &words{args}
	d := &Definition{Language: "english", Score: 1, Synonyms: new(Synonyms)}
	for !a.take("SCHEMA") {
		if len(a.left) == 0 {
			return nil, fmt.Errorf("No schema found")
		}
		known, err := d.option(a)
		if err != nil {
			return nil, err
		}
		if !known {
			return nil, fmt.Errorf("Unknown argument `%s`", a.left[0])
		}
	}
	if d.Filter != "" {
		var err error
		if d.filter, err = ParseExpression(d.Filter); err != nil {
			return nil, err
		}
	}
	if d.Prefixes == nil {
		d.Prefixes = [][]byte{{}}
	}
	if d.StopWords == nil {
		d.StopWords = stopWords(strings.Fields(defaultStopWords))
	}
	if len(a.left) == 0 {
		return nil, fmt.Errorf("Fields arguments are missing")
	}
	return d, d.addFields(a)
}

// option reads one option that stands before the schema.
func (d *Definition) option(a *words) (known bool, err error) {
	flags := map[string]*bool{"MAXTEXTFIELDS": &d.MaxTextFields, "NOOFFSETS": &d.NoOffsets, "NOHL": &d.NoHighlight,
		"NOFIELDS": &d.NoFields, "NOFREQS": &d.NoFrequencies, "SKIPINITIALSCAN": &d.SkipScan}
	texts := map[string]*string{"FILTER": &d.Filter, "LANGUAGE_FIELD": &d.LanguageField, "SCORE_FIELD": &d.ScoreField,
		"PAYLOAD_FIELD": &d.PayloadField}
	name := strings.ToUpper(string(a.left[0]))
	if flag := flags[name]; flag != nil {
		a.left = a.left[1:]
		*flag = true
		return true, nil
	}
	if text := texts[name]; text != nil {
		a.left = a.left[1:]
		*text, err = a.value(name)
		return true, err
	}
	return d.valued(a)
}

func (d *Definition) valued(a *words) (known bool, err error) {
	switch {
	case a.take("ON"):
		what, err := a.value("ON")
		if d.JSON = strings.EqualFold(what, "JSON"); err == nil && !d.JSON && !strings.EqualFold(what, "HASH") {
			err = fmt.Errorf("Invalid rule type: %s", what)
		}
		return true, err
	case a.take("PREFIX"):
		prefixes, err := a.list("PREFIX")
		for _, p := range prefixes {
			d.Prefixes = append(d.Prefixes, []byte(p))
		}
		return true, err
	case a.take("LANGUAGE"):
		if d.Language, err = a.value("LANGUAGE"); err == nil {
			if _, ok := stemmer(d.Language); !ok {
				err = fmt.Errorf("Invalid language: %s", d.Language)
			}
		}
		d.Language = strings.ToLower(d.Language)
	case a.take("SCORE"):
		d.Score, err = a.number("SCORE", 0, 1)
	case a.take("TEMPORARY"):
		n, e := a.number("TEMPORARY", 0, temporaryMost)
		d.Temporary, err = int64(n), e
	case a.take("STOPWORDS"):
		d.OwnStopWords, err = a.list("STOPWORDS")
		d.StopWords = stopWords(d.OwnStopWords)
	case a.take("INDEXALL"):
		if d.IndexAll, err = a.value("INDEXALL"); err == nil && !strings.EqualFold(d.IndexAll, "ENABLE") && !strings.EqualFold(d.IndexAll, "DISABLE") {
			err = fmt.Errorf("Invalid argument for INDEXALL, use ENABLE/DISABLE")
		}
	default:
		return false, nil
	}
	return true, err
}

// addFields reads fields until the end.
func (d *Definition) addFields(a *words) error {
	for len(a.left) > 0 {
		f, err := d.field(a)
		if err != nil {
			return err
		}
		if d.Field(f.Name) >= 0 {
			return fmt.Errorf("Duplicate field in schema - %s", f.Name)
		}
		if d.Fields = append(d.Fields, f); len(d.Fields) > maxFields {
			return fmt.Errorf("Schema is limited to %d fields", maxFields)
		}
	}
	if d.count(Text) > textFieldsMost {
		return fmt.Errorf("Schema is limited to %d TEXT fields", textFieldsMost)
	}
	return nil
}

func (d *Definition) field(a *words) (f Field, err error) {
	f.Path, _ = a.next()
	f.Name = f.Path
	if a.take("AS") {
		if f.Name, err = a.value("AS"); err != nil {
			return f, err
		}
	}
	f.Weight = 1
	switch {
	case a.take("TEXT"):
		f.Type = Text
	case a.take("TAG"):
		if f.Type = Tag; !d.JSON {
			f.Separator = ','
		}
	case a.take("NUMERIC"):
		f.Type = Numeric
	case a.take("GEO"):
		f.Type = Geo
	case a.take("VECTOR"):
		f.Type = Vector
		f.Vector, err = parseVectorSpec(a)
	case a.take("GEOSHAPE"):
		f.Type = GeoShape
		if f.Flat = a.take("FLAT"); !f.Flat {
			a.take("SPHERICAL")
		}
	default:
		t, _ := a.next()
		err = fmt.Errorf("Invalid field type for field `%s`: %s", f.Name, t)
	}
	if err == nil {
		err = f.options(a)
	}
	return f, err
}

// flag reads an option that is a single word.
func (f *Field) flag(a *words) bool {
	switch {
	case a.take("SORTABLE"):
		f.Sortable = true
	case a.take("UNF"):
		f.Unnormalized = true
	case a.take("NOINDEX"):
		f.NoIndex = true
	case a.take("INDEXMISSING"):
		f.IndexMissing = true
	case f.Type <= Tag && a.take("INDEXEMPTY"):
		f.IndexEmpty = true
	case f.Type <= Tag && a.take("WITHSUFFIXTRIE"):
		f.SuffixTrie = true
	case f.Type == Text && a.take("NOSTEM"):
		f.NoStem = true
	case f.Type == Tag && a.take("CASESENSITIVE"):
		f.CaseSensitive = true
	default:
		return false
	}
	return true
}

// options reads the options that have values, and flags between them.
func (f *Field) options(a *words) (err error) {
	for err == nil {
		switch {
		case f.Type == Text && a.take("WEIGHT"):
			f.Weight, err = a.number("WEIGHT", 0, 1e9)
		case f.Type == Text && a.take("PHONETIC"):
			if f.Phonetic = slices.ContainsFunc([]string{"dm:en", "dm:fr", "dm:pt", "dm:es"}, a.take); !f.Phonetic {
				err = fmt.Errorf("Bad arguments for PHONETIC: the matcher is dm:en, dm:fr, dm:pt or dm:es")
			}
		case f.Type == Tag && a.take("SEPARATOR"):
			var s string
			if s, err = a.value("SEPARATOR"); err == nil && len(s) != 1 {
				return fmt.Errorf("Tag separator must be a single character, got `%s`", s)
			} else if err == nil {
				f.Separator = s[0]
			}
		case f.flag(a):
		default:
			return nil
		}
	}
	return err
}

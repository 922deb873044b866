package search

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// argReader consumes the arguments of a command.
type argReader struct{ rest [][]byte }

// accept consumes the next argument if it equals w, ignoring case, and reports whether it did.
func (a *argReader) accept(w string) bool {
	if len(a.rest) > 0 && len(a.rest[0]) == len(w) && strings.EqualFold(string(a.rest[0]), w) {
		a.rest = a.rest[1:]
		return true
	}
	return false
}

func (a *argReader) next() (w string, ok bool) {
	if len(a.rest) == 0 {
		return "", false
	}
	w, a.rest = string(a.rest[0]), a.rest[1:]
	return w, true
}

// value consumes the argument of an option.
func (a *argReader) value(option string) (string, error) {
	if w, ok := a.next(); ok {
		return w, nil
	}
	return "", fmt.Errorf("Bad arguments for %s: Expected an argument, but none provided", option)
}

func (a *argReader) number(option string, lo, hi float64) (float64, error) {
	w, err := a.value(option)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseFloat(w, 64)
	if err != nil {
		return 0, fmt.Errorf("Bad arguments for %s: Could not convert argument to expected type", option)
	}
	if !(n >= lo && n <= hi) { // also rejects NaN
		return 0, fmt.Errorf("Bad arguments for %s: Value is outside acceptable bounds", option)
	}
	return n, nil
}

// list consumes a count followed by that many arguments.
func (a *argReader) list(option string) ([]string, error) {
	n, err := a.number(option, 0, float64(len(a.rest)-1))
	if err != nil {
		return nil, err
	}
	all := make([]string, int(n))
	for i := range all {
		all[i], _ = a.next()
	}
	return all, nil
}

// maxTemporarySeconds limits TEMPORARY to 100 years.
const maxTemporarySeconds = 100 * 366 * 86400

// ParseDefinition parses the FT.CREATE arguments after the index name.
func ParseDefinition(args [][]byte) (*Definition, error) {
	a := &argReader{args}
	d := &Definition{Language: "english", Score: 1, Synonyms: new(Synonyms)}
	for !a.accept("SCHEMA") {
		if len(a.rest) == 0 {
			return nil, fmt.Errorf("No schema found")
		}
		known, err := d.parseOption(a)
		if err != nil {
			return nil, err
		}
		if !known {
			return nil, fmt.Errorf("Unknown argument `%s`", a.rest[0])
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
	if len(a.rest) == 0 {
		return nil, fmt.Errorf("Fields arguments are missing")
	}
	return d, d.addFields(a)
}

// parseOption parses one index option that precedes SCHEMA.
func (d *Definition) parseOption(a *argReader) (known bool, err error) {
	flags := map[string]*bool{"MAXTEXTFIELDS": &d.MaxTextFields, "NOOFFSETS": &d.NoOffsets, "NOHL": &d.NoHighlight,
		"NOFIELDS": &d.NoFields, "NOFREQS": &d.NoFrequencies, "SKIPINITIALSCAN": &d.SkipScan}
	texts := map[string]*string{"FILTER": &d.Filter, "LANGUAGE_FIELD": &d.LanguageField, "SCORE_FIELD": &d.ScoreField,
		"PAYLOAD_FIELD": &d.PayloadField}
	name := strings.ToUpper(string(a.rest[0]))
	if flag := flags[name]; flag != nil {
		a.rest = a.rest[1:]
		*flag = true
		return true, nil
	}
	if text := texts[name]; text != nil {
		a.rest = a.rest[1:]
		*text, err = a.value(name)
		return true, err
	}
	return d.parseValueOption(a)
}

func (d *Definition) parseValueOption(a *argReader) (known bool, err error) {
	switch {
	case a.accept("ON"):
		keyType, err := a.value("ON")
		if d.JSON = strings.EqualFold(keyType, "JSON"); err == nil && !d.JSON && !strings.EqualFold(keyType, "HASH") {
			err = fmt.Errorf("Invalid rule type: %s", keyType)
		}
		return true, err
	case a.accept("PREFIX"):
		prefixes, err := a.list("PREFIX")
		for _, p := range prefixes {
			d.Prefixes = append(d.Prefixes, []byte(p))
		}
		return true, err
	case a.accept("LANGUAGE"):
		if d.Language, err = a.value("LANGUAGE"); err == nil {
			if _, ok := stemmer(d.Language); !ok {
				err = fmt.Errorf("Invalid language: %s", d.Language)
			}
		}
		d.Language = strings.ToLower(d.Language)
	case a.accept("SCORE"):
		d.Score, err = a.number("SCORE", 0, 1)
	case a.accept("TEMPORARY"):
		n, e := a.number("TEMPORARY", 0, maxTemporarySeconds)
		d.Temporary, err = int64(n), e
	case a.accept("STOPWORDS"):
		d.OwnStopWords, err = a.list("STOPWORDS")
		d.StopWords = stopWords(d.OwnStopWords)
	case a.accept("INDEXALL"):
		if d.IndexAll, err = a.value("INDEXALL"); err == nil && !strings.EqualFold(d.IndexAll, "ENABLE") && !strings.EqualFold(d.IndexAll, "DISABLE") {
			err = fmt.Errorf("Invalid argument for INDEXALL, use ENABLE/DISABLE")
		}
	default:
		return false, nil
	}
	return true, err
}

// addFields parses the remaining arguments as field definitions.
func (d *Definition) addFields(a *argReader) error {
	for len(a.rest) > 0 {
		f, err := d.parseField(a)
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
	if d.count(Text) > maxTextFields {
		return fmt.Errorf("Schema is limited to %d TEXT fields", maxTextFields)
	}
	return nil
}

func (d *Definition) parseField(a *argReader) (f Field, err error) {
	f.Path, _ = a.next()
	f.Name = f.Path
	if a.accept("AS") {
		if f.Name, err = a.value("AS"); err != nil {
			return f, err
		}
	}
	f.Weight = 1
	switch {
	case a.accept("TEXT"):
		f.Type = Text
	case a.accept("TAG"):
		if f.Type = Tag; !d.JSON {
			f.Separator = ','
		}
	case a.accept("NUMERIC"):
		f.Type = Numeric
	case a.accept("GEO"):
		f.Type = Geo
	case a.accept("VECTOR"):
		f.Type = Vector
		f.Vector, err = parseVectorSpec(a)
	case a.accept("GEOSHAPE"):
		f.Type = GeoShape
		if f.Flat = a.accept("FLAT"); !f.Flat {
			a.accept("SPHERICAL")
		}
	default:
		t, _ := a.next()
		err = fmt.Errorf("Invalid field type for field `%s`: %s", f.Name, t)
	}
	if err == nil {
		err = f.parseOptions(a)
	}
	return f, err
}

// parseFlag parses a field option that takes no value.
func (f *Field) parseFlag(a *argReader) bool {
	switch {
	case a.accept("SORTABLE"):
		f.Sortable = true
	case a.accept("UNF"):
		f.Unnormalized = true
	case a.accept("NOINDEX"):
		f.NoIndex = true
	case a.accept("INDEXMISSING"):
		f.IndexMissing = true
	case f.Type <= Tag && a.accept("INDEXEMPTY"):
		f.IndexEmpty = true
	case f.Type <= Tag && a.accept("WITHSUFFIXTRIE"):
		f.SuffixTrie = true
	case f.Type == Text && a.accept("NOSTEM"):
		f.NoStem = true
	case f.Type == Tag && a.accept("CASESENSITIVE"):
		f.CaseSensitive = true
	default:
		return false
	}
	return true
}

// parseOptions parses all options and flags of a field.
func (f *Field) parseOptions(a *argReader) (err error) {
	for err == nil {
		switch {
		case f.Type == Text && a.accept("WEIGHT"):
			f.Weight, err = a.number("WEIGHT", 0, 1e9)
		case f.Type == Text && a.accept("PHONETIC"):
			if f.Phonetic = slices.ContainsFunc([]string{"dm:en", "dm:fr", "dm:pt", "dm:es"}, a.accept); !f.Phonetic {
				err = fmt.Errorf("Bad arguments for PHONETIC: the matcher must be dm:en, dm:fr, dm:pt or dm:es")
			}
		case f.Type == Tag && a.accept("SEPARATOR"):
			var s string
			if s, err = a.value("SEPARATOR"); err == nil && len(s) != 1 {
				return fmt.Errorf("Tag separator must be a single character, got `%s`", s)
			} else if err == nil {
				f.Separator = s[0]
			}
		case f.parseFlag(a):
		default:
			return nil
		}
	}
	return err
}

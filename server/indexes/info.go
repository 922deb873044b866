package indexes

import (
	"cmp"
	"strings"

	"github.com/vedette-ha/vedette/internal/bit"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/search"
)

// writePairs writes a map whose values are numbers or texts.
func writePairs(o *resp.Writer, all ...any) {
	for i := 0; i < len(all); i += 2 {
		o.BulkString(all[i].(string))
		switch v := all[i+1].(type) {
		case string:
			o.BulkString(v)
		case int:
			o.Int(int64(v))
		case int64:
			o.Int(v)
		case float64:
			o.Double(v)
		case []string:
			o.Array(len(v))
			for _, w := range v {
				o.BulkString(w)
			}
		}
	}
}

// FT.INFO index
func (s *Set) cmdFTInfo(ctx *command.Ctx) error {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err != nil {
		return err
	}
	s.host.InSlices(ctx, s.follow, func() error {
		if s.byName[ix.name] != ix {
			return errNoIndex
		}
		s.writeInfo(ctx.Out, ix)
		return nil
	})
	return nil
}

func (s *Set) writeInfo(o *resp.Writer, ix *index) {
	st := ix.Stats()
	const mb = 1 << 20
	megabytes := func(n int64) float64 { return float64(n) / mb }
	each := func(sum, n int) float64 { return float64(sum) / float64(max(n, 1)) }
	own := bit.Of(ix.OwnStopWords != nil)
	o.Map(34 + own)
	writePairs(o, "index_name", ix.name, "index_options", ix.optionWords())
	ix.writeDefinition(o)
	o.BulkString("attributes")
	o.Array(len(ix.Fields))
	for i := range ix.Fields {
		writeAttribute(o, &ix.Fields[i])
	}
	writePairs(o, "num_docs", st.Documents, "max_doc_id", st.Versions, "num_terms", st.Terms, "num_records", st.Postings,
		"inverted_sz_mb", megabytes(st.Lists), "vector_index_sz_mb", megabytes(st.Vectors),
		"total_inverted_index_blocks", st.Terms, "offset_vectors_sz_mb", 0.0,
		"doc_table_size_mb", megabytes(st.Table), "sortable_values_size_mb", megabytes(st.Columns), "key_table_size_mb", 0.0,
		"tag_overhead_sz_mb", 0.0, "text_overhead_sz_mb", 0.0, "total_index_memory_sz_mb", megabytes(ix.Memory()), "geoshapes_sz_mb", 0.0,
		"records_per_doc_avg", each(st.Postings, st.Documents), "bytes_per_record_avg", each(int(st.Lists), st.Postings),
		"offsets_per_term_avg", 0.0, "offset_bits_per_record_avg", 0.0,
		"hash_indexing_failures", ix.Failures.Count, "total_indexing_time", float64(ix.took.Microseconds())/1000,
		"indexing", bit.Of(ix.scans || ix.Unlinked()), "percent_indexed", s.shareIndexed(ix), "number_of_uses", ix.uses, "cleaning", bit.Of(ix.Dirty()))
	o.BulkString("gc_stats")
	o.Map(8) // clients read the first seven by position
	writePairs(o, "bytes_collected", 0, "total_ms_run", 0, "total_cycles", 0, "average_cycle_time_ms", 0.0, "last_run_time_ms", 0,
		"gc_numeric_trees_missed", 0, "gc_blocks_denied", 0, "dead_documents", st.Dead)
	o.BulkString("cursor_stats")
	o.Map(4)
	writePairs(o, "global_idle", 0, "global_total", 0, "index_capacity", maxCursors, "index_total", ix.cursors)
	if own == 1 {
		writePairs(o, "stopwords_list", ix.OwnStopWords)
	}
	o.BulkString("dialect_stats")
	o.Map(4)
	writePairs(o, "dialect_1", bit.Of(ix.dialects[1]), "dialect_2", bit.Of(ix.dialects[2]), "dialect_3", bit.Of(ix.dialects[3]), "dialect_4", bit.Of(ix.dialects[4]))
	ix.writeFailures(o)
}

// shareIndexed is how far the first scan of an index has come.
func (s *Set) shareIndexed(ix *index) float64 {
	if !ix.scans && !ix.Unlinked() {
		return 1
	}
	return min(float64(ix.scanned)/float64(max(s.space.DB(DB).Len(), 1)), 0.99)
}

func (ix *index) optionWords() []string {
	words := []string{}
	for _, f := range []struct {
		on   bool
		word string
	}{{ix.NoFrequencies, "NOFREQS"}, {ix.NoFields, "NOFIELDS"}, {ix.NoOffsets, "NOOFFSETS"}, {ix.NoHighlight, "NOHL"}, {ix.MaxTextFields, "MAXTEXTFIELDS"}} {
		if f.on {
			words = append(words, f.word)
		}
	}
	return words
}

// writeDefinition writes what documents are indexed. Clients of RESP2 read it by position.
func (ix *index) writeDefinition(o *resp.Writer) {
	kind := "HASH"
	if ix.JSON {
		kind = "JSON"
	}
	prefixes := make([]string, len(ix.Prefixes))
	for i, p := range ix.Prefixes {
		prefixes[i] = string(p)
	}
	all := []any{"key_type", kind, "prefixes", prefixes}
	add := func(name, value string) {
		if value != "" {
			all = append(all, name, value)
		}
	}
	add("filter", ix.Filter)
	if ix.Language != "english" {
		add("default_language", ix.Language)
	}
	add("language_field", ix.LanguageField)
	all = append(all, "default_score", ix.Score)
	add("score_field", ix.ScoreField)
	add("payload_field", ix.PayloadField)
	all = append(all, "indexes_all", map[bool]string{true: "true", false: "false"}[strings.EqualFold(ix.IndexAll, "ENABLE")])
	o.BulkString("index_definition")
	o.Map(len(all) / 2)
	writePairs(o, all...)
}

func writeAttribute(o *resp.Writer, f *search.Field) {
	all := []any{"identifier", f.Path, "attribute", f.Name, "type", f.Type.String()}
	switch f.Type {
	case search.Text:
		all = append(all, "WEIGHT", f.Weight)
	case search.Tag:
		separator := ""
		if f.Separator != 0 {
			separator = string(f.Separator)
		}
		all = append(all, "SEPARATOR", separator)
	case search.Vector:
		all = append(all, f.Vector.Describe()...)
	case search.GeoShape:
		all = append(all, "coord_system", map[bool]string{true: "FLAT", false: "SPHERICAL"}[f.Flat])
	}
	flags := f.Flags()
	if o.RESP3 {
		o.Map(len(all)/2 + 1)
		writePairs(o, append(all, "flags", flags)...)
		return
	}
	o.Array(len(all) + len(flags))
	writePairs(o, all...)
	for _, w := range flags {
		o.BulkString(w)
	}
}

// writeFailures writes what could not be indexed, in all and by field.
func (ix *index) writeFailures(o *resp.Writer) {
	writeFailure(o, &ix.Failures.Failure)
	o.BulkString("field statistics")
	o.Array(len(ix.Fields))
	for i := range ix.Fields {
		o.Map(3)
		writePairs(o, "identifier", ix.Fields[i].Path, "attribute", ix.Fields[i].Name)
		writeFailure(o, &ix.Failures.Field[i])
	}
}

func writeFailure(o *resp.Writer, f *search.Failure) {
	o.BulkString("Index Errors")
	o.Map(3)
	writePairs(o, "indexing failures", f.Count, "last indexing error", cmp.Or(f.Text, "N/A"), "last indexing error key", cmp.Or(f.Key, "N/A"))
}

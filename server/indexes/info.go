package indexes

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/search"
)

// writePairs writes alternating names and values, without a map header.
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
	s.host.InSlices(ctx, s.indexChangedKeys, func() error {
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
	average := func(sum, n int) float64 { return float64(sum) / float64(max(n, 1)) }
	hasStopWords := bit.Of(ix.OwnStopWords != nil)
	o.Map(34 + hasStopWords)
	writePairs(o, "index_name", ix.name, "index_options", ix.optionNames())
	ix.writeDefinition(o)
	o.BulkString("attributes")
	o.Array(len(ix.Fields))
	for i := range ix.Fields {
		writeAttribute(o, &ix.Fields[i])
	}
	writePairs(o, "num_docs", st.Documents, "max_doc_id", st.Versions, "num_terms", st.Terms, "num_records", st.Postings,
		"inverted_sz_mb", megabytes(st.Lists), "vector_index_sz_mb", megabytes(st.Vectors),
		"total_inverted_index_blocks", st.Blocks, "offset_vectors_sz_mb", megabytes(int64(st.PlaceBits))/8,
		"doc_table_size_mb", megabytes(st.Table), "sortable_values_size_mb", megabytes(st.Columns), "key_table_size_mb", megabytes(st.KeyTable),
		"tag_overhead_sz_mb", megabytes(st.Tags), "text_overhead_sz_mb", megabytes(st.Words),
		"total_index_memory_sz_mb", megabytes(ix.Memory()), "geoshapes_sz_mb", megabytes(st.Shapes),
		"records_per_doc_avg", average(st.Postings, st.Documents), "bytes_per_record_avg", average(int(st.Lists), st.Postings),
		"offsets_per_term_avg", average(st.Places, st.Postings), "offset_bits_per_record_avg", average(st.PlaceBits, st.Places),
		"hash_indexing_failures", ix.Failures.Count, "total_indexing_time", float64(ix.indexingTime.Microseconds())/1000,
		"indexing", bit.Of(ix.scanning || ix.Unlinked()), "percent_indexed", s.fractionIndexed(ix), "number_of_uses", ix.uses, "cleaning", bit.Of(ix.Dirty()))
	o.BulkString("gc_stats")
	o.Map(8) // keep the order: clients read the first seven fields by position
	writePairs(o, "bytes_collected", ix.Collected.Bytes, "total_ms_run", ix.gcTime.total.Milliseconds(), "total_cycles", ix.Collected.Cycles,
		"average_cycle_time_ms", average(int(ix.gcTime.total.Microseconds()), ix.Collected.Cycles)/1000,
		"last_run_time_ms", ix.gcTime.lastCycle.Milliseconds(),
		// RediSearch counts conflicts between its forked GC and writers here. Our GC runs on the event
		// loop, so there are none.
		"gc_numeric_trees_missed", 0, "gc_blocks_denied", 0, "dead_documents", st.Dead)
	o.BulkString("cursor_stats")
	o.Map(4)
	writePairs(o, "global_idle", s.idleCursors(), "global_total", len(s.cursors), "index_capacity", maxCursors, "index_total", ix.cursors)
	if hasStopWords == 1 {
		writePairs(o, "stopwords_list", ix.OwnStopWords)
	}
	o.BulkString("dialect_stats")
	o.Map(4)
	writePairs(o, "dialect_1", bit.Of(ix.dialects[1]), "dialect_2", bit.Of(ix.dialects[2]), "dialect_3", bit.Of(ix.dialects[3]), "dialect_4", bit.Of(ix.dialects[4]))
	ix.writeFailures(o)
}

// AppendInfo appends the fields of INFO search.
func (s *Set) AppendInfo(b []byte) []byte {
	var (
		documents, failures, cycles int
		vectors, collected          int64
		indexing, cleaning          time.Duration
		fields                      [search.GeoShape + 1]int
	)
	for _, ix := range s.all {
		documents, failures, cycles = documents+ix.Len(), failures+ix.Failures.Count, cycles+ix.Collected.Cycles
		vectors, collected = vectors+ix.Stats().Vectors, collected+ix.Collected.Bytes
		indexing, cleaning = indexing+ix.indexingTime, cleaning+ix.gcTime.total
		for i := range ix.Fields {
			fields[ix.Fields[i].Type]++
		}
	}
	b = info.Append(b, "search_number_of_indexes", len(s.all), "search_indexing", s.Building(), "search_total_num_docs_in_indexes", documents)
	for t, n := range fields {
		if name := search.Type(t).String(); n > 0 {
			b = info.Append(b, "search_fields_"+strings.ToLower(name), fmt.Sprintf("%s%s=%d", name[:1], strings.ToLower(name[1:]), n))
		}
	}
	mapped, _ := s.Footprint()
	return info.Append(b, "search_used_memory_indexes", s.Memory()-s.queryBytes, "search_used_memory_vector_index", vectors,
		"search_used_memory_queries", s.queryBytes, "search_mapped_memory", mapped, "search_total_indexing_time", indexing.Milliseconds(),
		"search_global_idle", s.idleCursors(), "search_global_total", len(s.cursors),
		"search_bytes_collected", collected, "search_total_cycles", cycles, "search_total_ms_run", cleaning.Milliseconds(),
		"search_total_queries_processed", s.counts.queries, "search_total_queries_timed_out", s.counts.timedOut,
		"search_total_queries_refused_loading", s.counts.refused, "search_errors_indexing_failures", failures)
}

// fractionIndexed returns the progress of the index build, from 0 to 1.
func (s *Set) fractionIndexed(ix *index) float64 {
	switch {
	case !ix.scanning && !ix.Unlinked():
		return 1
	case !ix.scanning: // only vector graph insertions remain
		return 0.99
	}
	return min(float64(ix.scanned)/float64(max(s.space.DB(DB).Len(), 1)), 0.99)
}

func (ix *index) optionNames() []string {
	names := []string{}
	for _, f := range []struct {
		on   bool
		word string
	}{{ix.NoFrequencies, "NOFREQS"}, {ix.NoFields, "NOFIELDS"}, {ix.NoOffsets, "NOOFFSETS"}, {ix.NoHighlight, "NOHL"}, {ix.MaxTextFields, "MAXTEXTFIELDS"}} {
		if f.on {
			names = append(names, f.word)
		}
	}
	return names
}

// writeDefinition writes the index_definition section. RESP2 clients read it by position.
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

// writeFailures writes the indexing failure statistics, overall and per field.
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

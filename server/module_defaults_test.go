package server

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
)

// New filters and time series use the master's configured defaults, even on replicas with a different
// configuration.
func TestModuleDefaults(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, replica := startServer(t, debug), startServer(t, debug)
	replica.replicaOf(master)
	ask := func(n *testServer, line string) string {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		reply, err := n.c.Do(t.Context(), args...)
		if err != nil {
			t.Errorf("%s: %v", line, err)
		}
		return flat(reply)
	}
	for _, line := range []string{"bf-initial-size 300", "bf-error-rate 0.001", "bf-expansion-factor 0", "cf-initial-size 1", "cf-bucket-size 4",
		"cf-max-iterations 7", "cf-expansion-factor 3", "ts-retention-policy 5000", "ts-chunk-size-bytes 64", "ts-duplicate-policy last",
		"ts-encoding uncompressed", "ts-ignore-max-time-diff 3", "ts-ignore-max-val-diff 0.5", "ts-compaction-policy sum:10m:1h;max:1s:0:5m"} {
		master.do("CONFIG SET " + line)
		name, value, _ := strings.Cut(line, " ")
		if got := ask(master, "CONFIG GET "+name); !strings.Contains(got, value) {
			t.Errorf("CONFIG GET %s: %s", name, got)
		}
	}
	for _, line := range []string{"BF.ADD b x", "CF.ADD c x", "TS.ADD s 1 2 LABELS kind x", "TS.ADD s 2 2.1", "TS.ADD s 14 5", "TS.CREATE t"} {
		master.do(line)
	}
	replica.waitInSync(master)
	for line, want := range map[string]string{
		"BF.INFO b CAPACITY":                       "[300]",
		"CF.INFO c":                                "[Size 64 Number of buckets 2 Number of filters 1 Number of items inserted 1 Number of items deleted 0 Bucket size 4 Expansion rate 4 Max iterations 7]",
		"TS.RANGE s - +":                           "[[1 2] [14 5]]",
		"TS.RANGE s_SUM_10 - +":                    "[[0 2]]",
		"TS.RANGE s_MAX_1000_5 - + LATEST":         "[[0 2] [5 5]]",
		"TS.MGET WITHLABELS FILTER time_bucket=10": "[[s_SUM_10 [[kind x] [aggregation SUM] [time_bucket 10]] [0 2]]]",
	} {
		for _, n := range []*testServer{master, replica} {
			if got := ask(n, line); got != want {
				t.Errorf("%s: %s, want %s", line, got, want)
			}
		}
	}
	if master.do("DEBUG DIGEST") != replica.do("DEBUG DIGEST") {
		t.Error("the replica differs")
	}
}

// flat formats a reply on one line.
func flat(v resp.Value) string {
	if len(v.Array) == 0 {
		return v.Text()
	}
	all := make([]string, len(v.Array))
	for i := range all {
		all[i] = flat(v.Array[i])
	}
	return "[" + strings.Join(all, " ") + "]"
}

package clients

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// formatResult formats the value or error of a go-redis command.
func formatResult(call any) string {
	out := reflect.ValueOf(call).MethodByName("Result").Call(nil)
	if err := out[1].Interface(); err != nil {
		return fmt.Sprint(err)
	}
	value := out[0]
	if value.Kind() == reflect.Slice && value.Type().Elem().Kind() == reflect.Pointer {
		values := make([]any, value.Len())
		for i := range values {
			if p := value.Index(i); !p.IsNil() {
				values[i] = p.Elem().Interface()
			}
		}
		return fmt.Sprint(values...)
	}
	return fmt.Sprint(value.Interface())
}

// The go-redis module methods not covered by TestModuleTypesFailOver return the expected values in
// RESP2 and RESP3.
func TestGoRedisModules(t *testing.T) {
	harness.Parallel(t)
	for protocol := 2; protocol <= 3; protocol++ {
		c := redis.NewClient(&redis.Options{Addr: harness.StartVedette(t).Addr(), Protocol: protocol})
		defer c.Close()
		for _, calls := range [][]struct {
			call any
			want string
		}{jsonCalls(t, c), seriesCalls(t, c), sketchCalls(t, c)} {
			for i, x := range calls {
				if got := formatResult(x.call); got != x.want {
					t.Errorf("RESP%d, call %d, %.200v\n returns %s\n not     %s", protocol, i, x.call, got, x.want)
				}
			}
		}
	}
}

type expected = struct {
	call any
	want string
}

func jsonCalls(t *testing.T, c *redis.Client) []expected {
	ctx := t.Context()
	return []expected{
		{c.JSONSetWithArgs(ctx, "d", "$", `{"v":[1,2.5],"s":"ab","o":{"x":1},"l":[3,4,5,"x"]}`, &redis.JSONSetArgsOptions{FPHA: redis.FPHATypeFP16}), "OK"},
		{c.JSONGet(ctx, "d", "$.v"), "[[1.0,2.5]]"},
		{c.JSONGetWithArgs(ctx, "d", &redis.JSONGetArgs{Indent: " ", Newline: "\n", Space: " "}, "$.o"), "[\n {\n  \"x\": 1\n }\n]"},
		{c.JSONSetMode(ctx, "d", "$.s", `"x"`, "NX"), "redis: nil"},
		{c.JSONArrIndex(ctx, "d", "$.l", 5), "[2]"},
		{c.JSONArrLen(ctx, "d", "$.l"), "[4]"},
		{c.JSONArrTrim(ctx, "d", "$.none"), "[]"},
		{c.Do(ctx, "JSON.ARRTRIM", "d", "$.none"), "ERR wrong number of arguments for 'json.arrtrim' command"},
		{c.JSONStrLen(ctx, "d", "$.*"), "<nil> 2 <nil> <nil>"},
		{c.JSONObjLen(ctx, "d", "$.*"), "<nil> <nil> 1 <nil>"},
		{c.JSONMSet(ctx, "d", "$.s", `"y"`, "e", "$", "[1]"), "OK"},
		{c.JSONMGet(ctx, "$", "e", "none"), "[[[1]] <nil>]"},
		{c.JSONClear(ctx, "d", "$.l"), "1"},
		{c.JSONForget(ctx, "d", "$"), "1"},
	}
}

func seriesCalls(t *testing.T, c *redis.Client) []expected {
	ctx := t.Context()
	return []expected{
		{c.TSCreateWithArgs(ctx, "s", &redis.TSOptions{Retention: 1000, ChunkSize: 128, Labels: map[string]string{"k": "x"}}), "OK"},
		{c.TSAlter(ctx, "s", &redis.TSAlterOptions{Retention: 0, DuplicatePolicy: "SUM"}), "OK"},
		{c.TSMAdd(ctx, [][]any{{"s", 10, 1.5}, {"s", 20, 2}, {"s", 30, 3}}), "[10 20 30]"},
		{c.TSAddWithArgs(ctx, "s", 30, 1, &redis.TSOptions{}), "30"},
		{c.TSGet(ctx, "s"), "{30 4}"},
		{c.TSRange(ctx, "s", 0, 25), "[{10 1.5} {20 2}]"},
		{c.TSRevRange(ctx, "s", 0, 25), "[{20 2} {10 1.5}]"},
		{c.TSRead(ctx, "s", 20), "[{20 2} {30 4}]"},
		{c.TSRead(ctx, "s", "+"), "[{30 4}]"},
		{c.TSQueryIndex(ctx, []string{"k=x"}), "[s]"},
		{c.TSQueryLabels(ctx, nil), "[k]"},
		{c.TSQueryLabelValues(ctx, "k", nil), "[x]"},
		{c.TSDecrByWithArgs(ctx, "counter", 1, &redis.TSIncrDecrOptions{Timestamp: 5}), "5"},
		{c.TSDel(ctx, "s", 10, 20), "2"},
	}
}

func sketchCalls(t *testing.T, c *redis.Client) []expected {
	ctx := t.Context()
	return []expected{
		{c.BFReserveWithArgs(ctx, "b", &redis.BFReserveOptions{Capacity: 100, Error: 0.01, Expansion: 4}), "OK"},
		{c.BFAdd(ctx, "b", "x"), "true"},
		{c.BFMAdd(ctx, "b", "x", "y"), "[false true]"},
		{c.BFExists(ctx, "b", "x"), "true"},
		{c.BFCard(ctx, "b"), "2"},
		{c.BFInfoCapacity(ctx, "b"), "{100 0 0 0 0}"},
		{c.BFInfoExpansion(ctx, "b"), "{0 0 0 0 4}"},
		{c.CFReserveWithArgs(ctx, "f", &redis.CFReserveOptions{Capacity: 100, BucketSize: 4, MaxIterations: 10, Expansion: 2}), "OK"},
		{c.CFInsert(ctx, "f", &redis.CFInsertOptions{NoCreate: true}, "x", "y"), "[true true]"},
		{c.CFInsertNX(ctx, "f", &redis.CFInsertOptions{}, "x", "z"), "[0 1]"},
		{c.CFAddNX(ctx, "f", "x"), "false"},
		{c.CFCount(ctx, "f", "x"), "1"},
		{c.CFMExists(ctx, "f", "x", "q"), "[true false]"},
		{c.CMSInitByProb(ctx, "m", 0.01, 0.01), "OK"},
		{c.CMSInitByProb(ctx, "n", 0.01, 0.01), "OK"},
		{c.CMSIncrBy(ctx, "m", "a", 3), "[3]"},
		{c.CMSMergeWithWeight(ctx, "n", map[string]int64{"m": 2}), "OK"},
		{c.CMSQuery(ctx, "n", "a", "b"), "[6 0]"},
		{c.TopKReserve(ctx, "t", 2), "OK"},
		{c.TopKIncrBy(ctx, "t", "a", 3, "b", 2), "[ ]"},
		{c.TopKQuery(ctx, "t", "a", "c"), "[true false]"},
		{c.TopKCount(ctx, "t", "a"), "[3]"},
		{c.TopKListWithCount(ctx, "t"), "map[a:3 b:2]"},
		{c.TDigestCreate(ctx, "g"), "OK"},
		{c.TDigestAdd(ctx, "g", 1, 2, 3, 4), "OK"},
		{c.TDigestQuantile(ctx, "g", 0, 0.5, 1), "[1 3 4]"},
		{c.TDigestRank(ctx, "g", 0, 2, 9), "[-1 1 4]"},
		{c.TDigestRevRank(ctx, "g", 0, 2, 9), "[4 2 -1]"},
		{c.TDigestByRank(ctx, "g", 0, 4), "[1 +Inf]"},
		{c.TDigestByRevRank(ctx, "g", 0, 4), "[4 -Inf]"},
		{c.TDigestTrimmedMean(ctx, "g", 0.25, 0.75), "2.5"},
		{c.TDigestMerge(ctx, "h", &redis.TDigestMergeOptions{Compression: 50}, "g"), "OK"},
		{c.TDigestMin(ctx, "h"), "1"},
		{c.TDigestMax(ctx, "h"), "4"},
		{c.TDigestReset(ctx, "g"), "OK"},
		{c.TDigestMin(ctx, "g"), "NaN"},
	}
}

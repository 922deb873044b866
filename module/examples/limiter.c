// LIMITER.HIT key limit window is a rate limiter that allows limit events per window milliseconds.
// It approximates a sliding window from two fixed windows, using 24 bytes per key for any limit.
// The reply has three integers: allowed (1 or 0), the remaining quota, and the retry delay in
// milliseconds.

#include "../vedette.h"

VEDETTE_LINE({"module":"limiter","version":1});
VEDETTE_LINE({"type":"vdlimiter","version":0});
VEDETTE_LINE({"name":"LIMITER.HIT","summary":"Counts an event, unless there were too many in a window of time.",
	"arity":4,"flags":["WRITE","DENYOOM","FAST"],"key_specs":[{"flags":["RW","ACCESS","UPDATE"],
	"begin_search":{"index":{"pos":1}},"find_keys":{"range":{"lastkey":0,"step":1,"limit":0}}}],
	"arguments":[{"name":"key","type":"key","key_spec_index":0},{"name":"limit","type":"integer"},{"name":"window","type":"integer"}]});

struct state {
	uint64_t window; // index of the current window since the Unix epoch
	uint64_t now;    // events in the current window
	uint64_t before; // events in the previous window
};

// Sets a TTL, so that keys with only old windows expire.
static void expire(vedette_word key, uint64_t ms) {
	static uint8_t words[4096];
	char digits[20];
	int at = sizeof digits;
	do
		digits[--at] = '0' + ms % 10;
	while (ms /= 10);
	uint8_t *end = vedette_add(words, "PEXPIRE", 7);
	end = vedette_add(vedette_add(end, key.data, key.len), digits + at, sizeof digits - at);
	vedette_call(words, end - words, 0, 0);
}

VEDETTE_COMMAND("limiter.hit")
void hit(void) {
	static uint8_t buf[4000];
	vedette_word w[4];
	uint64_t limit, window;
	if (vedette_words(w, 4, buf, sizeof buf) < 0)
		return;
	if (!vedette_number(w[2], &limit) || !vedette_number(w[3], &window) || limit > 1000000000 || window == 0 || window > 1000000000) {
		vedette_reply_error("ERR limit and window must be numbers up to 1000000000");
		return;
	}
	int32_t value = vedette_open(w[1].data, w[1].len, 0);
	if (value < 0)
		return;
	struct state s = {0};
	vedette_get(value, "", 0, &s, sizeof s);
	uint64_t now = vedette_now(), number = now / window, left = window - now % window;
	int is_new = s.window != number;
	if (is_new)
		s = (struct state){number, 0, s.window + 1 == number ? s.now : 0};
	uint64_t used = s.now + s.before * left / window;
	int allowed = used < limit;
	if (allowed) {
		s.now++, used++;
		vedette_put(value, "", 0, &s, sizeof s);
		if (is_new)
			expire(w[1], window + left);
	}
	vedette_reply_array(3);
	vedette_reply_int(allowed);
	vedette_reply_int(limit - used);
	vedette_reply_int(allowed ? 0 : s.before > 0 && s.now < limit ? window / s.before + 1 : left);
}

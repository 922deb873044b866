// KEY.DELIF key value deletes a string key only if it has the given value. This compare-and-delete
// ensures that a lock is released only by its holder.

#include "../vedette.h"

VEDETTE_LINE({"module":"delif","version":1});
VEDETTE_LINE({"name":"KEY.DELIF","summary":"Deletes a string if it has a certain value.","arity":3,"flags":["WRITE","FAST"],
	"key_specs":[{"flags":["RW","ACCESS","DELETE"],"begin_search":{"index":{"pos":1}},"find_keys":{"range":{"lastkey":0,"step":1,"limit":0}}}],
	"arguments":[{"name":"key","type":"key","key_spec_index":0},{"name":"value","type":"string"}]});

static uint8_t args[32 << 10], words[32 << 10], reply[32 << 10];

VEDETTE_COMMAND("key.delif")
void delif(void) {
	vedette_word w[3];
	if (vedette_words(w, 3, args, sizeof args) < 0)
		return;
	uint8_t *end = vedette_add(vedette_add(words, "GET", 3), w[1].data, w[1].len);
	uint32_t len = vedette_call(words, end - words, reply, sizeof reply);
	if (reply[0] == '-') { // for example WRONGTYPE
		vedette_reply('-', reply + 1, len - 3);
		return;
	}
	// The reply is a bulk string: $<length> CRLF <value> CRLF.
	uint32_t at = 0;
	while (at < sizeof reply && reply[at++] != '\n')
		;
	int equal = reply[0] == '$' && reply[1] != '-' && len == at + w[2].len + 2;
	for (uint32_t i = 0; equal && i < w[2].len; i++)
		equal = reply[at + i] == w[2].data[i];
	if (equal) {
		end = vedette_add(vedette_add(words, "DEL", 3), w[1].data, w[1].len);
		vedette_call(words, end - words, 0, 0);
	}
	vedette_reply_int(equal);
}

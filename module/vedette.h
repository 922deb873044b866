// Commands of one's own for a Vedette server, in C. docs/modules.md explains it.
//
//   clang --target=wasm32 -Os -mbulk-memory -nostdlib -Wl,--no-entry -o limiter.wasm limiter.c

#ifndef VEDETTE_H
#define VEDETTE_H

#include <stdint.h>

// VEDETTE_LINE is a line of the module's description: {"module": …}, {"type": …} or a command.
#define VEDETTE_LINE(...) VEDETTE_TEXT(#__VA_ARGS__)
#define VEDETTE_TEXT(text) VEDETTE_SECTION(text)
#define VEDETTE_SECTION(text) \
	__asm__(".section .custom_section.vedette,\"\",@\n.ascii " #text "\n.ascii \"\\n\"\n")

// VEDETTE_COMMAND makes a function without parameters the command of that name, in small letters.
#define VEDETTE_COMMAND(name) __attribute__((export_name(name)))

#define VEDETTE_IMPORT(name) __attribute__((import_module("vedette"), import_name(name)))

// Where a function writes to buf, it writes what there is room for, and returns how much there is.

// All words of the command, each after its length in four bytes; nothing if they do not fit.
VEDETTE_IMPORT("args") uint32_t vedette_args(void *buf, uint32_t cap);

// The value under a key. type is the number of its type among the lines {"type": …} of the description,
// from 0. -1: the server refuses, and the command fails with its error: return.
VEDETTE_IMPORT("open") int32_t vedette_open(const void *key, uint32_t len, uint32_t type);
VEDETTE_IMPORT("version") uint32_t vedette_version(int32_t value);
VEDETTE_IMPORT("size") uint32_t vedette_size(int32_t value); // number of fields
VEDETTE_IMPORT("get") int32_t vedette_get(int32_t value, const void *field, uint32_t len, void *buf, uint32_t cap); // -1: not there
VEDETTE_IMPORT("put") void vedette_put(int32_t value, const void *field, uint32_t len, const void *data, uint32_t size);
VEDETTE_IMPORT("del") uint32_t vedette_del(int32_t value, const void *field, uint32_t len);

// Some fields from a cursor on, which is 0 at the beginning and, as the result, at the end. buf gets
// the number of bytes that follow, in four bytes, then fields and data, each after its length. If there
// is no room, it gets nothing but the number, and the cursor stays.
VEDETTE_IMPORT("scan") uint64_t vedette_scan(int32_t value, uint64_t cursor, void *buf, uint32_t cap);

// Runs a command, whose words are as those of vedette_args. buf gets the reply in RESP. Without words
// it gets the last reply once more.
VEDETTE_IMPORT("call") uint32_t vedette_call(const void *words, uint32_t len, void *buf, uint32_t cap);

// The reply, or the next part of it.
VEDETTE_IMPORT("reply") void vedette_reply(uint32_t kind, const void *data, uint32_t len);
static inline void vedette_reply_int(int64_t n) { vedette_reply('i', &n, 8); }
static inline void vedette_reply_double(double d) { vedette_reply('d', &d, 8); }
static inline void vedette_reply_string(const void *s, uint32_t len) { vedette_reply('$', s, len); }
static inline void vedette_reply_null(void) { vedette_reply('_', 0, 0); }
static inline void vedette_reply_array(uint32_t n) { vedette_reply('*', 0, n); } // n replies follow
static inline void vedette_reply_map(uint32_t n) { vedette_reply('%', 0, n); }   // n pairs follow
#define vedette_reply_status(text) vedette_reply('+', text, sizeof(text) - 1)
#define vedette_reply_error(text) vedette_reply('-', text, sizeof(text) - 1) // the command changes nothing

// Nothing there yet: the command waits for its keys, and runs again from the start. 0 is for ever.
VEDETTE_IMPORT("block") void vedette_block(int64_t ms);

VEDETTE_IMPORT("now") int64_t vedette_now(void); // Unix time in ms
VEDETTE_IMPORT("random") uint64_t vedette_random(void);
VEDETTE_IMPORT("log") void vedette_log(uint32_t level, const void *text, uint32_t len); // 0: debug … 3: warning

// A word of a command.
typedef struct {
	const uint8_t *data;
	uint32_t len;
} vedette_word;

// Reads the words of the command into buf and lists them. Returns how many there are, or -1 with an
// error as the reply if they are more, or longer, than there is room for.
static inline int vedette_words(vedette_word *words, int most, uint8_t *buf, uint32_t cap) {
	uint32_t size = vedette_args(buf, cap), at = 0;
	int n = 0;
	while (size <= cap && at < size && n < most) {
		uint32_t len = buf[at] | buf[at + 1] << 8 | buf[at + 2] << 16 | (uint32_t)buf[at + 3] << 24;
		words[n++] = (vedette_word){buf + at + 4, len};
		at += 4 + len;
	}
	if (at == size)
		return n;
	vedette_reply_error("ERR too many words, or too long ones");
	return -1;
}

// Appends a word to those of a call, and returns where the next one goes.
static inline uint8_t *vedette_add(uint8_t *to, const void *data, uint32_t len) {
	const uint8_t *from = data;
	for (int i = 0; i < 4; i++)
		*to++ = len >> 8 * i;
	for (uint32_t i = 0; i < len; i++)
		*to++ = from[i];
	return to;
}

// Reads a decimal number that is not negative. Returns 0 if the word is none.
static inline int vedette_number(vedette_word w, uint64_t *n) {
	*n = 0;
	for (uint32_t i = 0; i < w.len; i++) {
		if (w.data[i] < '0' || w.data[i] > '9')
			return 0;
		*n = *n * 10 + (w.data[i] - '0');
	}
	return w.len > 0 && w.len < 19;
}

#endif

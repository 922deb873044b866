// A roaring bitmap (a set of 32-bit integers) as a custom type. The upper 16 bits select a field, whose
// container holds the lower 16 bits: a sorted uint16 array, or a 65536-bit bitmap from 4096 members on.
// Sparse sets are therefore small, and changing a member writes at most 8 KiB.
//
// ROARING.ADD key number [number ...]    number of members added
// ROARING.DEL key number [number ...]    number of members removed
// ROARING.HAS key number                 1 or 0
// ROARING.COUNT key                      cardinality

#include "../vedette.h"

VEDETTE_LINE({"module":"roaring","version":1});
VEDETTE_LINE({"type":"vdroaring","version":0});
VEDETTE_LINE({"name":"ROARING.ADD","summary":"Adds numbers to a set.","arity":-3,"flags":["WRITE","DENYOOM","FAST"],
	"key_specs":[{"flags":["RW","INSERT"],"begin_search":{"index":{"pos":1}},"find_keys":{"range":{"lastkey":0,"step":1,"limit":0}}}],
	"arguments":[{"name":"key","type":"key","key_spec_index":0},{"name":"number","type":"integer","multiple":true}]});
VEDETTE_LINE({"name":"ROARING.DEL","summary":"Takes numbers out of a set.","arity":-3,"flags":["WRITE","FAST"],
	"key_specs":[{"flags":["RW","DELETE"],"begin_search":{"index":{"pos":1}},"find_keys":{"range":{"lastkey":0,"step":1,"limit":0}}}],
	"arguments":[{"name":"key","type":"key","key_spec_index":0},{"name":"number","type":"integer","multiple":true}]});
VEDETTE_LINE({"name":"ROARING.HAS","summary":"Says whether a set has a number.","arity":3,"flags":["READONLY","FAST"],
	"key_specs":[{"flags":["RO","ACCESS"],"begin_search":{"index":{"pos":1}},"find_keys":{"range":{"lastkey":0,"step":1,"limit":0}}}],
	"arguments":[{"name":"key","type":"key","key_spec_index":0},{"name":"number","type":"integer"}]});
VEDETTE_LINE({"name":"ROARING.COUNT","summary":"Counts the numbers of a set.","arity":2,"flags":["READONLY"],
	"key_specs":[{"flags":["RO","ACCESS"],"begin_search":{"index":{"pos":1}},"find_keys":{"range":{"lastkey":0,"step":1,"limit":0}}}],
	"arguments":[{"name":"key","type":"key","key_spec_index":0}]});

// Maximum array length, and bitmap size in bytes. A container's size alone identifies its kind.
enum { LIST = 4095, BITS = 8192 };

static uint8_t args[60000];
static vedette_word w[8000];

// The currently loaded container.
static uint16_t list[LIST + 1];
static uint8_t bits[BITS];
static int count; // length of list, or -1 if the container is a bitmap

static void load(int32_t value, uint16_t upper) {
	int32_t len = vedette_get(value, &upper, 2, bits, BITS);
	count = len == BITS ? -1 : len < 0 ? 0 : len / 2;
	for (int i = 0; i < count; i++)
		list[i] = bits[2 * i] | bits[2 * i + 1] << 8;
}

static void store(int32_t value, uint16_t upper) {
	if (count < 0)
		vedette_put(value, &upper, 2, bits, BITS);
	else if (count == 0)
		vedette_del(value, &upper, 2);
	else
		vedette_put(value, &upper, 2, list, 2 * count);
}

// Returns the index of low in list, or its insertion point.
static int place(uint16_t low) {
	int from = 0, to = count;
	while (from < to) {
		int middle = (from + to) / 2;
		if (list[middle] < low)
			from = middle + 1;
		else
			to = middle;
	}
	return from;
}

static int has(uint16_t low) {
	if (count < 0)
		return bits[low >> 3] >> (low & 7) & 1;
	int at = place(low);
	return at < count && list[at] == low;
}

static int ones(const uint8_t *bitmap) {
	int n = 0;
	for (int i = 0; i < BITS; i++)
		n += __builtin_popcount(bitmap[i]);
	return n;
}

static void add(uint16_t low) {
	if (count == LIST) { // convert: a bitmap is now no larger than the array
		for (int i = 0; i < BITS; i++)
			bits[i] = 0;
		for (int i = 0; i < count; i++)
			bits[list[i] >> 3] |= 1 << (list[i] & 7);
		count = -1;
	}
	if (count < 0) {
		bits[low >> 3] |= 1 << (low & 7);
		return;
	}
	int at = place(low);
	for (int i = count++; i > at; i--)
		list[i] = list[i - 1];
	list[at] = low;
}

static void drop(uint16_t low) {
	if (count >= 0) {
		count--;
		for (int i = place(low); i < count; i++)
			list[i] = list[i + 1];
		return;
	}
	bits[low >> 3] &= ~(1 << (low & 7));
	if (ones(bits) > LIST / 2) // hysteresis, to avoid converting back and forth
		return;
	count = 0;
	for (int i = 0; i < 8 * BITS; i++)
		if (bits[i >> 3] >> (i & 7) & 1)
			list[count++] = i;
}

static void change(int adds) {
	int n = vedette_words(w, sizeof w / sizeof *w, args, sizeof args), changed = 0;
	uint64_t number;
	for (int i = 2; i < n; i++)
		if (!vedette_number(w[i], &number) || number > UINT32_MAX) {
			vedette_reply_error("ERR a number must be from 0 to 4294967295");
			return;
		}
	int32_t value = n < 0 ? -1 : vedette_open(w[1].data, w[1].len, 0);
	if (value < 0)
		return;
	int32_t loaded = -1;
	int differs = 0;
	for (int i = 2; i < n; i++) {
		vedette_number(w[i], &number);
		if (loaded != (int32_t)(number >> 16)) {
			if (differs)
				store(value, loaded);
			loaded = number >> 16, differs = 0;
			load(value, loaded);
		}
		if (has(number) == adds)
			continue;
		if (adds)
			add(number);
		else
			drop(number);
		changed++, differs = 1;
	}
	if (differs)
		store(value, loaded);
	vedette_reply_int(changed);
}

VEDETTE_COMMAND("roaring.add") void roaring_add(void) { change(1); }
VEDETTE_COMMAND("roaring.del") void roaring_del(void) { change(0); }

VEDETTE_COMMAND("roaring.has")
void roaring_has(void) {
	uint64_t number;
	if (vedette_words(w, 3, args, sizeof args) < 0)
		return;
	if (!vedette_number(w[2], &number) || number > UINT32_MAX) {
		vedette_reply_error("ERR a number must be from 0 to 4294967295");
		return;
	}
	int32_t value = vedette_open(w[1].data, w[1].len, 0);
	if (value < 0)
		return;
	load(value, number >> 16);
	vedette_reply_int(has(number));
}

VEDETTE_COMMAND("roaring.count")
void roaring_count(void) {
	static uint8_t found[1 << 20];
	if (vedette_words(w, 2, args, sizeof args) < 0)
		return;
	int32_t value = vedette_open(w[1].data, w[1].len, 0);
	if (value < 0)
		return;
	int64_t sum = 0;
	uint64_t cursor = 0;
	do {
		cursor = vedette_scan(value, cursor, found, sizeof found);
		uint32_t size = *(uint32_t *)found;
		if (size > sizeof found - 4) {
			vedette_reply_error("ERR the value is too large");
			return;
		}
		for (uint8_t *at = found + 4; at < found + 4 + size;) { // 4-byte length, 2-byte field, 4-byte length, data
			uint32_t len = at[6] | at[7] << 8;
			sum += len == BITS ? ones(at + 10) : len / 2;
			at += 10 + len;
		}
	} while (cursor);
	vedette_reply_int(sum);
}

// Commands that fail after they have changed a value. The tests load bad.wasm:
//
//   clang --target=wasm32 -Os -mbulk-memory -nostdlib -Wl,--no-entry,--strip-all -o bad.wasm bad.c

#include "../../../module/vedette.h"

#define KEY(name) {"name":name,"arity":2,"flags":["WRITE"],"key_specs":[{"flags":["RW","UPDATE"],"begin_search":{"index":{"pos":1}},"find_keys":{"range":{"lastkey":0,"step":1,"limit":0}}}]}
#define COMMAND(name) VEDETTE_LINE_OF(KEY(name))
#define VEDETTE_LINE_OF(...) VEDETTE_LINE(__VA_ARGS__)

VEDETTE_LINE({"module":"bad","version":1});
VEDETTE_LINE({"type":"bad-value","version":0});
COMMAND("BAD.NOT");
COMMAND("BAD.LOOP");
COMMAND("BAD.ADDRESS");
COMMAND("BAD.MEMORY");
COMMAND("BAD.STACK");
COMMAND("BAD.SILENT");
COMMAND("BAD.WAIT");

static int32_t change(void) {
	static uint8_t buf[1000];
	vedette_word w[2];
	vedette_words(w, 2, buf, sizeof buf);
	int32_t value = vedette_open(w[1].data, w[1].len, 0);
	uint64_t n = 0;
	vedette_get(value, "n", 1, &n, 8);
	n++;
	vedette_put(value, "n", 1, &n, 8);
	return n;
}

VEDETTE_COMMAND("bad.not") void not(void) { vedette_reply_int(change()); }

VEDETTE_COMMAND("bad.loop")
void loop(void) {
	for (volatile int i = change();; i++)
		;
}

VEDETTE_COMMAND("bad.address") void address(void) { *(volatile int *)(0xfffffff0 + 0 * change()) = 1; }

VEDETTE_COMMAND("bad.memory")
void memory(void) {
	change();
	while (__builtin_wasm_memory_grow(0, 1) != -1)
		;
	__builtin_trap();
}

static int deeper(volatile int *n) {
	volatile int here = *n + 1;
	return deeper(&here) + here;
}

VEDETTE_COMMAND("bad.stack")
void stack(void) {
	volatile int n = change();
	vedette_reply_int(deeper(&n));
}

VEDETTE_COMMAND("bad.silent") void silent(void) { change(); }

// Waits until the key has changed, if this was the first change.
VEDETTE_COMMAND("bad.wait")
void wait(void) {
	int32_t n = change();
	if (n == 1)
		vedette_block(0);
	else
		vedette_reply_int(n);
}

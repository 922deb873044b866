#include "textflag.h"

// FOLD moves the 16 bytes in acc forward by one block, and adds those at off(SI).
#define FOLD(acc, off) \
	MOVO      acc, X5        \
	MOVOU     off(SI), X6    \
	PCLMULQDQ $0x00, X0, acc \
	PCLMULQDQ $0x11, X0, X5  \
	PXOR      X6, acc        \
	PXOR      X5, acc

// func foldBlocks(folded *[64]byte, crc uint64, p []byte)
TEXT ·foldBlocks(SB), NOSPLIT, $0-40
	MOVQ folded+0(FP), DI
	MOVQ crc+8(FP), X5
	MOVQ p_base+16(FP), SI
	MOVQ p_len+24(FP), CX

	// x^575 and x^511 modulo the polynomial, bit-reversed
	MOVQ       $0xaf86efb16d9ab4fb, AX
	MOVQ       $0xf49784a634f014e4, BX
	MOVQ       AX, X0
	MOVQ       BX, X6
	PUNPCKLQDQ X6, X0

	MOVOU 0(SI), X1
	MOVOU 16(SI), X2
	MOVOU 32(SI), X3
	MOVOU 48(SI), X4
	PXOR  X5, X1
	SUBQ  $64, CX

loop:
	ADDQ $64, SI
	FOLD(X1, 0)
	FOLD(X2, 16)
	FOLD(X3, 32)
	FOLD(X4, 48)
	SUBQ $64, CX
	JNZ  loop

	MOVOU X1, 0(DI)
	MOVOU X2, 16(DI)
	MOVOU X3, 32(DI)
	MOVOU X4, 48(DI)
	RET

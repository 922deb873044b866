#include "textflag.h"

// Each function compares a query with n rows, four at a time, and prefetches the next four
// meanwhile. n is a positive multiple of 4, and rows has n+4 pointers. The length of the query is
// a multiple of 32 bytes.
//
// Y0 to Y7 are two accumulators for each of the rows in R8 to R11. LOAD reads 32 bytes of the query,
// and ADD compares them with a row.

#define BATCH(LOAD, ADD, SUM) \
	MOVQ query_base+0(FP), SI \
	MOVQ rows+24(FP), DI \
group: \
	MOVQ (DI), R8 \
	MOVQ 8(DI), R9 \
	MOVQ 16(DI), R10 \
	MOVQ 24(DI), R11 \
	MOVQ 32(DI), R12 \
	MOVQ 40(DI), R13 \
	MOVQ 48(DI), BX \
	MOVQ 56(DI), DX \
	VXORPS Y0, Y0, Y0 \
	VXORPS Y1, Y1, Y1 \
	VXORPS Y2, Y2, Y2 \
	VXORPS Y3, Y3, Y3 \
	VXORPS Y4, Y4, Y4 \
	VXORPS Y5, Y5, Y5 \
	VXORPS Y6, Y6, Y6 \
	VXORPS Y7, Y7, Y7 \
	XORQ AX, AX \
	MOVQ query_len+8(FP), CX \
line: \
	PREFETCHT0 (R12)(AX*1) \
	PREFETCHT0 (R13)(AX*1) \
	PREFETCHT0 (BX)(AX*1) \
	PREFETCHT0 (DX)(AX*1) \
	CMPQ AX, CX \
	JGE  sum \
	LOAD \
	ADD(R8, Y0) \
	ADD(R9, Y1) \
	ADD(R10, Y2) \
	ADD(R11, Y3) \
	ADDQ $32, AX \
	CMPQ AX, CX \
	JGE  sum \
	LOAD \
	ADD(R8, Y4) \
	ADD(R9, Y5) \
	ADD(R10, Y6) \
	ADD(R11, Y7) \
	ADDQ $32, AX \
	JMP  line \
sum: \
	SUM \
	MOVQ out+32(FP), AX \
	VMOVUPS X0, (AX) \
	ADDQ $16, out+32(FP) \
	ADDQ $32, DI \
	SUBQ $4, n+40(FP) \
	JG   group \
	VZEROUPPER \
	RET

// SUM_ROWS reduces each row's accumulators into one of the four lanes of X0.
#define SUM_ROWS(VADD, VHADD) \
	VADD Y4, Y0, Y0 \
	VADD Y5, Y1, Y1 \
	VADD Y6, Y2, Y2 \
	VADD Y7, Y3, Y3 \
	VHADD Y1, Y0, Y0 \
	VHADD Y3, Y2, Y2 \
	VHADD Y2, Y0, Y0 \
	VEXTRACTF128 $1, Y0, X1 \
	VADD X1, X0, X0

#define SUM_FLOATS SUM_ROWS(VADDPS, VHADDPS)

#define SUM_INTS \
	SUM_ROWS(VPADDD, VPHADDD) \
	VCVTDQ2PS X0, X0

#define LOAD_FLOATS VMOVUPS (SI)(AX*1), Y8

#define LOAD_BYTES \
	VPMOVSXBW (SI)(AX*1), Y8 \
	VPMOVSXBW 16(SI)(AX*1), Y9

#define ADD_DOT(row, acc) VFMADD231PS (row)(AX*1), Y8, acc

#define ADD_L2(row, acc) \
	VSUBPS (row)(AX*1), Y8, Y10 \
	VFMADD231PS Y10, Y10, acc

#define ADD_BYTES(row, acc) \
	VPMOVSXBW (row)(AX*1), Y10 \
	VPMOVSXBW 16(row)(AX*1), Y11 \
	VPMADDWD Y8, Y10, Y10 \
	VPMADDWD Y9, Y11, Y11 \
	VPADDD Y10, acc, acc \
	VPADDD Y11, acc, acc

// func dotFloat32BatchAVX2(query []byte, rows **byte, out *float32, n int)
TEXT ·dotFloat32BatchAVX2(SB), NOSPLIT, $0-48
	BATCH(LOAD_FLOATS, ADD_DOT, SUM_FLOATS)

// func l2Float32BatchAVX2(query []byte, rows **byte, out *float32, n int)
TEXT ·l2Float32BatchAVX2(SB), NOSPLIT, $0-48
	BATCH(LOAD_FLOATS, ADD_L2, SUM_FLOATS)

// func dotInt8BatchAVX2(query []byte, rows **byte, out *float32, n int)
TEXT ·dotInt8BatchAVX2(SB), NOSPLIT, $0-48
	BATCH(LOAD_BYTES, ADD_BYTES, SUM_INTS)

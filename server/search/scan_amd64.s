#include "textflag.h"

// Each function scans 1024 values and clears the bits in w of those that are out of range.

// RANGE loads the range of codes, low and span, into X0 and X1.
#define RANGE \
	MOVQ w+0(FP), DI \
	MOVQ codes+8(FP), SI \
	MOVL low+16(FP), AX \
	VMOVD AX, X0 \
	MOVL span+20(FP), AX \
	VMOVD AX, X1 \
	MOVQ $16, CX

// func scan1AVX2(w *[16]uint64, codes unsafe.Pointer, low, span uint32)
TEXT ·scan1AVX2(SB), NOSPLIT, $0-24
	RANGE
	VPBROADCASTB X0, Y0
	VPBROADCASTB X1, Y1
loop:
	VMOVDQU (SI), Y2
	VMOVDQU 32(SI), Y3
	VPSUBB Y0, Y2, Y2
	VPSUBB Y0, Y3, Y3
	VPMINUB Y1, Y2, Y4
	VPMINUB Y1, Y3, Y5
	VPCMPEQB Y2, Y4, Y4
	VPCMPEQB Y3, Y5, Y5
	VPMOVMSKB Y4, AX
	VPMOVMSKB Y5, BX
	SHLQ $32, BX
	ORQ  BX, AX
	ANDQ AX, (DI)
	ADDQ $64, SI
	ADDQ $8, DI
	DECQ CX
	JNZ  loop
	VZEROUPPER
	RET

// HALF tests the 32 16-bit codes at offset off and leaves the result mask in reg.
#define HALF(off, reg) \
	VMOVDQU off(SI), Y2 \
	VMOVDQU off+32(SI), Y3 \
	VPSUBW Y0, Y2, Y2 \
	VPSUBW Y0, Y3, Y3 \
	VPMINUW Y1, Y2, Y4 \
	VPMINUW Y1, Y3, Y5 \
	VPCMPEQW Y2, Y4, Y4 \
	VPCMPEQW Y3, Y5, Y5 \
	VPACKSSWB Y5, Y4, Y4 \
	VPERMQ $0xd8, Y4, Y4 \
	VPMOVMSKB Y4, reg

// func scan2AVX2(w *[16]uint64, codes unsafe.Pointer, low, span uint32)
TEXT ·scan2AVX2(SB), NOSPLIT, $0-24
	RANGE
	VPBROADCASTW X0, Y0
	VPBROADCASTW X1, Y1
loop:
	HALF(0, AX)
	HALF(64, BX)
	SHLQ $32, BX
	ORQ  BX, AX
	ANDQ AX, (DI)
	ADDQ $128, SI
	ADDQ $8, DI
	DECQ CX
	JNZ  loop
	VZEROUPPER
	RET

// func scan4AVX2(w *[16]uint64, codes unsafe.Pointer, low, span uint32)
TEXT ·scan4AVX2(SB), NOSPLIT, $0-24
	RANGE
	VPBROADCASTD X0, Y0
	VPBROADCASTD X1, Y1
loop:
	XORQ AX, AX
	MOVQ $8, DX
eight:
	VMOVDQU (SI), Y2
	VPSUBD Y0, Y2, Y2
	VPMINUD Y1, Y2, Y3
	VPCMPEQD Y2, Y3, Y3
	VMOVMSKPS Y3, BX
	ORQ  BX, AX
	RORQ $8, AX
	ADDQ $32, SI
	DECQ DX
	JNZ  eight
	ANDQ AX, (DI)
	ADDQ $8, DI
	DECQ CX
	JNZ  loop
	VZEROUPPER
	RET

// func scan8AVX2(w *[16]uint64, values *rawColumn, low, high float64)
TEXT ·scan8AVX2(SB), NOSPLIT, $0-32
	MOVQ w+0(FP), DI
	MOVQ values+8(FP), SI
	VBROADCASTSD low+16(FP), Y0
	VBROADCASTSD high+24(FP), Y1
	MOVQ $16, CX
loop:
	XORQ AX, AX
	MOVQ $16, DX
four:
	VMOVUPD (SI), Y2
	VCMPPD $0x1d, Y0, Y2, Y3 // value >= low; false for NaN
	VCMPPD $0x12, Y1, Y2, Y4 // value <= high
	VANDPD Y3, Y4, Y4
	VMOVMSKPD Y4, BX
	ORQ  BX, AX
	RORQ $4, AX
	ADDQ $32, SI
	DECQ DX
	JNZ  four
	ANDQ AX, (DI)
	ADDQ $8, DI
	DECQ CX
	JNZ  loop
	VZEROUPPER
	RET

//go:build !purego

#include "textflag.h"

// The SHA instructions hold a state in two registers, with the words a, b, e, f and c, d, g, h from high to low.
// X0 is their implicit operand: two words of the message schedule, plus their round constants.
#define ABEF_A X1
#define CDGH_A X2
#define ABEF_B X3
#define CDGH_B X4

// X5 to X8 have the next 16 words of the first schedule, and X9 to X12 those of the second.
#define TEMP_A X13
#define TEMP_B X14
#define SWAP X15

#define LOAD_STATE(from, abef, cdgh) \
	MOVOU      (from), X0;       \
	MOVOU      16(from), abef;   \
	MOVO       abef, cdgh;       \
	PUNPCKLQDQ X0, abef;         \
	PUNPCKHQDQ X0, cdgh;         \
	PSHUFD     $0xb1, abef, abef; \
	PSHUFD     $0xb1, cdgh, cdgh

#define STORE_STATE(abef, cdgh, to) \
	PSHUFD     $0xb1, abef, abef; \
	PSHUFD     $0xb1, cdgh, cdgh; \
	MOVO       abef, X0;         \
	PUNPCKHQDQ cdgh, X0;         \
	PUNPCKLQDQ cdgh, abef;       \
	MOVOU      X0, (to);         \
	MOVOU      abef, 16(to)

// LOAD_WORDS reads four big-endian words of each message.
#define LOAD_WORDS(offset, a, b) \
	MOVOU  offset(SI), a; \
	MOVOU  offset(DI), b; \
	PSHUFB SWAP, a;       \
	PSHUFB SWAP, b

// ROUNDS runs the rounds 4i to 4i+3 of both hashes, whose words of the schedule are in a and b.
#define ROUNDS(i, a, b) \
	MOVOU       (16*i)(DX), TEMP_A; \
	MOVO        TEMP_A, TEMP_B;     \
	PADDL       a, TEMP_A;          \
	PADDL       b, TEMP_B;          \
	MOVO        TEMP_A, X0;         \
	SHA256RNDS2 X0, ABEF_A, CDGH_A; \
	MOVO        TEMP_B, X0;         \
	SHA256RNDS2 X0, ABEF_B, CDGH_B; \
	PSHUFD      $0x0e, TEMP_A, X0;  \
	SHA256RNDS2 X0, CDGH_A, ABEF_A; \
	PSHUFD      $0x0e, TEMP_B, X0;  \
	SHA256RNDS2 X0, CDGH_B, ABEF_B

// SCHEDULE replaces the oldest four words, w0, by those that follow w3.
#define SCHEDULE(w0, w1, w2, w3, temp) \
	SHA256MSG1 w1, w0;       \
	MOVO       w3, temp;     \
	PALIGNR    $4, w2, temp; \
	PADDL      temp, w0;     \
	SHA256MSG2 w3, w0

#define STEP(i, a0, a1, a2, a3, b0, b1, b2, b3) \
	ROUNDS(i, a0, b0);                \
	SCHEDULE(a0, a1, a2, a3, TEMP_A); \
	SCHEDULE(b0, b1, b2, b3, TEMP_B)

#define SIXTEEN_ROUNDS(i) \
	STEP(i, X5, X6, X7, X8, X9, X10, X11, X12);     \
	STEP((i+1), X6, X7, X8, X5, X10, X11, X12, X9); \
	STEP((i+2), X7, X8, X5, X6, X11, X12, X9, X10); \
	STEP((i+3), X8, X5, X6, X7, X12, X9, X10, X11)

// The stack is not aligned for PADDL, so the saved state passes through X0.
#define ADD_SAVED(offset, to) \
	MOVOU offset(SP), X0; \
	PADDL X0, to

DATA byteSwap<>+0(SB)/8, $0x0405060700010203
DATA byteSwap<>+8(SB)/8, $0x0c0d0e0f08090a0b
GLOBL byteSwap<>(SB), RODATA|NOPTR, $16

// func rounds(a, b *[8]uint32, p, q *byte, blocks int, constants *[64]uint32)
TEXT ·rounds(SB), NOSPLIT, $64-48
	MOVQ  a+0(FP), AX
	MOVQ  b+8(FP), BX
	MOVQ  p+16(FP), SI
	MOVQ  q+24(FP), DI
	MOVQ  blocks+32(FP), CX
	MOVQ  constants+40(FP), DX
	MOVOU byteSwap<>(SB), SWAP
	LOAD_STATE(AX, ABEF_A, CDGH_A)
	LOAD_STATE(BX, ABEF_B, CDGH_B)

block:
	MOVOU ABEF_A, 0(SP)
	MOVOU CDGH_A, 16(SP)
	MOVOU ABEF_B, 32(SP)
	MOVOU CDGH_B, 48(SP)
	LOAD_WORDS(0, X5, X9)
	LOAD_WORDS(16, X6, X10)
	LOAD_WORDS(32, X7, X11)
	LOAD_WORDS(48, X8, X12)
	SIXTEEN_ROUNDS(0)
	SIXTEEN_ROUNDS(4)
	SIXTEEN_ROUNDS(8)
	ROUNDS(12, X5, X9)
	ROUNDS(13, X6, X10)
	ROUNDS(14, X7, X11)
	ROUNDS(15, X8, X12)
	ADD_SAVED(0, ABEF_A)
	ADD_SAVED(16, CDGH_A)
	ADD_SAVED(32, ABEF_B)
	ADD_SAVED(48, CDGH_B)
	ADDQ  $64, SI
	ADDQ  $64, DI
	DECQ  CX
	JNZ   block

	STORE_STATE(ABEF_A, CDGH_A, AX)
	STORE_STATE(ABEF_B, CDGH_B, BX)
	RET

// func cpuid(leaf uint32) (eax, ebx, ecx uint32)
TEXT ·cpuid(SB), NOSPLIT, $0-20
	MOVL leaf+0(FP), AX
	XORL CX, CX
	CPUID
	MOVL AX, eax+8(FP)
	MOVL BX, ebx+12(FP)
	MOVL CX, ecx+16(FP)
	RET

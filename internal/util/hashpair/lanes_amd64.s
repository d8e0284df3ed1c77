//go:build !purego

#include "go_asm.h"
#include "textflag.h"

// Each 32-bit lane of a register belongs to another message. Z0 to Z7 have the words a to h of the states, and Z16 to Z31
// the last 16 words of the schedules.
#define LOW Z12
#define HIGH Z13
#define SWAP Z14

// The truth tables of VPTERNLOGD for the functions of FIPS 180-4, section 4.1.2.
#define XOR3 $0x96
#define CHOOSE $0xca
#define MAJORITY $0xe8

// ADD_SIGMA adds the XOR of three rotations of x to sum. The last may be a shift instead.
#define ADD_SIGMA(x, first, second, LAST, third, sum) \
	VPRORD     $first, x, Z8;       \
	VPRORD     $second, x, Z9;      \
	LAST       $third, x, Z10;      \
	VPTERNLOGD XOR3, Z10, Z9, Z8; \
	VPADDD     Z8, sum, sum

#define ADD_LOGIC(table, x, y, z, sum) \
	VMOVDQA32  x, Z11;           \
	VPTERNLOGD table, z, y, Z11; \
	VPADDD     Z11, sum, sum

// ROUND leaves the new a in h, and the new e in d.
#define ROUND(i, w, a, b, c, d, e, f, g, h) \
	VPADDD.BCST (4*i)(R8), h, h;        \
	VPADDD      w, h, h;                \
	ADD_LOGIC(CHOOSE, e, f, g, h);      \
	ADD_SIGMA(e, 6, 11, VPRORD, 25, h); \
	VPADDD      h, d, d;                \
	ADD_LOGIC(MAJORITY, a, b, c, h);    \
	ADD_SIGMA(a, 2, 13, VPRORD, 22, h)

#define EIGHT_ROUNDS(i, w0, w1, w2, w3, w4, w5, w6, w7) \
	ROUND(i, w0, Z0, Z1, Z2, Z3, Z4, Z5, Z6, Z7);     \
	ROUND((i+1), w1, Z7, Z0, Z1, Z2, Z3, Z4, Z5, Z6); \
	ROUND((i+2), w2, Z6, Z7, Z0, Z1, Z2, Z3, Z4, Z5); \
	ROUND((i+3), w3, Z5, Z6, Z7, Z0, Z1, Z2, Z3, Z4); \
	ROUND((i+4), w4, Z4, Z5, Z6, Z7, Z0, Z1, Z2, Z3); \
	ROUND((i+5), w5, Z3, Z4, Z5, Z6, Z7, Z0, Z1, Z2); \
	ROUND((i+6), w6, Z2, Z3, Z4, Z5, Z6, Z7, Z0, Z1); \
	ROUND((i+7), w7, Z1, Z2, Z3, Z4, Z5, Z6, Z7, Z0)

// SCHEDULE replaces the word w0 by the one 16 places later. The other names give their distance from w0.
#define SCHEDULE(w0, w1, w9, w14) \
	VPADDD w9, w0, w0;                   \
	ADD_SIGMA(w1, 7, 18, VPSRLD, 3, w0); \
	ADD_SIGMA(w14, 17, 19, VPSRLD, 10, w0)

// ZIP interleaves the words of two registers: their first halves in a, and their second halves in b. Once for each bit of
// the registers' numbers, from the highest down, it transposes a matrix.
#define ZIP(a, b) \
	VMOVDQA32 a, Z8;     \
	VPERMT2D  b, LOW, a; \
	VPERMT2D  Z8, HIGH, b

#define ZIP4(a0, a1, a2, a3, b0, b1, b2, b3) ZIP(a0, b0); ZIP(a1, b1); ZIP(a2, b2); ZIP(a3, b3)

#define TRANSPOSE8(r0, r1, r2, r3, r4, r5, r6, r7) \
	ZIP4(r0, r1, r2, r3, r4, r5, r6, r7); \
	ZIP4(r0, r1, r4, r5, r2, r3, r6, r7); \
	ZIP4(r0, r2, r4, r6, r1, r3, r5, r7)

#define EACH8(DO, i, r0, r1, r2, r3, r4, r5, r6, r7) \
	DO(i, r0); DO((i+1), r1); DO((i+2), r2); DO((i+3), r3); DO((i+4), r4); DO((i+5), r5); DO((i+6), r6); DO((i+7), r7)

#define EACH_STATE(DO) EACH8(DO, 0, Z0, Z1, Z2, Z3, Z4, Z5, Z6, Z7)

#define LOAD_BLOCK(i, r) VMOVDQU32 (padded__size*i)(SI), r; VPSHUFB SWAP, r, r
#define LOAD_INITIAL(i, r) VPBROADCASTD (4*i)(BX), r
#define SAVE(i, r) VMOVDQU32 r, (64*i)(DI)
#define STORE_SUMS(i, r) VPSHUFB SWAP, r, r; SAVE(i, r)

// A lane whose message has ended keeps its saved state.
#define ADD_SAVED(i, r) VMOVDQA32.Z r, K1, r; VPADDD (64*i)(DI), r, r

// The indexes of VPERMT2D as bytes, and the order of VPSHUFB for big-endian words.
DATA orders<>+0(SB)/8, $0x1303120211011000
DATA orders<>+8(SB)/8, $0x1707160615051404
DATA orders<>+16(SB)/8, $0x0b1b0a1a09190818
DATA orders<>+24(SB)/8, $0x0f1f0e1e0d1d0c1c
DATA orders<>+32(SB)/8, $0x0405060700010203
DATA orders<>+40(SB)/8, $0x0c0d0e0f08090a0b
GLOBL orders<>(SB), RODATA|NOPTR, $48

// func sumLanes(sums *[lanes][32]byte, messages *[lanes]padded, blocks *[lanes]uint32)
TEXT ·sumLanes(SB), NOSPLIT, $0-24
	MOVQ            sums+0(FP), DI
	MOVQ            messages+8(FP), SI
	MOVQ            blocks+16(FP), AX
	VMOVDQU32       (AX), Z15               // the blocks that are left
	VPMOVZXBD       orders<>+0(SB), LOW
	VPMOVZXBD       orders<>+16(SB), HIGH
	VBROADCASTI32X4 orders<>+32(SB), SWAP
	LEAQ            ·initial(SB), BX
	EACH_STATE(LOAD_INITIAL)

block:
	VPTESTMD Z15, Z15, K1
	KORTESTW K1, K1
	JZ       done
	EACH_STATE(SAVE)
	EACH8(LOAD_BLOCK, 0, Z16, Z17, Z18, Z19, Z20, Z21, Z22, Z23)
	EACH8(LOAD_BLOCK, 8, Z24, Z25, Z26, Z27, Z28, Z29, Z30, Z31)
	ZIP4(Z16, Z17, Z18, Z19, Z24, Z25, Z26, Z27)
	ZIP4(Z20, Z21, Z22, Z23, Z28, Z29, Z30, Z31)
	TRANSPOSE8(Z16, Z17, Z18, Z19, Z20, Z21, Z22, Z23)
	TRANSPOSE8(Z24, Z25, Z26, Z27, Z28, Z29, Z30, Z31)
	LEAQ     ·roundConstants(SB), R8
	MOVQ     $4, CX

sixteen:
	EIGHT_ROUNDS(0, Z16, Z17, Z18, Z19, Z20, Z21, Z22, Z23)
	EIGHT_ROUNDS(8, Z24, Z25, Z26, Z27, Z28, Z29, Z30, Z31)
	DECQ CX
	JZ   add
	SCHEDULE(Z16, Z17, Z25, Z30)
	SCHEDULE(Z17, Z18, Z26, Z31)
	SCHEDULE(Z18, Z19, Z27, Z16)
	SCHEDULE(Z19, Z20, Z28, Z17)
	SCHEDULE(Z20, Z21, Z29, Z18)
	SCHEDULE(Z21, Z22, Z30, Z19)
	SCHEDULE(Z22, Z23, Z31, Z20)
	SCHEDULE(Z23, Z24, Z16, Z21)
	SCHEDULE(Z24, Z25, Z17, Z22)
	SCHEDULE(Z25, Z26, Z18, Z23)
	SCHEDULE(Z26, Z27, Z19, Z24)
	SCHEDULE(Z27, Z28, Z20, Z25)
	SCHEDULE(Z28, Z29, Z21, Z26)
	SCHEDULE(Z29, Z30, Z22, Z27)
	SCHEDULE(Z30, Z31, Z23, Z28)
	SCHEDULE(Z31, Z16, Z24, Z29)
	ADDQ $64, R8
	JMP  sixteen

add:
	EACH_STATE(ADD_SAVED)
	VPTERNLOGD $0xff, Z8, Z8, Z8 // -1
	VPADDD     Z8, Z15, K1, Z15
	ADDQ       $64, SI
	JMP        block

done:
	TRANSPOSE8(Z0, Z1, Z2, Z3, Z4, Z5, Z6, Z7)
	EACH_STATE(STORE_SUMS)
	VZEROUPPER
	RET

// func savedRegisters() uint32
TEXT ·savedRegisters(SB), NOSPLIT, $0-4
	XORL CX, CX
	XGETBV
	MOVL AX, ret+0(FP)
	RET

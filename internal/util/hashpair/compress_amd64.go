//go:build !purego

package hashpair

import "crypto/fips140"

var (
	accelerated = hasSHA() && !fips140.Enabled()
	wide        = hasAVX512() && !fips140.Enabled()
)

// hasSHA reports whether the processor has the SHA extensions, and SSSE3, which compress uses too.
func hasSHA() bool {
	const ssse3, sha = 1 << 9, 1 << 29
	if highest, _, _ := cpuid(0); highest < 7 {
		return false
	}
	_, _, basic := cpuid(1)
	_, extended, _ := cpuid(7)
	return basic&ssse3 != 0 && extended&sha != 0
}

// hasAVX512 reports whether the processor has AVX-512 F and BW, and the operating system saves their registers.
func hasAVX512() bool {
	const osxsave, foundationAndBytes, registers = 1 << 27, 1<<16 | 1<<30, 0xe6
	if highest, _, _ := cpuid(0); highest < 7 {
		return false
	}
	_, _, basic := cpuid(1)
	_, extended, _ := cpuid(7)
	return basic&osxsave != 0 && extended&foundationAndBytes == foundationAndBytes && savedRegisters()&registers == registers
}

func cpuid(leaf uint32) (eax, ebx, ecx uint32)

// savedRegisters returns the low half of XCR0.
func savedRegisters() uint32

// sumLanes hashes so many blocks of each message.
//
//go:noescape
func sumLanes(sums *[lanes][32]byte, messages *[lanes]padded, blocks *[lanes]uint32)

// compress applies the blocks at p to the state a, and those at q to b. There is at least one.
func compress(a, b *[8]uint32, p, q *byte, blocks int) { rounds(a, b, p, q, blocks, &roundConstants) }

//go:noescape
func rounds(a, b *[8]uint32, p, q *byte, blocks int, constants *[64]uint32)

// roundConstants are those of FIPS 180-4, section 4.2.2.
var roundConstants = [64]uint32{
	0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
	0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
	0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
	0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
	0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
	0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
	0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
	0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
}

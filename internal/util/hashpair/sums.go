package hashpair

import (
	"crypto/sha256"
	"encoding/binary"
)

// maxShort is the longest message that [Sums] pads itself. Beyond it, copying costs as much as pairing saves.
const maxShort = 8*sha256.BlockSize - 1 - 8

// initial is the state of an empty hash: FIPS 180-4, section 5.3.3.
var initial = [8]uint32{0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19}

// Sums sets each element of sums to the SHA-256 of a prefix and then message(i). It is for many short messages of about
// equal length, such as the rows of a table, which it hashes 16 or two at a time.
//
// It reads message(i) before it writes sums[i], in the order of i, and keeps no message.
func Sums[H ~[sha256.Size]byte](sums []H, prefix []byte, message func(i int) []byte) {
	i := 0
	if wide && len(sums) >= minLanes() {
		i = sumWide(sums, prefix, message)
	}
	var first, second padded
	for ; i < len(sums); i++ {
		m := message(i)
		if !accelerated || i+1 == len(sums) || !first.fill(prefix, m) {
			sums[i] = sumAlone(&first, prefix, m)
			continue
		}
		i++
		if m = message(i); !second.fill(prefix, m) || second.blocks != first.blocks {
			sums[i-1], sums[i] = sha256.Sum256(first.bytes[:first.length]), sumAlone(&second, prefix, m)
			continue
		}
		a, b := initial, initial
		compress(&a, &b, &first.bytes[0], &second.bytes[0], first.blocks)
		sums[i-1], sums[i] = digestOf(&a), digestOf(&b)
	}
}

// lanes is how many hashes AVX-512 computes at once.
const lanes = 16

// minLanes returns the least number of messages for which lanes are used. All lanes together take about as long as two
// messages without the SHA extensions. Those are several times as fast, so beside them the lanes must be nearly full.
func minLanes() int {
	if accelerated {
		return 12
	}
	return 3
}

// sumWide is [Sums] with AVX-512. It returns how many sums it has set; the rest are too few.
func sumWide[H ~[sha256.Size]byte](sums []H, prefix []byte, message func(i int) []byte) (done int) {
	var messages [lanes]padded
	var results [lanes][sha256.Size]byte
	for len(sums)-done >= minLanes() {
		some := sums[done:min(done+lanes, len(sums))]
		var blocks [lanes]uint32
		for k := range some {
			if m := message(done + k); messages[k].fill(prefix, m) {
				blocks[k] = uint32(messages[k].blocks)
			} else {
				some[k] = sumAlone(&messages[k], prefix, m)
			}
		}
		sumLanes(&results, &messages, &blocks)
		for k := range some {
			if blocks[k] > 0 {
				some[k] = results[k]
			}
		}
		done += len(some)
	}
	return done
}

// padded is a short message with the padding of FIPS 180-4, section 5.1.1.
type padded struct {
	bytes          [maxShort + 1 + 8]byte
	length, blocks int
}

// fill reports whether a prefix and a message fit, and stores them if so.
func (p *padded) fill(prefix, message []byte) bool {
	if p.length = len(prefix) + len(message); p.length > maxShort {
		return false
	}
	copy(p.bytes[copy(p.bytes[:], prefix):], message)
	p.blocks = (p.length+8)/sha256.BlockSize + 1
	end := p.blocks * sha256.BlockSize
	p.bytes[p.length] = 0x80
	clear(p.bytes[p.length+1 : end-8])
	binary.BigEndian.PutUint64(p.bytes[end-8:], 8*uint64(p.length))
	return true
}

// sumAlone hashes one message with the standard library. It may overwrite buffer.
func sumAlone(buffer *padded, prefix, message []byte) (sum [sha256.Size]byte) {
	if len(prefix) == 0 {
		return sha256.Sum256(message)
	}
	if buffer.fill(prefix, message) {
		return sha256.Sum256(buffer.bytes[:buffer.length])
	}
	h := sha256.New()
	h.Write(prefix)
	h.Write(message)
	h.Sum(sum[:0])
	return sum
}

func digestOf(words *[8]uint32) (sum [sha256.Size]byte) {
	for i, w := range words {
		binary.BigEndian.PutUint32(sum[4*i:], w)
	}
	return sum
}

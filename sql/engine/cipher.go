package engine

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"slices"
)

// sectorSize is the unit in which a temporary file is encrypted.
const sectorSize = 4096

// cipherFile encrypts a temporary file with AES-256-CTR under a key that exists only in memory, because the rows that
// SQLite spills may be those of an encrypted table. No part of the key stream is used twice: a sector that is
// overwritten is encrypted again as a whole, under its next generation.
type cipherFile struct {
	block       cipher.Block
	size        int64    // the end of all that was ever written
	generations []uint32 // by sector; 0 beyond its end
	buffer      []byte
}

// rawFile reads and writes the encrypted bytes. Its results are those of SQLite, in which 0 is success.
type rawFile interface {
	read(p []byte, at int64) int32
	write(p []byte, at int64) int32
}

func newCipherFile() *cipherFile {
	var key [32]byte
	_, _ = rand.Read(key[:])          // it never fails
	block, _ := aes.NewCipher(key[:]) // it fails only for another length of key
	return &cipherFile{block: block}
}

func (f *cipherFile) generation(sector int64) uint32 {
	if sector < int64(len(f.generations)) {
		return f.generations[sector]
	}
	return 0
}

// xor encrypts or decrypts the bytes at an offset in place.
func (f *cipherFile) xor(p []byte, at int64) {
	for len(p) > 0 {
		n := min(len(p), int(sectorSize-at%sectorSize))
		var counter [aes.BlockSize]byte
		binary.BigEndian.PutUint32(counter[:], f.generation(at/sectorSize))
		binary.BigEndian.PutUint64(counter[8:], uint64(at/aes.BlockSize))
		stream := cipher.NewCTR(f.block, counter[:])
		skipped := counter[:at%aes.BlockSize]
		stream.XORKeyStream(skipped, skipped)
		stream.XORKeyStream(p[:n], p[:n])
		p, at = p[n:], at+int64(n)
	}
}

// read fills p. What is beyond the end of the file stays as raw leaves it.
func (f *cipherFile) read(raw rawFile, p []byte, at int64) int32 {
	code := raw.read(p, at)
	f.xor(p[:max(0, min(int64(len(p)), f.size-at))], at)
	return code
}

// write stores p, which it does not change.
func (f *cipherFile) write(raw rawFile, p []byte, at int64) int32 {
	end := at + int64(len(p))
	from, to := at, end
	if at < f.size { // it overwrites, so it covers whole sectors
		from, to = at-at%sectorSize, max(end, min(f.size, (end+sectorSize-1)/sectorSize*sectorSize))
	}
	f.buffer = slices.Grow(f.buffer[:0], int(to-from))[:to-from]
	for _, kept := range [][2]int64{{from, at}, {end, to}} {
		if kept[0] == kept[1] {
			continue
		}
		if code := f.read(raw, f.buffer[kept[0]-from:kept[1]-from], kept[0]); code != 0 {
			return code
		}
	}
	copy(f.buffer[at-from:], p)
	for sector := from / sectorSize; at < f.size && sector*sectorSize < to; sector++ {
		for int64(len(f.generations)) <= sector {
			f.generations = append(f.generations, 0)
		}
		f.generations[sector]++
	}
	f.size = max(f.size, to)
	f.xor(f.buffer, from)
	return raw.write(f.buffer, from)
}

package engine

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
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

// fileKeys derives a key for each temporary file. It is safe for concurrent use.
type fileKeys struct {
	mu     sync.Mutex
	secret [32]byte // guarded by mu
}

// Seed mixes bytes from a secure source into the keys of later temporary files. Without a call, those keys are not secret.
func (e *Engine) Seed(rand io.Reader) error {
	var seed [32]byte
	if _, err := io.ReadFull(rand, seed[:]); err != nil {
		return fmt.Errorf("making a key for temporary files: %w", err)
	}
	e.disk.keys.next(seed[:])
	return nil
}

// next returns a key, and replaces the secret, so that no later state reveals the key.
func (k *fileKeys) next(seed []byte) (key []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	both := sha512.Sum512(slices.Concat(k.secret[:], seed))
	k.secret = [32]byte(both[:])
	return both[32:]
}

func (k *fileKeys) newFile() *cipherFile {
	block, _ := aes.NewCipher(k.next(nil)) // it fails only for another length of key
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

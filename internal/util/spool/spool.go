// Package spool encrypts temporary files under keys that exist only in memory.
//
// A temporary file may hold values of an encrypted class, which a shred must be able to destroy. What a crash leaves
// of a spool is unreadable. The cipher is AES-256 in counter mode, so it does not detect changes.
//
//	s := spool.New(file)
//	_, err := io.Copy(s, input)
//	again := s.Reader()
package spool

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"io"
	"os"
)

// Key encrypts one temporary file. It must not be used for a second one.
type Key [32]byte

// NewKey returns a random key.
func NewKey() (k Key) {
	_, _ = rand.Read(k[:]) // it never fails
	return k
}

// stream returns the key stream from a byte offset of the file on.
func (k *Key) stream(at uint64) cipher.Stream {
	block, _ := aes.NewCipher(k[:]) // the key has a valid length
	s := cipher.NewCTR(block, binary.BigEndian.AppendUint64(make([]byte, 8), at/aes.BlockSize))
	skipped := make([]byte, at%aes.BlockSize)
	s.XORKeyStream(skipped, skipped)
	return s
}

// Reader encrypts the file's plaintext, or decrypts the file. r must be at its start.
func (k *Key) Reader(r io.Reader) io.Reader { return cipher.StreamReader{S: k.stream(0), R: r} }

// File is an encrypted temporary file. Write all of it, and then read it.
type File struct {
	file *os.File
	key  Key
	to   io.Writer
	size int64
}

// New returns a spool over an empty file, which stays the caller's to close.
func New(file *os.File) *File {
	s := &File{file: file, key: NewKey()}
	s.to = cipher.StreamWriter{S: s.key.stream(0), W: file}
	return s
}

// Write appends to the spool.
func (s *File) Write(p []byte) (int, error) {
	n, err := s.to.Write(p)
	s.size += int64(n)
	return n, err
}

// ReadAt implements [io.ReaderAt].
func (s *File) ReadAt(p []byte, at int64) (int, error) {
	n, err := s.file.ReadAt(p, at)
	s.key.stream(uint64(at)).XORKeyStream(p[:n], p[:n])
	return n, err
}

// Reader returns all that was written.
func (s *File) Reader() *io.SectionReader { return io.NewSectionReader(s, 0, s.size) }

package library

import "graven/internal/format/record"

// Content is a value for a transaction: bytes in memory, or a value that a library has staged. The zero value is empty.
type Content struct {
	bytes   []byte
	staged  *staged
	subject string
}

type staged struct {
	content any
	id      record.ID
	size    uint64
	discard func()
}

// Bytes returns b as a value. It does not copy b.
func Bytes(b []byte) Content { return Content{bytes: b} }

// Staged wraps a value that a library has staged.
func Staged(content any, id record.ID, size uint64, discard func()) Content {
	return Content{staged: &staged{content, id, size, discard}}
}

// stagedAs returns what [Staged] was given, if that has the type C.
func stagedAs[C any](c Content) (content C, is bool) {
	if c.staged != nil {
		content, is = c.staged.content.(C)
	}
	return content, is
}

// Open returns a value in a library's own type, and its own data subject, which may be empty.
func Open[C any](c Content, fromBytes func([]byte) C) (content C, dataSubject string) {
	if content, is := stagedAs[C](c); is {
		return content, c.subject
	}
	return fromBytes(c.bytes), c.subject
}

// BytesIn returns the bytes of a value, or nil if it is staged.
func BytesIn(c *Content) []byte { return c.bytes }

// About returns the value with a data subject of its own, for a transaction about several people.
func (c Content) About(dataSubject string) Content {
	c.subject = dataSubject
	return c
}

// ID returns the SHA-256 of the value. In an encrypted class, the ledger has that of its ciphertext instead.
func (c Content) ID() record.ID {
	if c.staged != nil {
		return c.staged.id
	}
	return record.IDOf(c.bytes)
}

// Size returns the length of the value in bytes.
func (c Content) Size() uint64 {
	if c.staged != nil {
		return c.staged.size
	}
	return uint64(len(c.bytes))
}

// Discard releases a staged value. Call it after the commit, or instead of one. A committed transaction keeps the value,
// and a second call does nothing.
func (c Content) Discard() {
	if c.staged != nil {
		c.staged.discard()
	}
}

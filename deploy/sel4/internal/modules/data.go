package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
)

// From the binary format of WebAssembly. Its unsigned integers are those of [binary.Uvarint].
const (
	preamble    = "\x00asm\x01\x00\x00\x00"
	dataSection = 11
	// An active segment of memory 0 starts with these bytes, a constant offset and offsetEnd.
	segmentStart = "\x00\x41"
	offsetEnd    = "\x0b"
)

var errUnexpected = errors.New("the module is not laid out as Go's linker writes it")

// joinData replaces a module's data segments by one that gives the same initial memory, and changes nothing else.
// Go writes up to 100,000 segments. wasm2c loads them in one function, whose compilation takes gigabytes.
func joinData(module []byte) ([]byte, error) {
	r := &reader{rest: module}
	r.expect(preamble)
	for len(r.rest) > 0 && r.err == nil {
		before := module[:len(module)-len(r.rest)]
		id, section := r.number(), r.vector()
		if id != dataSection {
			continue
		}
		memory, err := initialMemory(section)
		joined := appendVector([]byte("\x01"+segmentStart+"\x00"+offsetEnd), memory)
		return slices.Concat(before, appendVector([]byte{dataSection}, joined), r.rest), err
	}
	return nil, errUnexpected
}

func initialMemory(section []byte) (memory []byte, err error) {
	r := &reader{rest: section}
	for count := r.number(); count > 0 && r.err == nil; count-- {
		r.expect(segmentStart)
		offset := r.number() // it is signed, but never negative
		r.expect(offsetEnd)
		content := r.vector()
		memory = append(memory, make([]byte, max(0, offset+len(content)-len(memory)))...)
		copy(memory[offset:], content)
	}
	return memory, r.err
}

func appendVector(to, content []byte) []byte {
	return append(binary.AppendUvarint(to, uint64(len(content))), content...)
}

type reader struct {
	rest []byte
	err  error
}

func (r *reader) expect(prefix string) {
	rest, found := bytes.CutPrefix(r.rest, []byte(prefix))
	if !found {
		r.err = errUnexpected
	}
	r.rest = rest
}

func (r *reader) number() int {
	n, length := binary.Uvarint(r.rest)
	if length <= 0 || n >= 1<<30 {
		r.err = errUnexpected
		return 0
	}
	r.rest = r.rest[length:]
	return int(n)
}

func (r *reader) vector() (content []byte) {
	length := r.number()
	if length > len(r.rest) {
		r.err = errUnexpected
		return nil
	}
	content, r.rest = r.rest[:length], r.rest[length:]
	return content
}

// Package wasmopt rewrites a WebAssembly module that Go has built, so that wazero compiles it to
// faster code. The result is standard WebAssembly with the same imports, exports and data.
//
// Go must be able to suspend a goroutine at any call. So it cuts each function into segments, and
// reaches every segment through one br_table at the top of the function: when it resumes the function,
// but also for every if and for. wazero, in turn, checks the bounds of each memory access, and omits
// a check only if the same value has already passed one at a larger offset. Four passes remove most of both costs:
//
//   - mirror.go copies the two words that most functions read into globals.
//   - frame.go computes the address of the stack frame once per invocation.
//   - access.go expresses addresses as offsets from few values, and checks the largest offset first.
//   - flow.go finds the loops, and emit.go writes jumps as direct branches. Only resuming needs a dispatch.
//
// Invariants:
//   - A function that does not have the expected shape, such as one in assembly, keeps its control flow.
//   - The module must not move a goroutine's stack during a call that returns normally. Growing a
//     stack unwinds all calls. Shrinking may not, so package guestbuild turns it off.
//   - This package is not trusted. wazero validates the result and checks its memory accesses.
//
// Example:
//
//	faster, stats, err := wasmopt.Rewrite(module)
package wasmopt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
)

const header = "\x00asm\x01\x00\x00\x00"

// Section ids.
const (
	memorySection = 5
	globalSection = 6
	codeSection   = 10
)

// Stats counts the functions of a module.
type Stats struct {
	Functions, Rewritten int
	ReadLimit, ReadFlag  int // how many read a global instead of the stack limit, or the flag of the write barrier
}

// Rewrite returns the faster module. The same input gives the same bytes.
func Rewrite(module []byte) ([]byte, Stats, error) {
	var stats Stats
	rest, ok := bytes.CutPrefix(module, []byte(header))
	if !ok {
		return nil, stats, errors.New("not a WebAssembly module of version 1")
	}
	out, r := []byte(header), &reader{rest: rest}
	var memory int64 // its initial size in bytes
	var copies mirrors
	for len(r.rest) > 0 {
		id := r.byte()
		section := r.sized()
		switch s := (&reader{rest: section}); id {
		case memorySection:
			count, hasMaximum, pages := s.unsigned(), s.byte(), s.unsigned()
			memory = pages << 16
			section = append(binary.AppendUvarint([]byte{byte(count), hasMaximum}, uint64(pages+sparePage>>16)), s.rest...)
		case globalSection:
			section = copies.addGlobals(s)
		case codeSection:
			var err error
			if section, stats, err = rewriteCode(s, memory, &copies); err != nil {
				return nil, stats, err
			}
		}
		out = appendSized(append(out, id), section)
	}
	return out, stats, r.err
}

func rewriteCode(r *reader, memory int64, copies *mirrors) (section []byte, stats Stats, err error) {
	var bodies [][]byte
	for count := r.unsigned(); count > 0 && r.err == nil; count-- {
		bodies = append(bodies, r.sized())
	}
	if r.err != nil {
		return nil, stats, r.err
	}
	if err := copies.findFlag(bodies); err != nil {
		return nil, stats, err
	}
	section = binary.AppendUvarint(nil, uint64(len(bodies)))
	for _, body := range bodies {
		locals, code, _ := decode(body) // findFlag has decoded it
		code = hideSparePage(copies.rewrite(code))
		stats.Functions++
		stats.ReadLimit += reads(code, copies.limit)
		stats.ReadFlag += reads(code, copies.flag)
		body = encode(locals, code)
		if f, ok := parse(locals, code); ok && f.fixFrame() {
			f.shareChecks(memory)
			if code, ok := f.structure(); ok {
				body = encode(f.locals, code)
				stats.Rewritten++
			}
		}
		section = appendSized(section, body)
	}
	return section, stats, nil
}

// reads returns 1 if the code reads a mirror, and otherwise 0.
func reads(code []instr, mirror int64) int {
	if mirror != 0 && slices.ContainsFunc(code, func(i instr) bool { return i.op == opGlobalGet && i.n == mirror }) {
		return 1
	}
	return 0
}

// Package wasmopt rewrites a WebAssembly module that Go has built, so that wazero compiles it to
// faster code. The result is standard WebAssembly with the same imports, exports and data.
//
// Go must be able to suspend a goroutine at any call. So it cuts each function into segments, and
// reaches every segment through one br_table at the top of the function: when it resumes the function,
// but also for every if and for. wazero, in turn, checks the bounds of each memory access, and omits
// a check only if the same value has already passed one at a larger offset. These passes remove most of both costs:
//
//   - mirror.go copies the two words that most functions read into globals.
//   - calls.go finds the functions that never return, so that no path continues after a panic.
//   - frame.go computes the address of the stack frame once per invocation.
//   - access.go expresses addresses as offsets from few values, and checks the largest offset first.
//   - flow.go finds the loops, and emit.go writes jumps as direct branches. Only resuming needs a
//     dispatch, so emit.go moves it into a second copy of the function.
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
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
)

const header = "\x00asm\x01\x00\x00\x00"

// Section ids.
const (
	customSection   = 0
	importSection   = 2
	functionSection = 3
	memorySection   = 5
	globalSection   = 6
	codeSection     = 10
)

// Stats counts the functions of a module.
type Stats struct {
	Functions, Rewritten int
	Irreducible          int // how many keep their control flow because a loop has two entries
	ReadLimit, ReadFlag  int // how many read a global instead of the stack limit, or the flag of the write barrier
}

// module is what the passes know of the whole module.
type module struct {
	imports int64            // how many functions it imports; Go imports nothing else
	types   []int64          // of each function that it defines
	bodies  [][]byte         // of each function that it defines
	names   map[int64]string // by function index
	memory  int64            // its initial size in bytes
	copies  mirrors
}

// Rewrite returns the faster module, without custom sections. The same input gives the same bytes.
// The input should have the names of its functions, or fewer of them are rewritten.
func Rewrite(wasm []byte) ([]byte, Stats, error) {
	rest, ok := bytes.CutPrefix(wasm, []byte(header))
	if !ok {
		return nil, Stats{}, errors.New("not a WebAssembly module of version 1")
	}
	var m module
	var order []byte
	sections := map[byte][]byte{}
	for r := (&reader{rest: rest}); len(r.rest) > 0; {
		id, section := r.byte(), r.sized()
		section, err := m.read(id, section)
		if err = cmp.Or(r.err, err); err != nil {
			return nil, Stats{}, err
		}
		if id != customSection {
			order, sections[id] = append(order, id), section
		}
	}
	stats, err := m.rewriteCode()
	if err != nil {
		return nil, stats, err
	}
	sections[functionSection] = vector(m.types, func(to []byte, t int64) []byte { return binary.AppendUvarint(to, uint64(t)) })
	sections[codeSection] = vector(m.bodies, appendSized)
	out := []byte(header)
	for _, id := range order {
		out = appendSized(append(out, id), sections[id])
	}
	return out, stats, nil
}

func vector[T any](items []T, encode func(to []byte, item T) []byte) []byte {
	out := binary.AppendUvarint(nil, uint64(len(items)))
	for _, item := range items {
		out = encode(out, item)
	}
	return out
}

// read takes what the passes need from a section, and returns the section's new content.
func (m *module) read(id byte, section []byte) ([]byte, error) {
	r := &reader{rest: section}
	switch id {
	case customSection:
		if names := functionNames(r); names != nil {
			m.names = names
		}
	case importSection:
		m.imports = r.unsigned()
	case functionSection:
		for count := r.unsigned(); count > 0 && r.err == nil; count-- {
			m.types = append(m.types, r.unsigned())
		}
	case memorySection:
		count, hasMaximum, pages := r.unsigned(), r.byte(), r.unsigned()
		m.memory = pages << 16
		section = append(binary.AppendUvarint([]byte{byte(count), hasMaximum}, uint64(pages+sparePage>>16)), r.rest...)
	case globalSection:
		section = m.copies.addGlobals(r)
	case codeSection:
		for count := r.unsigned(); count > 0 && r.err == nil; count-- {
			m.bodies = append(m.bodies, r.sized())
		}
	}
	return section, r.err
}

// rewriteCode replaces the bodies, and appends the functions that resume them.
func (m *module) rewriteCode() (stats Stats, err error) {
	if err := m.copies.findFlag(m.bodies); err != nil {
		return stats, err
	}
	if stats.Functions = len(m.bodies); len(m.types) != len(m.bodies) {
		return stats, errors.New("the module declares other functions than it defines")
	}
	ending := map[int64]bool{}
	for n, body := range m.bodies {
		locals, code, _ := decode(body) // findFlag has decoded it
		ending[m.imports+int64(n)] = neverReturns(m.names[m.imports+int64(n)], locals, code)
	}
	for n := range stats.Functions {
		locals, code, _ := decode(m.bodies[n])
		code = hideSparePage(m.copies.rewrite(code))
		stats.ReadLimit += reads(code, m.copies.limit)
		stats.ReadFlag += reads(code, m.copies.flag)
		m.bodies[n] = encode(locals, code)
		f, ok := parse(locals, code, ending)
		if !ok || !f.fixFrame() {
			continue
		}
		f.shareChecks(m.memory)
		begin, resume, ok := f.structure(m.imports + int64(len(m.bodies)))
		if !ok {
			stats.Irreducible++
			continue
		}
		stats.Rewritten++
		if m.bodies[n] = encode(f.locals, begin); resume != nil {
			m.types, m.bodies = append(m.types, m.types[n]), append(m.bodies, encode(f.locals, resume))
		}
	}
	return stats, nil
}

// reads returns 1 if the code reads a mirror, and otherwise 0.
func reads(code []instr, mirror int64) int {
	if mirror != 0 && slices.ContainsFunc(code, func(i instr) bool { return i.op == opGlobalGet && i.n == mirror }) {
		return 1
	}
	return 0
}

package wasmopt

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Go reads two words of memory in most functions: the goroutine's stack limit at the start, and the
// flag of the write barrier before it stores a pointer. Each read has a bounds check. A global has
// none, so this pass keeps a copy of each word in a global, and renews it wherever the word can change.

// Go's global for the current goroutine, and the offsets of fields in the runtime's type g.
const (
	globalG                               = 2
	stackLowAt, stackHighAt, stackLimitAt = 0, 8, 16
)

// safeStackGuard is more than Go keeps free at the low end of a stack, in bytes.
const safeStackGuard = 2048

// mirrors are the globals that hold the copies.
type mirrors struct {
	limit, flag int64 // their indexes; flag is 0 if no word qualifies
	flagAt      int64 // the flag's address
}

// addGlobals appends the mirrors to the section of globals.
func (m *mirrors) addGlobals(r *reader) (section []byte) {
	count := r.unsigned()
	m.limit, m.flag = count, count+1
	section = append(binary.AppendUvarint(nil, uint64(count+2)), r.rest...)
	return append(section, typeI32, 1, byte(opI32Const), 0, byte(opEnd), typeI64, 1, byte(opI64Const), 0, byte(opEnd))
}

func readFlag(address int64) []instr {
	return []instr{in(opI64Const, address), in(opWrap, 0), in(opI64Load32U, 0)}
}

// findFlag takes the word that is most often read and compared with zero for the flag. The copy is
// correct for any variable whose address the code uses only to read or write it, so that is checked.
func (m *mirrors) findFlag(bodies [][]byte) error {
	tests, escapes := map[int64]int{}, map[int64]bool{}
	for n, body := range bodies {
		_, code, err := decode(body)
		if err != nil {
			return fmt.Errorf("function %d: %w", n, err)
		}
		for at, i := range code {
			if startsWith(code[at:], append(readFlag(anyN), in(opI64Eqz, 0))...) {
				tests[i.n]++
			} else if i.op == opI32Const || i.op == opI64Const && !startsWith(code[at+1:], in(opWrap, 0)) {
				escapes[i.n&^3] = true
			}
		}
	}
	if m.limit <= globalG {
		return errors.New("the module lacks the globals of Go")
	}
	for _, address := range slices.Sorted(maps.Keys(tests)) {
		if tests[address] > tests[m.flagAt] {
			m.flagAt = address
		}
	}
	if m.flagAt == 0 || m.flagAt%4 != 0 || escapes[m.flagAt] {
		m.flag = 0
	}
	return nil
}

// rewrite makes the code of a function read and renew the copies.
func (m *mirrors) rewrite(code []instr) (out []instr) {
	writesFlag := m.writesFlag(code)
	for _, i := range code {
		switch out = append(out, i); {
		case endsWith(out, append([]instr{in(opLocalGet, localSP)}, readG(stackLimitAt)...)...):
			out = append(out[:len(out)-len(readG(0))], in(opGlobalGet, m.limit))
		case m.flag != 0 && endsWith(out, readFlag(m.flagAt)...):
			out = append(out[:len(out)-len(readFlag(0))], in(opGlobalGet, m.flag))
		case i.op == opGlobalSet && i.n == globalG:
			out = slices.Concat(out, m.renewLimit(), m.renewFlag())
		case writesFlag && (i.op.stores() || i.op == opMemoryCopy || i.op == opMemoryFill):
			out = append(out, m.renewFlag()...)
		}
	}
	return out
}

// writesFlag reports whether the code uses an address within the flag for anything but a load.
func (m *mirrors) writesFlag(code []instr) bool {
	for at, i := range code[:max(len(code)-2, 0)] {
		if next := code[at+2].op; i.op == opI64Const && i.n&^3 == m.flagAt && (!next.accessesMemory() || next.stores()) {
			return true
		}
	}
	return false
}

func (m *mirrors) renewFlag() []instr {
	if m.flag == 0 {
		return nil
	}
	return append(readFlag(m.flagAt), in(opGlobalSet, m.flag))
}

func readG(offset int64) []instr {
	return []instr{in(opGlobalGet, globalG), in(opWrap, 0), in(opI32Load, offset)}
}

// renewLimit follows each change of goroutine. The runtime moves a stack only from another goroutine.
// It also raises the limit above the stack to ask for preemption, which one thread has no use for.
// The copy never has that value, because it would not see the request being withdrawn.
func (m *mirrors) renewLimit() []instr {
	return slices.Concat(
		readG(stackLimitAt), readG(stackLowAt), []instr{in(opI32Const, safeStackGuard), in(opI32Add, 0)},
		readG(stackLimitAt), readG(stackHighAt), []instr{in(opI32LtU, 0), in(opSelect, 0), in(opGlobalSet, m.limit)},
	)
}

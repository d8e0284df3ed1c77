package wasmopt

import "slices"

// maxUnrolled is the largest size in bytes of a copy or a zeroing that becomes loads and stores.
// wazero makes memory.copy a call, and memory.fill several.
const maxUnrolled = 192

// zeroPage is how many bytes at the address 0 Go's linker reserves. Nothing writes to them.
const zeroPage = 4096

// sparePage is how many bytes at the end of the memory are hidden from Go. So the check of a pointer
// can cover that many, and then holds for all the fields that are accessed through it later.
const sparePage = 1 << 16

// hideSparePage makes memory.size report one page less. Go then always grows the memory a page early.
func hideSparePage(code []instr) (out []instr) {
	for _, i := range code {
		if out = append(out, i); i.op == opMemorySize {
			out = append(out, in(opI32Const, 1), in(opI32Sub, 0))
		}
	}
	return out
}

// accessBytes are the sizes of the loads and stores, from opI32Load on.
var accessBytes = [...]int64{4, 8, 4, 8, 1, 1, 2, 2, 1, 1, 2, 2, 4, 4, 4, 8, 4, 8, 1, 2, 1, 2, 4}

// accesses is the state of shareChecks.
type accesses struct {
	*function
	memory   int64           // constant addresses below this are always valid
	narrow   map[int64]int64 // for each 64-bit local that holds addresses, a local with its low 32 bits
	zero     int64           // a local that is never set: the base of constant addresses
	from, to int64           // locals for the addresses of a copy

	frameEnd, constantEnd int64 // the largest ends of the accesses at the frame's base and at zero
	constants             int   // how many accesses are at zero
}

// shareChecks rewrites memory accesses so that wazero can omit most bounds checks.
func (f *function) shareChecks(memory int64) {
	a := &accesses{function: f, memory: memory, narrow: map[int64]int64{}}
	a.zero, a.from, a.to = f.addLocal(), f.addLocal(), f.addLocal()
	for s := range f.segments {
		f.segments[s].code = a.findAddresses(f.segments[s].code)
	}
	for s := range f.segments {
		code := f.segments[s].code
		f.segments[s].code = a.lower(code, a.rebase(code))
	}
	f.bases = []base{{localSP, max(a.frameEnd, 1)}}
	if a.constants > 1 {
		f.bases = append(f.bases, base{a.zero, a.constantEnd})
	}
}

// base is a local that holds an address, and the offset at which the largest access from it ends.
type base struct{ local, end int64 }

// probe makes wazero check the largest access. It removes the unused load, but not the check.
func (b base) probe() []instr {
	return []instr{in(opLocalGet, b.local), in(opLocalTee, b.local), in(opI32Load8U, b.end-1), in(opDrop, 0)}
}

// findAddresses replaces each simple computation of an address by one instruction, and unrolls copies.
func (a *accesses) findAddresses(code []instr) (out []instr) {
	for _, i := range code {
		last := len(out) - 1
		switch {
		case i.op == opLocalTee:
			out = append(out, in(opLocalSet, i.n), in(opLocalGet, i.n))
		case i.op == opWrap && endsWith(out, in(opLocalGet, anyN)):
			wide := out[last].n
			if a.narrow[wide] == 0 {
				a.narrow[wide] = a.addLocal()
			}
			out[last] = in(opPointer, a.narrow[wide])
		case i.op == opWrap && endsWith(out, in(opI64Const, anyN)):
			out[last] = in(opI32Const, int64(int32(out[last].n)))
		case i.op == opWrap && endsWith(out, in(opFrame, anyN), in(opExtend, 0)):
			out = out[:last]
		case i.op == opI64Add && endsWith(out, in(opFrame, anyN), in(opExtend, 0), in(opI64Const, anyN)) && uint64(out[last].n) <= maxFrame:
			out[last-2].n += out[last].n
			out = out[:last]
		case i.op == opMemoryCopy && hasSmallSize(out):
			out = a.unrollCopy(out[:last], out[last].n)
		case i.op == opMemoryFill && hasSmallSize(out) && endsWith(out[:last], in(opI32Const, 0)):
			out = a.unrollZeroing(out[:last-1], out[last].n)
		case i.op == opMemoryFill && endsWith(out, in(opI32Const, 0), in(opI32Const, anyN)) && uint64(out[last].n) <= zeroPage:
			out = append(out, instr{op: opMemoryCopy, extra: []byte{0, 0}}) // the value 0 becomes the source's address
		default:
			out = append(out, i)
		}
	}
	return out
}

func hasSmallSize(code []instr) bool {
	return endsWith(code, in(opI32Const, anyN)) && code[len(code)-1].n >= 8 && code[len(code)-1].n <= maxUnrolled
}

// takeAddress removes the address that the code leaves on the stack, and returns an instruction that pushes it.
func takeAddress(code []instr, spare int64) ([]instr, instr) {
	if last := len(code) - 1; last >= 0 && slices.Contains([]opcode{opFrame, opPointer, opI32Const}, code[last].op) {
		return code[:last], code[last]
	}
	return append(code, in(opLocalSet, spare)), in(opPointer, spare)
}

// unrollCopy copies in words. Go emits a copy of constant size only for ranges that are disjoint or equal.
func (a *accesses) unrollCopy(code []instr, size int64) []instr {
	code, from := takeAddress(code, a.from)
	code, to := takeAddress(code, a.to)
	for ; size > 0; size -= 8 {
		code = append(code, to, from, in(opI64Load, max(size-8, 0)), in(opI64Store, max(size-8, 0)))
	}
	return code
}

func (a *accesses) unrollZeroing(code []instr, size int64) []instr {
	code, to := takeAddress(code, a.to)
	for ; size > 0; size -= 8 {
		code = append(code, to, in(opI64Const, 0), in(opI64Store, max(size-8, 0)))
	}
	return code
}

// effect returns how many values an instruction pops and pushes. known is false for calls and control flow.
func effect(op opcode) (pops, pushes int, known bool) {
	switch {
	case op == opLocalGet, op == opGlobalGet, op == opFrame, op == opPointer, op >= opI32Const && op <= opF64Const:
		return 0, 1, true
	case op == opLocalSet, op == opGlobalSet, op == opDrop:
		return 1, 0, true
	case op == opNop:
		return 0, 0, true
	case op == opSelect:
		return 3, 1, true
	case op.stores():
		return 2, 0, true
	case op.accessesMemory(), op == opI32Eqz, op == opI64Eqz,
		op >= 0x67 && op <= 0x69, op >= 0x79 && op <= 0x7b, // clz, ctz and popcnt
		op >= 0x8b && op <= 0x91, op >= 0x99 && op <= 0x9f, // abs to sqrt
		op.isOperator() && op >= opWrap: // conversions
		return 1, 1, true
	case op.isOperator():
		return 2, 1, true
	}
	return 0, 0, false
}

// rebase moves the constant part of each address into the access's offset. For each run of accesses
// through one pointer, without a branch between them, it returns the end of the largest access,
// by the position of the instruction that first pushes the pointer.
func (a *accesses) rebase(code []instr) (ends map[int]int64) {
	ends = map[int]int64{}
	var stack []int          // the position of the instruction that pushed each value
	first := map[int64]int{} // where each pointer was first pushed in this run
	runOf := map[int]int{}   // the same, by each position where it is pushed
	for at := range code {
		i := &code[at]
		pops, pushes, known := effect(i.op)
		if !known {
			stack = stack[:0]
			clear(first)
			continue
		}
		switch {
		case i.op == opLocalSet:
			delete(first, i.n)
			delete(first, a.narrow[i.n])
		case i.op == opPointer:
			if _, ok := first[i.n]; !ok {
				first[i.n] = at
			}
			runOf[at] = first[i.n]
		case i.op.accessesMemory() && len(stack) >= pops:
			pushed := stack[len(stack)-pops]
			address, end := &code[pushed], i.n+accessBytes[i.op-opI32Load]
			switch {
			case address.op == opPointer:
				ends[runOf[pushed]] = max(ends[runOf[pushed]], end)
			case address.op == opFrame:
				a.frameEnd = max(a.frameEnd, address.n+end)
				i.n, address.n = i.n+address.n, 0
			case address.op == opI32Const && address.n >= 0 && address.n+end <= a.memory:
				a.constantEnd, a.constants = max(a.constantEnd, address.n+end), a.constants+1
				i.n, *address = i.n+address.n, in(opLocalGet, a.zero)
			}
		}
		if stack = stack[:max(len(stack)-pops, 0)]; pushes > 0 {
			stack = append(stack, at)
		}
	}
	return ends
}

// lower replaces opFrame and opPointer by WebAssembly, and keeps the narrow copies of locals current.
func (a *accesses) lower(code []instr, ends map[int]int64) (out []instr) {
	for at, i := range code {
		switch {
		case i.op == opFrame:
			if out = append(out, in(opLocalGet, localSP)); i.n != 0 {
				out = append(out, in(opI32Const, i.n), in(opI32Add, 0))
			}
		case i.op == opPointer:
			if end := ends[at]; end > 0 {
				out = append(out, base{i.n, max(end, sparePage)}.probe()...)
			}
			out = append(out, in(opLocalGet, i.n))
		case i.op == opLocalSet && a.narrow[i.n] != 0:
			out = append(out, in(opLocalTee, i.n), in(opWrap, 0), in(opLocalSet, a.narrow[i.n]))
		default:
			out = append(out, i)
		}
	}
	return out
}

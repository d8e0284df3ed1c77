package wasmopt

import "slices"

// Instructions that exist only between the passes.
const (
	opJump     opcode = 0x100 + iota // continues at segment n
	opUnwindIf                       // returns 1 if a call has returned 1
	opFrame                          // pushes the address that is n bytes above the frame's base
	opPointer                        // pushes local n, which has 32 bits and holds an address
)

// Go's calling convention.
const (
	localPC  = 0 // the parameter: where to resume, or 0 to begin
	localSP  = 1 // a copy of the stack pointer; after fixFrame, the frame's base
	globalSP = 0
)

// function is a function of Go, without the dispatch at its top.
type function struct {
	locals   []byte // the types, from localSP on
	segments []segment
	entry    int64  // how far the frame's base is below the stack pointer when the function begins
	bases    []base // the locals that are set only once and that accesses start from; the frame is first
}

// segment is code that is entered only at its start. It ends with a jump, a return or a trap.
type segment struct {
	code    []instr
	endPC   int64 // the values of localPC that select it are below this, and not below the previous segment's
	resumes bool  // the runtime may resume the function here
}

// addLocal adds a local of 32 bits, and returns its index.
func (f *function) addLocal() int64 {
	f.locals = append(f.locals, typeI32)
	return int64(len(f.locals))
}

// anyN in a pattern matches every immediate.
const anyN = -1 << 63

func startsWith(code []instr, pattern ...instr) bool {
	return len(code) >= len(pattern) && slices.EqualFunc(code[:len(pattern)], pattern, func(i, p instr) bool {
		return i.op == p.op && (p.n == anyN || i.n == p.n)
	})
}

func endsWith(code []instr, pattern ...instr) bool {
	return len(code) >= len(pattern) && startsWith(code[len(code)-len(pattern):], pattern...)
}

// leaves reports whether control never reaches the end of the code.
func leaves(code []instr) bool {
	return len(code) > 0 && slices.Contains([]opcode{opJump, opBr, opReturn, opUnreachable}, code[len(code)-1].op)
}

var reloadSP = []instr{in(opGlobalGet, globalSP), in(opLocalSet, localSP)}

// parse finds the segments of a function that has this shape:
//
//	global.get SP; local.set SP
//	block                              ; optional: a branch to it returns 1
//	  loop                             ; optional: a branch to it is a jump
//	    block … block                  ; one for each segment
//	      local.get PC; br_table
//	    end segment … end segment
//	  end
//	  unreachable
//	end; i32.const 1
//
// ending has the indexes of the functions that never return.
func parse(locals []byte, code []instr, ending map[int64]bool) (f *function, ok bool) {
	at := slices.IndexFunc(code, func(i instr) bool { return i.op == opBrTable })
	if !startsWith(code, reloadSP...) || at < 0 || !startsWith(code[at-1:], in(opLocalGet, localPC), in(opBrTable, 0), in(opEnd, 0)) {
		return nil, false
	}
	table, opened := code[at].table, code[len(reloadSP):at-1]
	count := int(table[len(table)-1]) + 1
	if !slices.IsSorted(table) || count > len(opened) || slices.ContainsFunc(opened, func(i instr) bool { return i.op != opBlock && i.op != opLoop }) {
		return nil, false
	}
	outer, tail := opened[:len(opened)-count], []instr{in(opUnreachable, 0)}
	if endsWith(outer, in(opLoop, typeNone)) {
		tail = slices.Insert(tail, 0, in(opEnd, 0))
	}
	if startsWith(outer, in(opBlock, typeNone)) {
		tail = append(tail, in(opEnd, 0), in(opI32Const, 1))
	}
	if tail, code = append(tail, in(opEnd, 0)), code[at+2:]; len(outer) > 2 || !endsWith(code, tail...) {
		return nil, false
	}
	f = &function{locals: locals, segments: make([]segment, count)}
	for pc, s := range table {
		f.segments[s].endPC = int64(pc) + 1
	}
	return f, f.split(code[:len(code)-len(tail)], outer, table, ending)
}

// split distributes the code over the segments, and replaces the branches that leave a segment.
func (f *function) split(code, outer []instr, table []int64, ending map[int64]bool) bool {
	s, depth := 0, int64(0)
	for _, i := range code {
		seg := &f.segments[s]
		switch {
		case i.op == opBrTable:
			return false
		case i.op.opensBlock():
			depth++
		case i.op == opEnd && depth > 0:
			depth--
		case i.op == opEnd:
			if s++; s == len(f.segments) {
				return false
			}
			calls := endsWith(seg.code, in(opUnwindIf, 0))
			if call := slices.Concat([]instr{in(opCall, anyN)}, reloadSP, []instr{in(opUnwindIf, 0)}); endsWith(seg.code, call...) && ending[seg.code[len(seg.code)-len(call)].n] {
				seg.code = append(seg.code, in(opUnreachable, 0))
			} else if f.segments[s].resumes = calls; !leaves(seg.code) {
				seg.code = append(seg.code, in(opJump, int64(s)))
			}
			continue
		case (i.op == opBr || i.op == opBrIf) && i.n >= depth:
			target := int64(len(outer)+len(f.segments)-s-2) - (i.n - depth) // as an index into outer
			switch {
			case target < 0 || target >= int64(len(outer)):
				return false
			case i.op == opBrIf && outer[target].op == opBlock:
				i = in(opUnwindIf, 0)
			case i.op == opBr && outer[target].op == opLoop && endsWith(seg.code, in(opI32Const, anyN), in(opLocalSet, localPC)):
				pc := min(uint64(seg.code[len(seg.code)-2].n), uint64(len(table)-1))
				i, seg.code = in(opJump, table[pc]), seg.code[:len(seg.code)-2]
			default:
				return false
			}
		}
		seg.code = append(seg.code, i)
	}
	f.segments[s].code = append(f.segments[s].code, in(opUnreachable, 0))
	return s == len(f.segments)-1 && depth == 0
}

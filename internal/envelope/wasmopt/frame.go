package wasmopt

// returnAddress is the size of a return address on Go's stack. The frame's base is that far below
// the stack pointer of the function's body, so that the address for a call is at offset 0.
const returnAddress = 8

// maxFrame is the largest frame that is rewritten, in bytes. The frame's base is checked before the
// stack has grown, so it must not wrap around. Every stack lies above more data than this.
const maxFrame = 64 << 10

func moveSP(op opcode, bytes int64) []instr {
	return []instr{in(opLocalGet, localSP), in(opI32Const, bytes), in(op, 0), in(opLocalTee, localSP), in(opGlobalSet, globalSP)}
}

// The sequences that change the stack pointer.
var (
	lowerSP    = moveSP(opI32Sub, anyN)
	raiseSP    = moveSP(opI32Add, anyN)
	pushReturn = append(moveSP(opI32Sub, returnAddress), in(opLocalGet, localSP), in(opI64Const, anyN), in(opI64Store, 0))
)

// callLength returns how many instructions at the start of the code call a function of Go, or 0.
func callLength(code []instr) int {
	if !startsWith(code, pushReturn...) {
		return 0
	}
	for _, call := range [][]instr{
		{in(opI32Const, 0), in(opCall, anyN)},
		{in(opI64Const, 16), in(opI64ShrU, 0), in(opWrap, 0), in(opLocalSet, localPC), in(opI32Const, 0), in(opLocalGet, localPC), in(opCallIndirect, anyN)},
	} {
		if startsWith(code[len(pushReturn):], call...) {
			return len(pushReturn) + len(call)
		}
	}
	return 0
}

// frameSize returns by how much the prologue lowers the stack pointer.
func frameSize(code []instr) int64 {
	for ; len(code) > 0; code = code[max(1, callLength(code)):] {
		if callLength(code) == 0 && startsWith(code, lowerSP...) {
			return code[1].n
		}
	}
	return 0
}

// fixFrame replaces the stack pointer by offsets from the frame's base, which does not change during
// an invocation. The global is then set only for calls and returns.
func (f *function) fixFrame() bool {
	if f.entry = frameSize(f.segments[0].code) + returnAddress; f.entry > maxFrame {
		return false
	}
	for s := range f.segments {
		seg, level := &f.segments[s], int64(returnAddress)
		if s == 0 {
			level = f.entry
		} else if callLength(withoutNops(seg.code)) > 0 {
			seg.resumes = true // after recover, the runtime resumes at the call of deferreturn, which has no arguments
		}
		var ok bool
		if seg.code, ok = fixSegment(seg.code, level); !ok {
			return false
		}
	}
	return true
}

// withoutNops skips the nop that Go puts between a final panic and the call of deferreturn.
func withoutNops(code []instr) []instr {
	for startsWith(code, in(opNop, 0)) {
		code = code[1:]
	}
	return code
}

// findFrame sets localSP to the frame's base, which is level bytes below the stack pointer.
func findFrame(level int64) []instr {
	return []instr{in(opGlobalGet, globalSP), in(opI32Const, level), in(opI32Sub, 0), in(opLocalSet, localSP)}
}

// fixSegment rewrites a segment. level is how far the stack pointer is above the frame's base at its start.
func fixSegment(code []instr, level int64) (out []instr, ok bool) {
	var levels []int64 // at the start of each open block
	setSP := func(level int64) { out = append(out, in(opFrame, level), in(opGlobalSet, globalSP)) }
	for used := 0; len(code) > 0 && level >= returnAddress; code = code[used:] {
		i := code[0]
		switch used = callLength(code); {
		case used > 0:
			setSP(level - returnAddress)
			out = append(append(out, in(opFrame, level-returnAddress)), code[len(lowerSP)+1:used]...)
			continue
		case startsWith(code, lowerSP...):
			used, level = len(lowerSP), level-code[1].n
			continue
		case startsWith(code, raiseSP...):
			used, level = len(raiseSP), level+code[1].n
			continue
		case startsWith(code, reloadSP...) && len(out) > 0 && out[len(out)-1].isCall():
			used = len(reloadSP)
			continue
		case startsWith(code, in(opLocalGet, localSP)):
			i = in(opFrame, level)
		case i.op >= opLocalSet && i.op <= opLocalTee && i.n == localSP, i.op >= opGlobalGet && i.op <= opGlobalSet && i.n == globalSP:
			return nil, false
		case i.op == opJump && (level != returnAddress || i.n == 0), i.op == opElse, i.op == opBlock, i.op == opLoop, i.op == opBr, i.op == opBrIf:
			return nil, false
		case i.isCall(), i.op == opReturn && (len(out) == 0 || !out[len(out)-1].isCall()):
			setSP(level) // a call that is followed by a return has taken over the frame
		case i.op == opIf:
			levels = append(levels, level)
		case i.op == opEnd:
			before := levels[len(levels)-1]
			if level != before && !leaves(out) {
				return nil, false
			}
			level, levels = before, levels[:len(levels)-1]
		}
		out, used = append(out, i), 1
	}
	return out, len(code) == 0
}

func (i instr) isCall() bool { return i.op == opCall || i.op == opCallIndirect }

package wasmopt

import "slices"

// emitter writes the code of a function.
//
// wazero forgets what it has checked after an if without an else, at the start of a loop, and where
// it looks up a local a second time after paths have joined. The emitter works around each of those.
type emitter struct {
	*function
	out    []instr
	labels []int // for each open block or loop, the segment at which a branch to it continues
	live   []int // the segments that can be reached, in order
	resume int64 // a local: the value of localPC until the dispatch has ended, and 0 afterwards
}

// Labels that are not segments.
const (
	unwinding = -1 - iota // the outermost block
	inner                 // a block within a segment or the dispatch
)

// structure returns the function's code, with a loop for each loop and a block for each part.
//
// The code that begins a call has no dispatch, so that nothing joins its paths after a call. To resume,
// it calls a second function, whose index is resumer. There is none if there is nowhere to resume.
func (f *function) structure(resumer int64) (begin, resume []instr, ok bool) {
	points := f.resumePoints()
	fromStart, startOK := f.regions(nil)
	fromPoints, pointsOK := f.regions(points)
	if !startOK || !pointsOK {
		return nil, nil, false
	}
	e := &emitter{function: f, live: reachable(f.jumps(), []int{0})}
	if len(points) > 0 {
		e.add(in(opLocalGet, localPC), in(opI32Const, f.segments[0].endPC), in(opI32LtU, 0), in(opIf, typeNone), in(opElse, 0))
		e.add(in(opLocalGet, localPC), in(opCall, resumer), in(opReturn, 0), in(opEnd, 0))
	}
	e.add(findFrame(f.entry)...)
	if begin = e.body(fromStart); len(points) == 0 {
		return begin, nil, true
	}
	e = &emitter{function: f, live: reachable(f.jumps(), points), resume: f.addLocal()}
	e.add(in(opLocalGet, localPC), in(opLocalSet, e.resume))
	e.add(findFrame(returnAddress)...) // the prologue has run
	return begin, e.body(fromPoints), true
}

// body completes the code.
func (e *emitter) body(whole *region) []instr {
	e.add(e.bases[0].probe()...)
	e.open(opBlock, unwinding)
	e.parts(whole)
	e.close()
	e.add(in(opI32Const, 1), in(opEnd, 0))
	return e.out
}

func (e *emitter) add(code ...instr) { e.out = append(e.out, code...) }

func (e *emitter) open(op opcode, label int) {
	e.labels = append(e.labels, label)
	e.add(in(op, typeNone))
}

func (e *emitter) close() {
	e.labels = e.labels[:len(e.labels)-1]
	e.add(in(opEnd, 0))
}

// join closes a block after which paths may join.
func (e *emitter) join() {
	e.close()
	for _, b := range e.bases {
		e.add(in(opLocalGet, b.local), in(opLocalSet, b.local))
	}
}

// probeBases checks the bases that the code uses on its way to its end. In most places wazero already
// knows them, and emits nothing.
func (e *emitter) probeBases(code []instr) {
	for _, b := range e.bases {
		if usesLocal(code, b.local) {
			e.add(b.probe()...)
		}
	}
}

// usesLocal reports whether the code reads a local outside of its blocks.
func usesLocal(code []instr, local int64) bool {
	for ; len(code) > 0; code = code[1:] {
		if code[0].op.opensBlock() {
			code = code[len(blockBody(code))+1:]
		} else if startsWith(code, in(opLocalGet, local)) {
			return true
		}
	}
	return false
}

// branch goes to the innermost block or loop with a label. There is one, because regions puts every
// target after its jumps, or at the start of their loop.
func (e *emitter) branch(op opcode, label int) {
	depth := 0
	for e.labels[len(e.labels)-1-depth] != label {
		depth++
	}
	e.add(in(op, int64(depth)))
}

// parts writes the body of a loop or of the function.
func (e *emitter) parts(r *region) {
	for _, part := range slices.Backward(r.parts) {
		e.open(opBlock, part.head)
	}
	e.dispatch(r)
	for _, part := range r.parts {
		if e.join(); part.parts == nil {
			if _, live := slices.BinarySearch(e.live, part.head); live {
				e.probeBases(e.segments[part.head].code)
				e.segment(e.segments[part.head].code)
			} else {
				e.add(in(opUnreachable, 0))
			}
			continue
		}
		e.open(opLoop, part.head)
		e.parts(part)
		e.close()
	}
}

// dispatch branches to the part in which the function resumes. Later turns of a loop pass it by.
// It traps at any other point than the expected ones, so that a missed one cannot run the wrong code.
func (e *emitter) dispatch(r *region) {
	if len(r.resumes) == 0 {
		return
	}
	partOf := map[int]*region{}
	for _, part := range r.parts {
		for _, s := range part.resumes {
			partOf[s] = part
		}
	}
	e.add(in(opLocalGet, e.resume), in(opI32Const, 0), in(opI32Eq, 0))
	e.open(opIf, inner)
	e.add(in(opElse, 0)) // out of the way
	for _, s := range slices.Sorted(slices.Values(r.resumes)) {
		first := e.segments[s-1].endPC
		e.add(in(opLocalGet, e.resume), in(opI32Const, first), in(opI32Sub, 0), in(opI32Const, e.segments[s].endPC-first), in(opI32LtU, 0))
		if partOf[s].parts != nil { // the loop has a dispatch of its own
			e.branch(opBrIf, partOf[s].head)
			continue
		}
		e.open(opIf, inner)
		e.add(in(opI32Const, 0), in(opLocalSet, e.resume))
		e.branch(opBr, s)
		e.add(in(opElse, 0))
		e.close()
	}
	e.add(in(opUnreachable, 0))
	e.close()
}

func (e *emitter) segment(code []instr) {
	for ; len(code) > 0; code = code[1:] {
		switch i := code[0]; {
		case i.op == opI32Eqz && endsWithComparison(e.out):
			e.negate()
		case i.op == opIf:
			body := blockBody(code)
			e.conditional(body)
			code = code[len(body)+1:]
		case i.op == opJump:
			e.branch(opBr, int(i.n))
		case startsWith(code, in(opUnwindIf, 0), in(opUnreachable, 0)): // the call never returns
			e.add(in(opDrop, 0))
			e.branch(opBr, unwinding)
		case i.op == opUnwindIf:
			e.branch(opBrIf, unwinding)
		default:
			e.add(i)
		}
	}
}

// conditional writes an if, whose condition is on the stack.
func (e *emitter) conditional(body []instr) {
	// A body that ends with opUnwindIf leaves too: it calls morestack or sigpanic, which always unwind.
	if !leaves(body) && !endsWith(body, in(opUnwindIf, 0)) {
		e.open(opIf, inner)
		e.segment(body)
		e.add(in(opElse, 0))
		e.join()
		return
	}
	e.negate() // Go lets the likelier path fall through, and wazero puts an else out of the way
	e.open(opIf, inner)
	e.add(in(opElse, 0))
	e.segment(append(slices.Clip(body), in(opUnreachable, 0)))
	e.close()
}

// blockBody returns what is between the first instruction, which opens a block, and its end.
func blockBody(code []instr) []instr {
	end := 0
	for depth := 1; depth > 0; {
		if end++; code[end].op.opensBlock() {
			depth++
		} else if code[end].op == opEnd {
			depth--
		}
	}
	return code[1:end]
}

// opposites has for each of eq, ne, lt_s, lt_u, gt_s, gt_u, le_s, le_u, ge_s and ge_u the position of its negation.
var opposites = [...]opcode{1, 0, 8, 9, 6, 7, 4, 5, 2, 3}

func endsWithComparison(code []instr) bool {
	op := code[len(code)-1].op
	return op >= opI32Eqz && op < opI64Eq+opcode(len(opposites))
}

// negate inverts the condition on the stack. wazero joins a comparison with its branch only if nothing is between them.
func (e *emitter) negate() {
	switch last := &e.out[len(e.out)-1]; {
	case !endsWithComparison(e.out):
		e.add(in(opI32Eqz, 0))
	case last.op == opI32Eqz:
		*last = in(opI32Const, 0)
		e.add(in(opI32Eq+opposites[0], 0))
	case last.op == opI64Eqz:
		*last = in(opI64Const, 0)
		e.add(in(opI64Eq+opposites[0], 0))
	case last.op < opI64Eqz:
		last.op = opI32Eq + opposites[last.op-opI32Eq]
	default:
		last.op = opI64Eq + opposites[last.op-opI64Eq]
	}
}

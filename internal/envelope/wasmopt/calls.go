package wasmopt

import "slices"

// endingFunctions never return, although their code has a return that cannot be reached.
var endingFunctions = []string{"runtime.gopanic", "runtime.throw", "runtime.fatal"}

// functionNames reads the names from a custom section, by function index. Other custom sections have none.
func functionNames(r *reader) map[int64]string {
	const functionsPart = 1
	if string(r.sized()) != "name" {
		return nil
	}
	names := map[int64]string{}
	for len(r.rest) > 0 {
		id, part := r.byte(), &reader{rest: r.sized()}
		for count := part.unsigned(); id == functionsPart && count > 0 && part.err == nil; count-- {
			index := part.unsigned()
			names[index] = string(part.sized())
		}
	}
	return names
}

// neverReturns reports whether a call of the function can only unwind the stack or trap.
//
// Go emits nothing after such a call, so the code seems to continue with whatever follows it. Those
// false paths would join others, and would give many loops a second entry.
func neverReturns(name string, locals []byte, code []instr) bool {
	if slices.Contains(endingFunctions, name) {
		return true
	}
	if slices.ContainsFunc(code, func(i instr) bool { return i.op == opReturn }) {
		return false
	}
	f, ok := parse(locals, code, nil)
	return ok && f.fixFrame() // assembly may return by reaching its end, or may have its caller resumed
}

package wasmopt

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// opcode is an instruction's first byte, or one of the values below that need more.
type opcode uint16

// The instructions of WebAssembly that the passes look at.
const (
	opUnreachable  opcode = 0x00
	opNop          opcode = 0x01
	opBlock        opcode = 0x02
	opLoop         opcode = 0x03
	opIf           opcode = 0x04
	opElse         opcode = 0x05
	opEnd          opcode = 0x0b
	opBr           opcode = 0x0c
	opBrIf         opcode = 0x0d
	opBrTable      opcode = 0x0e
	opReturn       opcode = 0x0f
	opCall         opcode = 0x10
	opCallIndirect opcode = 0x11
	opDrop         opcode = 0x1a
	opSelect       opcode = 0x1b
	opLocalGet     opcode = 0x20
	opLocalSet     opcode = 0x21
	opLocalTee     opcode = 0x22
	opGlobalGet    opcode = 0x23
	opGlobalSet    opcode = 0x24
	opI32Load      opcode = 0x28 // the first load
	opI64Load      opcode = 0x29
	opI32Load8U    opcode = 0x2d
	opI64Load32U   opcode = 0x35
	opI32Store     opcode = 0x36 // the first store
	opI64Store     opcode = 0x37
	opI64Store32   opcode = 0x3e // the last store
	opMemorySize   opcode = 0x3f
	opMemoryGrow   opcode = 0x40
	opI32Const     opcode = 0x41
	opI64Const     opcode = 0x42
	opF32Const     opcode = 0x43
	opF64Const     opcode = 0x44
	opI32Eqz       opcode = 0x45 // the first operator
	opI32Eq        opcode = 0x46
	opI32LtU       opcode = 0x49
	opI64Eqz       opcode = 0x50
	opI64Eq        opcode = 0x51
	opI32Add       opcode = 0x6a
	opI32Sub       opcode = 0x6b
	opI64Add       opcode = 0x7c
	opI64ShrU      opcode = 0x88
	opWrap         opcode = 0xa7
	opExtend       opcode = 0xad
	opLastOperator opcode = 0xc4
	opPrefix       opcode = 0xfc
	opTruncSat     opcode = 0xfc00 // the first of eight
	opMemoryCopy   opcode = 0xfc0a
	opMemoryFill   opcode = 0xfc0b
)

// The types of integers, and that of a block without a result.
const (
	typeI32  = 0x7f
	typeI64  = 0x7e
	typeNone = 0x40
)

// instr is an instruction.
type instr struct {
	op    opcode
	n     int64   // its index, depth, constant, block type or memory offset
	extra []byte  // its other immediates, as they are encoded
	table []int64 // the depths of a br_table; the last is the default
}

func in(op opcode, n int64) instr { return instr{op: op, n: n} }

func (op opcode) accessesMemory() bool { return op >= opI32Load && op <= opI64Store32 }

func (op opcode) stores() bool { return op >= opI32Store && op <= opI64Store32 }

func (op opcode) opensBlock() bool { return op == opBlock || op == opLoop || op == opIf }

var errTruncated = errors.New("the module is truncated or has a malformed number")

// reader decodes the binary format. After an error it returns zeros.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) fail(err error) {
	if r.rest = nil; r.err == nil {
		r.err = err
	}
}

func (r *reader) take(n int64) (b []byte) {
	if n > int64(len(r.rest)) {
		r.fail(errTruncated)
		return nil
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) unsigned() int64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v >= 1<<32 {
		r.fail(errTruncated)
		return 0
	}
	r.rest = r.rest[n:]
	return int64(v)
}

func (r *reader) signed() (v int64) {
	for shift := 0; shift < 70; shift += 7 {
		b := r.byte()
		if b < 0x80 {
			return v | int64(int8(b<<1)>>1)<<shift
		}
		v |= int64(b&0x7f) << shift
	}
	r.fail(errTruncated)
	return 0
}

func (r *reader) sized() []byte { return r.take(r.unsigned()) }

func appendSized(to, b []byte) []byte { return append(binary.AppendUvarint(to, uint64(len(b))), b...) }

func appendSigned(to []byte, v int64) []byte {
	for ; v < -64 || v >= 64; v >>= 7 {
		to = append(to, byte(v)|0x80)
	}
	return append(to, byte(v)&0x7f)
}

// maxLocals is far more than Go's 50 registers.
const maxLocals = 1000

// decode reads a function's body: the type of each local that is not a parameter, and the code.
func decode(body []byte) (locals []byte, code []instr, err error) {
	r := &reader{rest: body}
	for runs := r.unsigned(); runs > 0 && r.err == nil; runs-- {
		count, kind := r.unsigned(), r.byte()
		if int64(len(locals))+count > maxLocals {
			return nil, nil, fmt.Errorf("it has more than %d locals", maxLocals)
		}
		for range count {
			locals = append(locals, kind)
		}
	}
	for len(r.rest) > 0 {
		code = append(code, r.instr())
	}
	return locals, code, r.err
}

func (r *reader) instr() instr {
	i := instr{op: opcode(r.byte())}
	if i.op == opPrefix {
		i.op = opPrefix<<8 | opcode(r.byte())
	}
	switch op := i.op; {
	case op.hasIndex():
		if i.n = r.unsigned(); op == opCallIndirect {
			i.extra = r.take(1)
		}
	case op.accessesMemory():
		_, i.n = r.unsigned(), r.unsigned() // the alignment is only a hint
	case op == opBrTable:
		for n := r.unsigned() + 1; n > 0 && r.err == nil; n-- {
			i.table = append(i.table, r.unsigned())
		}
	case op == opI32Const, op == opI64Const:
		i.n = r.signed()
	case op == opMemorySize, op == opMemoryGrow, op == opMemoryFill:
		i.extra = r.take(1)
	case op == opMemoryCopy:
		i.extra = r.take(2)
	case op == opF32Const:
		i.extra = r.take(4)
	case op == opF64Const:
		i.extra = r.take(8)
	case op <= opNop, op == opElse, op == opEnd, op == opReturn, op == opDrop, op == opSelect, op.isOperator():
	default:
		r.fail(fmt.Errorf("unknown instruction %#x", op))
	}
	return i
}

// hasIndex reports whether the first immediate is an unsigned number. Go's block types are one byte below 0x80.
func (op opcode) hasIndex() bool {
	return op.opensBlock() || op == opBr || op == opBrIf || op == opCall || op == opCallIndirect || op >= opLocalGet && op <= opGlobalSet
}

func (op opcode) isOperator() bool {
	return op >= opI32Eqz && op <= opLastOperator || op >= opTruncSat && op < opTruncSat+8
}

// encode writes a function's body.
func encode(locals []byte, code []instr) []byte {
	out := binary.AppendUvarint(nil, uint64(len(locals)))
	for _, kind := range locals {
		out = append(out, 1, kind)
	}
	for _, i := range code {
		if i.op > 0xff {
			out = append(out, byte(i.op>>8))
		}
		switch out = append(out, byte(i.op)); {
		case i.op.hasIndex():
			out = binary.AppendUvarint(out, uint64(i.n))
		case i.op.accessesMemory():
			out = binary.AppendUvarint(append(out, 0), uint64(i.n))
		case i.op == opI32Const, i.op == opI64Const:
			out = appendSigned(out, i.n)
		case i.op == opBrTable:
			out = binary.AppendUvarint(out, uint64(len(i.table)-1))
			for _, depth := range i.table {
				out = binary.AppendUvarint(out, uint64(depth))
			}
		}
		out = append(out, i.extra...)
	}
	return out
}

//go:build linux || darwin || freebsd

package sandbox

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"math"
	"strings"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"golang.org/x/time/rate"

	"graven/internal/envelope/port"
)

// call is one call of an imported function.
type call struct {
	*run
	args []uint64
}

// u32 returns an argument of type i32, whose upper bits on wazero's stack are undefined.
func (c call) u32(i int) uint32 { return uint32(c.args[i]) }

// view returns a range of the guest's memory, and ends the run if there is no such range.
func (c call) view(address uint32, length uint64) []byte {
	b, ok := c.memory.span(address, length)
	if !ok {
		c.end(fmt.Errorf("the guest passed %d bytes at address %d, which is outside its memory", length, address))
	}
	return b
}

// buffer returns the range whose address and length are the arguments i and i+1.
func (c call) buffer(i int) []byte { return c.view(c.u32(i), uint64(c.u32(i+1))) }

func (c call) check(err error) {
	if err != nil {
		c.end(err)
	}
}

// function is an import. Its signature has "i" for i32 and "I" for i64, and a colon before the result.
type function struct {
	name, signature string
	do              func(call) uint64
}

var gravenImports = []function{
	{"port", "iIIiiii:I", callPort},
	{"wait", "i:i", wait},
	{"receive", "ii:", func(c call) uint64 { copy(c.buffer(0), c.batch); c.batch = nil; return 0 }},
	{"send", "ii:", func(c call) uint64 { c.check(c.Send(c.buffer(0))); return 0 }},
	{"sign", "iiii:i", func(c call) uint64 { return uint64(copy(c.buffer(2), c.Sign(c.buffer(0)))) }},
	{"begin_port", "iiIIii:", beginPort},
	{"begin_sign", "iii:", beginSign},
	{"collect", "iii:i", collect},
	{"sha256", "iii:", sum256},
	{"sha256_blocks", "iii:", sum256Blocks},
	{"ed25519_verify", "iiii:i", verifyEd25519},
}

// wasiImports are the functions of WASI preview 1 that Go's runtime needs. There are no arguments,
// no environment and no descriptors, except that fd_write takes diagnostics on 1 and 2.
var wasiImports = []function{
	{"clock_time_get", "iIi:i", clockTime},
	{"random_get", "ii:i", func(c call) uint64 { _, err := io.ReadFull(c.Rand, c.buffer(0)); c.check(err); return 0 }},
	{"poll_oneoff", "iiii:i", sleep},
	{"sched_yield", ":i", func(call) uint64 { return 0 }},
	{"proc_exit", "i:", exit},
	{"fd_write", "iiii:i", writeDiagnostics},
	{"args_sizes_get", "ii:i", noStrings},
	{"args_get", "ii:i", func(call) uint64 { return 0 }},
	{"environ_sizes_get", "ii:i", noStrings},
	{"environ_get", "ii:i", func(call) uint64 { return 0 }},
}

// Error numbers of WASI.
const (
	errnoBadDescriptor = 8
	errnoNotSupported  = 58
)

// provide makes functions available to the modules of a runtime.
func provide(ctx context.Context, r wazero.Runtime, module string, functions []function) error {
	types := func(letters string) (list []api.ValueType) {
		for _, letter := range letters {
			list = append(list, map[rune]api.ValueType{'i': api.ValueTypeI32, 'I': api.ValueTypeI64}[letter])
		}
		return list
	}
	b := r.NewHostModuleBuilder(module)
	for _, f := range functions {
		params, result, _ := strings.Cut(f.signature, ":")
		b.NewFunctionBuilder().WithGoFunction(api.GoFunc(func(ctx context.Context, stack []uint64) {
			if value := f.do(call{ctx.Value(runKey{}).(*run), stack}); result != "" {
				stack[0] = value
			}
		}), types(params), types(result)).Export(f.name)
	}
	_, err := b.Instantiate(ctx)
	return err
}

func callPort(c call) uint64 {
	result := int64(port.ErrMessage)
	in, inOK := c.memory.span(c.u32(3), uint64(c.u32(4)))
	out, outOK := c.memory.span(c.u32(5), uint64(c.u32(6)))
	if inOK && outOK && c.u32(0) <= math.MaxUint8 {
		result = c.Port(port.Op(c.u32(0)), int64(c.args[1]), int64(c.args[2]), in, out)
	}
	return uint64(result)
}

func wait(c call) uint64 {
	if len(c.batch) == 0 {
		limit := time.Duration(c.u32(0)) * time.Millisecond
		if c.background.waiting.Store(limit > 0); len(c.background.results) > 0 {
			limit = 0
		}
		var err error
		c.batch, err = c.Receive(limit)
		c.background.waiting.Store(false)
		c.check(err)
	}
	return uint64(len(c.batch))
}

func clockTime(c call) uint64 {
	const realtime, monotonic = 0, 1
	var nanoseconds int64
	switch c.u32(0) {
	case realtime:
		nanoseconds = c.Now().UnixNano()
	case monotonic:
		nanoseconds = int64(time.Since(c.began)) + 1 // Go's runtime refuses a clock at 0
	default:
		return errnoNotSupported
	}
	binary.LittleEndian.PutUint64(c.view(c.u32(2), 8), uint64(nanoseconds))
	return 0
}

// sleep is poll_oneoff for one subscription to a clock, with a relative timeout.
func sleep(c call) uint64 {
	subscription, event := c.view(c.u32(0), 48), c.view(c.u32(1), 32)
	const tag, timeout, flags = 8, 24, 40 // offsets in a subscription
	if c.u32(2) != 1 || subscription[tag] != 0 || subscription[flags] != 0 {
		return errnoNotSupported
	}
	time.Sleep(time.Duration(binary.LittleEndian.Uint64(subscription[timeout:])))
	clear(event[copy(event, subscription[:tag]):]) // the caller's tag, no error, and the type of a clock
	binary.LittleEndian.PutUint32(c.view(c.u32(3), 4), 1)
	return 0
}

func exit(c call) uint64 {
	if status := c.u32(0); status != 0 {
		c.end(fmt.Errorf("the guest exited with status %d%s", status, c.diagnostics.cause()))
	}
	c.end(errExited)
	return 0
}

func noStrings(c call) uint64 {
	clear(c.view(c.u32(0), 4))
	clear(c.view(c.u32(1), 4))
	return 0
}

func writeDiagnostics(c call) uint64 {
	if c.u32(0) != 1 && c.u32(0) != 2 {
		return errnoBadDescriptor
	}
	var written uint32
	for parts := c.view(c.u32(1), 8*uint64(c.u32(2))); len(parts) > 0; parts = parts[8:] {
		part := c.view(binary.LittleEndian.Uint32(parts), uint64(binary.LittleEndian.Uint32(parts[4:])))
		c.diagnostics.write(part)
		written += uint32(len(part))
	}
	binary.LittleEndian.PutUint32(c.view(c.u32(3), 4), written)
	return 0
}

// maxLine is where a line of diagnostics is cut off, in bytes.
const maxLine = 1024

// diagnostics logs what the guest prints. It limits the length and the rate of lines, so that a
// guest cannot fill the host's log.
type diagnostics struct {
	log   *slog.Logger
	limit *rate.Limiter
	line  []byte
	fatal string // the first line that reports a crash
}

func newDiagnostics(log *slog.Logger) diagnostics {
	return diagnostics{log: log, limit: rate.NewLimiter(1, 100)}
}

func (d *diagnostics) write(p []byte) {
	for part := range bytes.Lines(p) {
		text, complete := bytes.CutSuffix(part, []byte("\n"))
		if d.line = append(d.line, text[:min(len(text), maxLine-len(d.line))]...); !complete {
			return
		}
		line := string(d.line)
		d.line = d.line[:0]
		if d.fatal == "" && (strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ")) {
			d.fatal = line
		}
		if line != "" && d.limit.Allow() {
			d.log.Warn("the guest printed a line", "line", line)
		}
	}
}

// cause returns the end of an error message about a crash.
func (d *diagnostics) cause() string {
	if d.fatal == "" {
		return ""
	}
	return fmt.Sprintf(", after printing %q", d.fatal)
}

//go:build linux || darwin || freebsd

// Package sandbox runs the envelope's guest under wazero.
//
// A [Module] is compiled once and can be run many times. Each run has its own memory and its own
// [Env], which is all that the guest can reach. Of WASI, the guest gets clocks, random bytes, sleep,
// exit and diagnostics. wazero's own WASI is not linked, so there is no code that opens a file or a
// socket, and a module that imports such a function does not start.
//
// A run cannot be interrupted. wazero can check for that in every loop, but each check is a call to
// the host. So a caller that must survive a guest that hangs runs it in a process of its own.
package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/experimental"

	"graven/internal/envelope/port"
)

// Env is what one run of a guest is given. Its functions must not keep their arguments, and an error
// from one of them ends the run. Port, Sign and Wake must be safe for concurrent use. The others
// are called on the goroutine of [Module.Run].
type Env struct {
	Port    port.Call
	Receive func(wait time.Duration) (batch []byte, err error) // returns nothing if no batch arrives in time
	Wake    func()                                             // ends the wait of the current or next Receive; it may be nil
	Send    func(replies []byte) error
	Sign    func(request []byte) (reply []byte)
	Now     func() time.Time
	Rand    io.Reader    // it must be cryptographically secure
	Log     *slog.Logger // receives the guest's diagnostics
	Memory  uint64       // the limit of the guest's memory, in bytes
}

// Module is a compiled guest. It is safe for concurrent use.
type Module struct {
	runtime  wazero.Runtime
	cache    wazero.CompilationCache
	compiled wazero.CompiledModule
}

// Imports lists what the module imports, as "module.function".
func (m *Module) Imports() (names []string) {
	for _, f := range m.compiled.ImportedFunctions() {
		module, name, _ := f.Import()
		names = append(names, module+"."+name)
	}
	return names
}

// Close releases the module. No run may be under way.
func (m *Module) Close() error {
	return errors.Join(m.runtime.Close(context.Background()), m.cache.Close(context.Background()))
}

// run is the state of one run. The imported functions find it in their context.
type run struct {
	Env
	began       time.Time
	batch       []byte // announced by wait, and not yet received
	background  *background
	diagnostics diagnostics
	memory      memory
	compressor  compressor
	ended       error // why an imported function ended the run; errExited for a clean exit
}

type runKey struct{}

var errExited = errors.New("the guest has exited")

// end ends the run from within an imported function. wazero recovers the panic.
func (r *run) end(err error) {
	r.ended = err
	panic(err)
}

// Run runs the guest until it exits. The error says whether it trapped, failed or ran out of memory.
func (m *Module) Run(env Env) (err error) {
	for _, def := range m.compiled.ExportedMemories() {
		if need := uint64(def.Min()) << 16; need > env.Memory {
			return fmt.Errorf("the guest needs %d MiB of memory to start, and its limit is %d MiB", need>>20, env.Memory>>20)
		}
	}
	r := &run{Env: env, began: time.Now(), background: newBackground(), diagnostics: newDiagnostics(env.Log)}
	defer r.background.close()
	if err := r.memory.reserve(env.Memory); err != nil {
		return fmt.Errorf("reserving %d MiB of memory for the guest: %w", env.Memory>>20, err)
	}
	defer func() { err = errors.Join(err, r.memory.release()) }()
	ctx := context.WithValue(experimental.WithMemoryAllocator(context.Background(), &r.memory), runKey{}, r)
	instance, err := m.runtime.InstantiateModule(ctx, m.compiled, wazero.NewModuleConfig().WithName("").WithStartFunctions())
	if err != nil {
		return fmt.Errorf("the module is not a guest for this host: %w", err)
	}
	defer instance.Close(ctx)
	start := instance.ExportedFunction("_start")
	if start == nil || len(m.compiled.ExportedMemories()) == 0 {
		return errors.New("the module is not a guest for this host: it must export _start and its memory")
	}
	_, err = start.Call(ctx)
	return r.outcome(err)
}

// outcome explains the end of a run.
func (r *run) outcome(trap error) error {
	switch {
	case trap == nil, errors.Is(r.ended, errExited):
		return nil
	case r.memory.exceeded:
		return fmt.Errorf("the guest exceeded its memory limit of %d MiB", r.Memory>>20)
	case r.ended != nil:
		return r.ended
	}
	what, _, _ := strings.Cut(trap.Error(), "\n")
	return fmt.Errorf("the guest trapped: %s%s", what, r.diagnostics.cause())
}

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
)

// profiled runs f. If the task names a directory for profiles, it writes a CPU profile and a
// profile of the allocations there. Those of a later round replace the earlier ones.
func (t task) profiled(f func() error) error {
	if t.Profiles == "" {
		return f()
	}
	name := filepath.Join(t.Profiles, fmt.Sprintf("%s-%d-%s", t.Work, t.Part, t.Peer))
	cpu, err := os.Create(name + ".cpu")
	if err != nil {
		return err
	}
	if err := pprof.StartCPUProfile(cpu); err != nil {
		return errors.Join(err, cpu.Close())
	}
	err = f()
	pprof.StopCPUProfile()
	if err = errors.Join(err, cpu.Close()); err != nil {
		return err
	}
	allocs, err := os.Create(name + ".allocs")
	if err != nil {
		return err
	}
	return errors.Join(pprof.Lookup("allocs").WriteTo(allocs, 0), allocs.Close())
}

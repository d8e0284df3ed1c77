package check_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
	"graven/internal/util/pipeline"
)

// valueIndexOpens counts how often files of the value index are opened.
type valueIndexOpens struct {
	fsx.Disk
	count atomic.Int64
}

func (d *valueIndexOpens) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if strings.HasPrefix(name, "vaults/main/valueindex/") && strings.HasSuffix(name, ".seg") {
		d.count.Add(1)
	}
	return d.Disk.Open(name, mode)
}

func TestValueIndexIsComparedOnceWithLittleMemory(t *testing.T) {
	mem := manyBatches(t)
	opens := func(stateBytes int64) int64 {
		disk, o := &valueIndexOpens{Disk: mem.Clone()}, vaulttest.ScriptOptions()
		o.StateBytes = stateBytes
		store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(disk, 4), o)
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		report, err := check.Run(pipeline.WithWorkers(t.Context(), 2), store, "main", check.Options{})
		if err != nil || len(report.Findings) > 0 {
			t.Fatalf("%v: %+v", err, report)
		}
		return disk.count.Load()
	}
	if ample, little := opens(32<<20), opens(1); ample == 0 || little != ample {
		t.Errorf("%d files were opened with ample memory, and %d with the tables of blocks set aside", ample, little)
	}
}

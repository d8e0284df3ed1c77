package transfer_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"graven/internal/engine/logscan"
	"graven/internal/fsx"
	"graven/internal/storage/journal"
	"graven/internal/testkit/vaulttest"
	"graven/internal/util/pipeline"
)

// scanPlainly returns how far a log is intact, and why the scan ends there.
func scanPlainly(log []byte) string {
	s := logscan.NewScanner()
	lines := bytes.Split(log, []byte{'\n'})
	for _, line := range lines[:len(lines)-1] {
		if err := s.Line(s.Next, line, journal.Pos{}); err != nil {
			return fmt.Sprint(s.Tree.Root(), err)
		}
	}
	return fmt.Sprint(s.Tree.Root(), io.EOF)
}

func TestScanWorkersAgree(t *testing.T) {
	disk := fsx.NewMem()
	script := vaulttest.NewScript(t, disk, vaulttest.Small)
	for i := range 150 { // more than one batch
		script.Group(vaulttest.Put("key", fmt.Sprint(i)))
	}
	script.Close()
	var intact []byte
	for _, name := range vaulttest.FilesUnder(t, disk, vaulttest.MainVault+"/log") {
		intact = append(intact, vaulttest.ReadAll(disk, name)...)
	}
	for seed := range uint64(20) {
		log, at := bytes.Clone(intact), rand.New(rand.NewPCG(seed, 0)).IntN(len(intact))
		if seed%4 == 1 {
			log = log[:at]
		} else if seed > 0 {
			log[at] ^= 1
		}
		want := scanPlainly(log)
		for _, workers := range []int{1, 2, 16} {
			s := logscan.NewScanner()
			err := logscan.HashAhead(pipeline.WithWorkers(t.Context(), workers), bytes.NewReader(log), func(h *logscan.Hashed) error {
				return s.Take(h, journal.Pos{})
			})
			if got := fmt.Sprint(s.Tree.Root(), err); got != want {
				t.Errorf("seed %d, %d workers: %s, expected %s", seed, workers, got, want)
			}
		}
	}
}

package graven

import (
	"fmt"

	"graven/internal/fsx"
)

// readClean reads meta/host/clean: the size at which the vault was closed, and
// whether it was closed at all.
func readClean(dir fsx.Dir) (size uint64, clean bool) {
	b, err := dir.ReadFile(cleanFile, 64)
	if err != nil {
		return 0, false
	}
	if _, err = fmt.Sscanf(string(b), "clean %d\n", &size); err != nil || string(b) != string(cleanMark(size)) {
		return 0, false
	}
	return size, true
}

func cleanMark(size uint64) []byte { return fmt.Appendf(nil, "clean %d\n", size) }

// lookAtMark says what is wrong with the mark of a clean end, which is there from a
// vault's first day on. One that says nothing counts as that of a vault in use.
func (r *recovery) lookAtMark() {
	b, err := r.ledger.dir.ReadFile(cleanFile, 64)
	if _, clean := readClean(r.ledger.dir); clean || err == nil && string(b) == openMark {
		return
	}
	why := fmt.Sprintf("the file contained %q", b)
	if err != nil {
		why = "the file could not be read: " + err.Error()
	}
	r.ledger.made(cleanFile, why)
}

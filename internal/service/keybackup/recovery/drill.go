package recovery

import (
	"strings"
	"time"

	"graven"
	"graven/internal/engine/store"
)

const drillFile = "meta/host/last-drill"

// maxDrillFailure bounds [Drill.Failure], in bytes.
const maxDrillFailure = 2000

// Drill is the outcome so far of the restore drills of a vault's backups.
type Drill struct {
	Time    time.Time `json:"time"`              // of the last drill
	Failure string    `json:"failure,omitempty"` // why that one failed
	Passed  time.Time `json:"passed,omitzero"`   // when a drill last passed
}

// NoteDrill records the result of a drill, whose failure is empty if it has passed. It does not open the vault.
func NoteDrill(s *graven.Store, name, failure string, now time.Time) error {
	dir := (*store.Store)(s).VaultDir(name)
	if keeps, err := keepsNotes(dir); !keeps {
		return err
	}
	d := read[Drill](dir, drillFile)
	d.Time, d.Failure = now.UTC(), strings.ToValidUTF8(failure[:min(len(failure), maxDrillFailure)], "")
	if failure == "" {
		d.Passed = d.Time
	}
	return write(dir, drillFile, d)
}

// LastDrill returns the zero value if no drill is recorded. A note that is not understood may be that of a failed
// drill, so that is an error too.
func LastDrill(v *graven.Vault) (Drill, error) { return load[Drill](dirOf(v), drillFile) }

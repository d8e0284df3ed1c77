package recovery

import (
	"slices"
	"strings"
	"time"

	"graven/internal/engine/store"
	"graven/internal/engine/vault"
)

const drillFile = "meta/host/last-drill"

const (
	// maxDrillFailure bounds [Drill.Failure], in bytes.
	maxDrillFailure = 2000
	// drillCountsFor is how long the drill of a backup counts while only other backups are drilled. It covers monthly drills.
	drillCountsFor = 35 * 24 * time.Hour
	// maxDrills bounds [Drills.Others], for jobs that use a new folder each time.
	maxDrills = 16
)

// Drill is the last restore drill of one backup of a vault.
type Drill struct {
	Time    time.Time `json:"time"`
	Failure string    `json:"failure,omitempty"` // empty if it has passed
	// Source is the backup's absolute path or URL. It is empty if nothing shows that the vault ever had a backup there.
	Source string `json:"source,omitempty"`
	// Keys is the same for its key backup. It is empty if the drill took no keys.
	Keys string `json:"keys,omitempty"`
}

// repeats reports whether a drill has tested all that an earlier one did.
func (d Drill) repeats(earlier Drill) bool {
	return d.Source == earlier.Source && (d.Keys == earlier.Keys || earlier.Keys == "")
}

// Drills is the outcome so far of the restore drills of a vault's backups.
type Drills struct {
	Drill            // the last one
	Passed time.Time `json:"passed,omitzero"`  // when a drill last passed
	Others []Drill   `json:"others,omitempty"` // of other backups; the failed ones are first
}

// Failed returns a drill that has failed, unless a later one of its backup has passed.
func (d Drills) Failed() (_ Drill, found bool) {
	for _, one := range append([]Drill{d.Drill}, d.Others...) {
		if one.Failure != "" {
			return one, true
		}
	}
	return Drill{}, false
}

// add makes a drill the last one. found says that its source has a backup of the vault.
func (d *Drills) add(last Drill, found bool) {
	earlier := append([]Drill{d.Drill}, d.Others...)
	if !found && !slices.ContainsFunc(earlier, func(e Drill) bool { return e.Source == last.Source && e.Keys == last.Keys }) {
		last.Source = "" // the path may be mistyped, so the next drill of any backup replaces this one
	}
	var failed, passed []Drill
	for _, e := range earlier {
		switch {
		case e.Source == "", last.repeats(e), last.Time.Sub(e.Time) > drillCountsFor:
		case e.Failure != "":
			failed = append(failed, e)
		default:
			passed = append(passed, e)
		}
	}
	others := append(failed, passed...)
	if d.Drill, d.Others = last, others[:min(len(others), maxDrills)]; last.Failure == "" {
		d.Passed = last.Time
	}
}

// NoteDrill records a drill. found says that its source has a backup of the vault. It does not open the vault.
func NoteDrill(s *store.Store, name string, last Drill, found bool) error {
	dir := s.VaultDir(name)
	if keeps, err := keepsNotes(dir); !keeps {
		return err
	}
	last.Time, last.Failure = last.Time.UTC(), strings.ToValidUTF8(last.Failure[:min(len(last.Failure), maxDrillFailure)], "")
	d := read[Drills](dir, drillFile)
	d.add(last, found)
	return write(dir, drillFile, d)
}

// LastDrills returns the zero value if no drill is recorded. A note that is not understood may be that of a failed
// drill, so that is an error too.
func LastDrills(v *vault.Vault) (Drills, error) { return load[Drills](dirOf(v), drillFile) }

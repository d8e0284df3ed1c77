package cli

import (
	"fmt"

	"graven/internal/oversight/pack"
)

// PackageItem returns the report of an audit package as export and verify print it in JSON.
func PackageItem(r *pack.Report, signed bool) map[string]any {
	item := map[string]any{
		"origin": r.Checkpoint.Origin, "size": r.Checkpoint.Size, "root": r.Checkpoint.Root.String(), "signed": signed,
		"selection": r.Selection, "seq": r.Position, "commit": r.Commit, "time": FormatTime(r.Time), "complete": r.Complete,
		"entries": r.Entries, "keys": r.Keys, "values": r.Values, "erased": r.Erased, "stamped": r.Stamped, "tables": r.Tables, "rows": r.Rows,
		"omitted": r.Omitted, "lost": r.Lost, "format": r.Version,
	}
	if selectsVersions(r) {
		for _, name := range []string{"keys", "tables", "rows"} {
			delete(item, name)
		}
	}
	return item
}

// PackageCounts returns the counts of [PackageItem] as text.
func PackageCounts(r *pack.Report) string {
	lost := ""
	if r.Lost > 0 {
		lost = fmt.Sprintf(" lost=%d", r.Lost)
	}
	if selectsVersions(r) {
		return fmt.Sprintf("entries=%d values=%d erased=%d stamped=%d", r.Entries, r.Values, r.Erased, r.Stamped) + lost
	}
	return fmt.Sprintf("entries=%d keys=%d values=%d erased=%d stamped=%d tables=%d rows=%d", r.Entries, r.Keys, r.Values, r.Erased, r.Stamped, r.Tables, r.Rows) + lost
}

// selectsVersions reports whether a package has single versions. The counts of whole keys and tables say nothing about it.
func selectsVersions(r *pack.Report) bool {
	return r.Selection.Pseudonym != "" || !r.Selection.Dates.IsZero()
}

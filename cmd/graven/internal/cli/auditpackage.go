package cli

import "graven/audit/pack"

// PackageItem returns the report of an audit package as export and verify print it in JSON.
func PackageItem(r *pack.Report, signed bool) map[string]any {
	return map[string]any{
		"origin": r.Checkpoint.Origin, "size": r.Checkpoint.Size, "root": r.Checkpoint.Root.String(), "signed": signed,
		"selection": r.Selection, "seq": r.Position, "commit": r.Commit, "time": FormatTime(r.Time), "complete": r.Complete,
		"entries": r.Entries, "keys": r.Keys, "values": r.Values, "erased": r.Erased, "stamped": r.Stamped, "tables": r.Tables, "rows": r.Rows,
		"omitted": r.Omitted, "format": r.Version,
	}
}

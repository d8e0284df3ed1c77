package audit

// Unchecked names what no round of this auditor checks, for its depth and its choice of values. A round without an
// error says nothing about these. graven check on a copy of a vault covers all of them.
func (a *Auditor) Unchecked() []string {
	if a.o.Tiles {
		return []string{"what the entries mean"}
	}
	var unchecked []string
	if a.o.Depth == Probe {
		unchecked = append(unchecked, "the state", "the rules of retention, append-only tables and closed vaults")
	}
	switch a.o.Values {
	case NoValues:
		unchecked = append(unchecked, "values")
	case SampledValues:
		unchecked = append(unchecked, "values outside the samples")
	case NewValues:
		unchecked = append(unchecked, "earlier values outside the samples")
	}
	return append(unchecked, "conditions", "the signatures in records", "the vault policy", "time stamps and anchors")
}

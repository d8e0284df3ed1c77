package protection

import (
	"maps"

	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// compareCoverage checks the counts of each prefix and table.
func (h *history) compareCoverage() {
	coverage, err := retentionadmin.New(h.Vault).Coverage(h.T.Context(), "")
	h.Must(err)
	got := map[string]retention.CoverageGroup{}
	for _, g := range coverage.Groups {
		if g.Kind != "companions" && g.Name != ".graven-lanes/" {
			got[g.Name] = g
		}
	}
	if want := h.unprotected(); !maps.Equal(got, want) {
		h.T.Fatalf("the coverage is\n%+v, expected\n%+v", got, want)
	}
}

// unprotected returns, by name, the prefixes and tables in which a readable value lacks some protection.
func (m *model) unprotected() map[string]retention.CoverageGroup {
	groups := map[string]retention.CoverageGroup{}
	for _, v := range m.values {
		if v.gone || v.companion {
			continue
		}
		kind, name, b := m.place(v)
		g := groups[name]
		g.Kind, g.Name, g.Values = kind, name, g.Values+1
		needsSubject := b.RequireSubject || b.SubjectSegment != 0 || b.SubjectColumn != ""
		for count, lacks := range map[*uint64]bool{
			&g.Clear: !v.encrypted(), &g.NoSubject: v.subject == "", &g.NotKept: !m.kept(v), &g.Unbound: b.Class == "",
			&g.BeforeBinding: b.Class != "" && (b.Class != v.class || needsSubject && v.subject == ""),
		} {
			if lacks {
				*count++
			}
		}
		groups[name] = g
	}
	maps.DeleteFunc(groups, func(_ string, g retention.CoverageGroup) bool {
		return g == retention.CoverageGroup{Kind: g.Kind, Name: g.Name, Values: g.Values}
	})
	return groups
}

// place returns the group of a value, and the binding that is in force there now.
func (m *model) place(v *value) (kind, name string, b retention.Binding) {
	if v.table != nil {
		return "table", v.table.name(), m.tableBinding(v.table)
	}
	if b, _ = m.binding(v.key); v.key == "" {
		return "appended", "", b
	}
	return "prefix", v.key[:len(folders[0])], b
}

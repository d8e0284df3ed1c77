package archive

// Growth alone must not lock release 0.2.0 out of an archive that it wrote, so such an archive gets no layers. That
// release refuses an index with an unknown field. So the archive is recognised by its join.sh, which the index names.

import (
	"maps"
	"slices"

	"graven/internal/format/formatgate"
	"graven/record"
)

const (
	// joinOf020 is the SHA-256 of the script that release 0.2.0 uploads.
	joinOf020 = "2e268ca2f2dbca8604589595638468fd9ef8b82ccfe2d9ca022a62997ad312ed"
	// withoutLayers ends the script in such an archive after a later release has continued it.
	withoutLayers = "# This archive gets no layers, so that release 0.2.0 can read it.\n"
)

// format returns the oldest version that can hold the index, with its row in the gate.
func (x *index) format() (version int, feature *formatgate.Feature) {
	switch {
	case len(x.Layers)+len(x.Missing)+len(x.Spare) > 0,
		slices.ContainsFunc(slices.AppendSeq(slices.Clone(x.Release), maps.Keys(x.objects())), needsVersion4):
		return 4, formatgate.Archive4
	case x.hasFloors():
		return 2, formatgate.Archive2
	}
	return 1, formatgate.Archive1
}

// staysFlat reports whether the archive is one of release 0.2.0. x may be nil.
func (x *index) staysFlat() bool {
	script := x.file(joinFile)
	if script == nil {
		return false
	}
	return script.SHA256 == joinOf020 || script.SHA256 == record.IDOf([]byte(joinScript+withoutLayers)).Hex()
}

// script returns the join.sh of the next backup.
func (p *pass) script() string {
	if p.last.staysFlat() {
		return joinScript + withoutLayers
	}
	return joinScript
}

// needsLayers reports whether the next index has layers.
func (p *pass) needsLayers() bool {
	if p.last.index != nil && len(p.last.Layers) > 0 {
		return true
	}
	return len(p.next.Files) > p.layersAbove && !p.last.staysFlat()
}

// noteRaise says so if the next index needs a later release than the last one.
func (p *pass) noteRaise() {
	before := formatgate.Archive1
	if p.last.index != nil {
		_, before = p.last.format()
	}
	if _, now := p.next.format(); before.Since.Before(now.Since) {
		p.report.Notes = append(p.report.Notes, formatgate.Notice("this archive", now))
	}
}

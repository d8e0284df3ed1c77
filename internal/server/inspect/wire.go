package inspect

import (
	"errors"

	"graven"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/util/slicex"
	"graven/internal/wire/maintenance"
)

type finding interface {
	graven.Finding | maintenance.Finding
}

func convert[To, From finding](list []From) []To {
	return slicex.Map(list, func(f From) To { return To(f) })
}

// EncodeReport returns a report as a server sends it. It is nil for nil.
func EncodeReport(r *graven.Report) *maintenance.Report {
	if r == nil {
		return nil
	}
	return &maintenance.Report{
		Records: r.Records, Size: r.Size, Root: r.Root.String(), State: r.State.String(), Blocks: r.Blocks,
		Artifacts: r.Artifacts, Tiles: r.Tiles, Bytes: r.Bytes, Findings: convert[maintenance.Finding](r.Findings), Notes: r.Notes,
	}
}

// DecodeReport reverses [EncodeReport].
func DecodeReport(vault string, m *maintenance.Report) (*graven.Report, error) {
	root, rootErr := merkle.ParseHash(m.Root)
	state, stateErr := merkle.ParseHash(m.State)
	return &graven.Report{
		Vault: vault, Records: m.Records, Size: m.Size, Root: root, State: state, Blocks: m.Blocks,
		Artifacts: m.Artifacts, Tiles: m.Tiles, Bytes: m.Bytes, Findings: convert[graven.Finding](m.Findings), Notes: m.Notes,
	}, errors.Join(rootErr, stateErr)
}

// EncodeSnapshot returns the report on a snapshot as a server sends it.
func EncodeSnapshot(r *graven.SnapshotReport) *maintenance.Snapshot {
	return &maintenance.Snapshot{
		Number: r.Number, Position: r.Position, Seq: r.Seq, Time: r.Time, Manifest: r.Manifest.String(), Pages: r.Pages,
		Root: r.Root.String(), State: r.State.String(), Blocks: r.Blocks, Segments: r.Segments, Bytes: r.Bytes, Gone: r.Gone,
		Paged: r.Paged, Replayed: r.Replayed, Findings: convert[maintenance.Finding](r.Findings), Notes: r.Notes,
	}
}

// DecodeSnapshot reverses [EncodeSnapshot].
func DecodeSnapshot(m *maintenance.Snapshot) (*graven.SnapshotReport, error) {
	manifest, manifestErr := record.ParseID(m.Manifest)
	root, rootErr := merkle.ParseHash(m.Root)
	state, stateErr := merkle.ParseHash(m.State)
	return &graven.SnapshotReport{
		SnapshotInfo: graven.SnapshotInfo{Number: m.Number, Position: m.Position, Size: m.Position + 1, Seq: m.Seq, Time: m.Time, Manifest: manifest, Pages: m.Pages},
		Root:         root, State: state, Blocks: m.Blocks, Segments: m.Segments, Bytes: m.Bytes, Gone: m.Gone,
		Paged: m.Paged, Replayed: m.Replayed, Findings: convert[graven.Finding](m.Findings), Notes: m.Notes,
	}, errors.Join(manifestErr, rootErr, stateErr)
}

package inspect

import (
	"errors"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/util/slicex"
	"graven/internal/wire/maintenance"
)

// EncodeFinding returns a finding as a server sends it.
func EncodeFinding(f base.Finding) maintenance.Finding {
	return maintenance.Finding{File: f.File, Offset: f.Offset, What: f.What, Mended: f.Mended, Kind: f.Kind, Commands: f.Commands}
}

// DecodeFinding reverses [EncodeFinding].
func DecodeFinding(m maintenance.Finding) base.Finding {
	return base.Finding{File: m.File, Offset: m.Offset, What: m.What, Mended: m.Mended, Kind: m.Kind, Commands: m.Commands}
}

// EncodeReport returns a report as a server sends it. It is nil for nil.
func EncodeReport(r *check.Report) *maintenance.Report {
	if r == nil {
		return nil
	}
	return &maintenance.Report{
		Records: r.Records, Size: r.Size, Root: r.Root.String(), State: r.State.String(), Blocks: r.Blocks,
		Artifacts: r.Artifacts, Tiles: r.Tiles, Bytes: r.Bytes, Findings: slicex.Map(r.Findings, EncodeFinding), Notes: r.Notes,
	}
}

// DecodeReport reverses [EncodeReport].
func DecodeReport(vault string, m *maintenance.Report) (*check.Report, error) {
	root, rootErr := merkle.ParseHash(m.Root)
	state, stateErr := merkle.ParseHash(m.State)
	return &check.Report{
		Vault: vault, Records: m.Records, Size: m.Size, Root: root, State: state, Blocks: m.Blocks,
		Artifacts: m.Artifacts, Tiles: m.Tiles, Bytes: m.Bytes, Findings: slicex.Map(m.Findings, DecodeFinding), Notes: m.Notes,
	}, errors.Join(rootErr, stateErr)
}

// EncodeSnapshot returns the report on a snapshot as a server sends it.
func EncodeSnapshot(r *check.SnapshotReport) *maintenance.Snapshot {
	return &maintenance.Snapshot{
		Number: r.Number, Position: r.Position, Seq: r.Seq, Time: r.Time, Manifest: r.Manifest.String(), Pages: r.Pages,
		Root: r.Root.String(), State: r.State.String(), Blocks: r.Blocks, Segments: r.Segments, Bytes: r.Bytes, Gone: r.Gone,
		Paged: r.Paged, Replayed: r.Replayed, Findings: slicex.Map(r.Findings, EncodeFinding), Notes: r.Notes,
	}
}

// DecodeSnapshot reverses [EncodeSnapshot].
func DecodeSnapshot(m *maintenance.Snapshot) (*check.SnapshotReport, error) {
	manifest, manifestErr := record.ParseID(m.Manifest)
	root, rootErr := merkle.ParseHash(m.Root)
	state, stateErr := merkle.ParseHash(m.State)
	return &check.SnapshotReport{
		SnapshotInfo: vault.SnapshotInfo{Number: m.Number, Position: m.Position, Size: m.Position + 1, Seq: m.Seq, Time: m.Time, Manifest: manifest, Pages: m.Pages},
		Root:         root, State: state, Blocks: m.Blocks, Segments: m.Segments, Bytes: m.Bytes, Gone: m.Gone,
		Paged: m.Paged, Replayed: m.Replayed, Findings: slicex.Map(m.Findings, DecodeFinding), Notes: m.Notes,
	}, errors.Join(manifestErr, rootErr, stateErr)
}

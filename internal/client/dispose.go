package client

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/retentionwire"
)

// Dispose shreds what has expired, and frees the blocks that hold only shredded or expired values. The records that the
// report names are proven, and so is the destruction of the request's versions. What stays, and that the files are gone, is unverified.
func (r *Retention) Dispose(ctx context.Context, d retention.DisposeRequest) (_ *retention.DisposeReport, err error) {
	defer r.c.translateError(&err)
	a, err := r.changes.Dispose(ctx, connect.NewRequest(retentionwire.DisposeRequest(r.c.vault, d)))
	if err != nil {
		return nil, err
	}
	report := retentionwire.FromDisposeReport(a.Msg)
	if !d.DryRun {
		if err = r.proveShreds(ctx, report.Shred.Shredded); err == nil {
			err = r.proveDisposals(ctx, report.Disposed, d.Versions)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("the server reports %d disposed blocks, but: %w", len(report.Disposed), err)
	}
	return report, nil
}

// proveDisposals checks that each block is disposed of by the record that its report names, and that those records
// destroy some versions.
func (r *Retention) proveDisposals(ctx context.Context, blocks []retention.BlockReport, versions []retention.KeyVersion) error {
	written, destroyed := map[uint64]map[string]bool{}, map[retention.Scope]bool{}
	for _, b := range blocks {
		if written[b.Seq] == nil {
			ops, err := r.c.factsOf(ctx, b.Seq)
			if err != nil {
				return err
			}
			written[b.Seq] = map[string]bool{}
			for _, op := range ops {
				written[b.Seq][string(op.Key)] = true
				if _, version, destroys := retain.ParseDestroyKey(string(op.Key)); destroys {
					destroyed[version] = true
				}
			}
		}
		if !written[b.Seq][retain.DisposePrefix+strings.TrimPrefix(b.Block, "sha256:")] {
			return lie(fmt.Errorf("record %d does not dispose of block %.80s", b.Seq, b.Block))
		}
	}
	for _, v := range versions {
		if version := retention.VersionScope(v.Key, v.N); !destroyed[version] {
			return lie(fmt.Errorf("no record of the report destroys %v", version))
		}
	}
	return nil
}

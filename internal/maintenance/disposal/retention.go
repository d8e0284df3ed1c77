package disposal

import (
	"context"
	"errors"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// Retention is the whole administration of a vault's retention: that of [retentionadmin.Admin], and disposals.
type Retention struct{ *retentionadmin.Admin }

// RetentionOf returns the administration of a vault.
func RetentionOf(v *vault.Vault) *Retention { return &Retention{retentionadmin.New(v)} }

// Dispose shreds what has expired, and frees the disk space of the blocks that hold only shredded, expired or pruned values.
// Reading such a value gives [retention.ErrErased], and all proofs stay valid. The report says which blocks stay, and why.
// With [retention.DisposeRequest.Versions] it destroys only those, and switches [retain.RecordsFeature] on.
func (r *Retention) Dispose(ctx context.Context, request retention.DisposeRequest) (*retention.DisposeReport, error) {
	return r.DisposeWith(ctx, request, r.Shred)
}

// DisposeWith is [Retention.Dispose] with another way to shred what has expired, such as one that also deletes rows.
func (r *Retention) DisposeWith(ctx context.Context, request retention.DisposeRequest, shred func(context.Context, retention.ShredRequest) (*retention.Report, error)) (*retention.DisposeReport, error) {
	if len(request.Versions) > 0 {
		return Destroy(ctx, r.Vault(), request)
	}
	shredded, err := shred(ctx, retention.ShredRequest{Expired: true, Class: request.Class, DryRun: request.DryRun, Change: request.Change})
	if err != nil && !errors.Is(err, retentionadmin.ErrKeysRemain) { // the disposal may free the space that the keyring needs
		return nil, err
	}
	report, failure := Run(ctx, r.Vault(), request, shredded)
	return report, errors.Join(err, failure)
}

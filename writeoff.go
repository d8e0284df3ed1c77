package graven

import (
	"context"

	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// FeatureWriteOff extends [FeatureProtection] with the record of lost data keys. The vault adds it in the same way.
const FeatureWriteOff = retain.WriteOffFeature

// ErrWrittenOff means that a value's data key was written off. The error also matches [ErrErased], so test for this one first.
var ErrWrittenOff = retention.ErrWrittenOff

var _ retention.LossRecorder = (*Retention)(nil)

// WriteOff records the data keys that are lost; see [retention.LossRecorder].
func (r *Retention) WriteOff(ctx context.Context, request retention.WriteOffRequest) (*retention.WriteOffReport, error) {
	return publicResult(r.engine().WriteOff(ctx, request))
}

package retentionwire

import (
	"errors"

	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
)

// ErrRule marks a change that a rule of retention refuses, whatever the caller's rights are.
var ErrRule = errors.New("refused by the retention rules")

// reasons are the values of RetentionError.reason. The first that matches counts.
var reasons = []struct {
	name string
	err  error
}{
	{"lost", retention.ErrWrittenOff}, // an earlier client would take "erased" without a shred for a lie
	{"erased", retention.ErrErased},
	{"no_key", retention.ErrNoKey},
	{"clock", retention.ErrClock},
	{"retained", retention.ErrRetained},
	{"rule", ErrRule},
	{"no_authority", stamping.ErrNoAuthority},
	{"authority_unavailable", stamping.ErrUnavailable},
	{"not_stamped", stamping.ErrNotStamped},
	{"no_anchor_log", anchoring.ErrNoLog},
	{"anchor_log_unavailable", anchoring.ErrUnavailable},
	{"not_anchored", anchoring.ErrNotAnchored},
}

// Reason returns the reason that the API gives for an error, or "" if the error has nothing to do with retention.
func Reason(err error) (reason string, erased *retention.ErasedError) {
	erased, _ = errors.AsType[*retention.ErasedError](err)
	for _, r := range reasons {
		if errors.Is(err, r.err) {
			return r.name, erased
		}
	}
	return "", nil
}

// FromReason returns the error that a reason stands for, or nil.
func FromReason(reason string, erased *retention.ErasedError) error {
	if reason == "lost" { // it is a claim to verify, also without its details
		reason = "erased"
	}
	for _, r := range reasons {
		if r.name == reason && r.err == retention.ErrErased && erased != nil {
			return erased
		} else if r.name == reason {
			return r.err
		}
	}
	return nil
}

package repair

import (
	"errors"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/formatgate"
	"graven/internal/format/record"
)

// knowsPolicy refuses a record that puts a newer release's policy into force. Its features may give a meaning to
// artifacts and stubs that a repair would set aside.
func (r *repairer) knowsPolicy(rec *record.Record) error {
	id, ok := rec.PolicyID()
	if !ok {
		return nil
	}
	text, err := r.fetch(wanted{Id: id, Size: unknown})
	if err != nil {
		return nil // the loss is reported with its block
	}
	policy, err := record.ParsePolicy(text)
	if errors.Is(err, record.ErrUnknownVersion) {
		return base.Newer("the policy of record %d (%w)", rec.Seq, err)
	}
	if err != nil {
		return nil // no copy can change that
	}
	if lacks := formatgate.Unknown(policy.Features); len(lacks) > 0 {
		return base.Newer("the policy of record %d, which uses %s", rec.Seq, strings.Join(lacks, ", "))
	}
	return nil
}

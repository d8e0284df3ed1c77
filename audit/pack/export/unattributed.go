package export

import (
	"slices"
	"strings"

	"graven"
	"graven/internal/format/errreason"
	"graven/internal/format/retain"
	"graven/record/retention"
)

// RefuseUnattributed refuses the package of a data subject that has data to which no data key leads, because the package
// would lack it. plan and searched are the result of a dry run of the subject's shred.
func RefuseUnattributed(subject string, plan *retention.Report, searched error) error {
	if searched != nil || plan.Readable == 0 {
		return searched
	}
	const most = 10
	found := Unattributed(plan)
	return errreason.LeftOut.Errorf("%w: data subject %q also has data that was stored without that subject, which this export would leave out: %s",
		graven.ErrDenied, subject, strings.Join(found[:min(len(found), most)], "; "))
}

// Unattributed describes that data, or returns nil. It leaves out what the plan says about other vaults and about copies.
func Unattributed(plan *retention.Report) []string {
	if plan.Readable == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(plan.Warnings), func(warning string) bool {
		_, elsewhere := errreason.VaultWithSubject(warning)
		return elsewhere || warning == retain.ClearCopies
	})
}

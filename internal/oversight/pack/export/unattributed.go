package export

import (
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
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
		base.ErrDenied, subject, strings.Join(found[:min(len(found), most)], "; "))
}

// Unattributed describes that data, or returns nil. A server of 0.5.0 does not say which of its warnings are about
// such data, so all of them count.
func Unattributed(plan *retention.Report) []string {
	if plan.Readable == 0 {
		return nil
	}
	isOther := func(n notice.Notice) bool {
		return !slices.Contains([]notice.Kind{notice.Readable, notice.Unsearched, ""}, n.Kind)
	}
	return notice.Texts(slices.DeleteFunc(slices.Clone(plan.Warnings), isOther))
}

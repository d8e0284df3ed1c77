package export

import (
	"strings"

	"graven"
	"graven/internal/format/errreason"
	"graven/record/retention"
)

// RefuseUnattributed refuses the package of a data subject that has data to which no data key leads, because the package
// would lack it. plan and searched are the result of a dry run of the subject's shred.
func RefuseUnattributed(subject string, plan *retention.Report, searched error) error {
	if searched != nil || plan.Readable == 0 {
		return searched
	}
	const most = 3
	return errreason.LeftOut.Errorf("%w: data subject %q also has data that was stored without that subject, which this export would leave out; a shred would report: %s",
		graven.ErrDenied, subject, strings.Join(plan.Warnings[:min(len(plan.Warnings), most)], "; "))
}

package export

import (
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
	return errreason.LeftOut.Errorf("%w: data subject %q also has data that was stored without that subject, which this export would leave out", graven.ErrDenied, subject)
}

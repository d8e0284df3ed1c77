package retain

import (
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
)

// Incomplete returns the refusal of a request for all of a subject's data, if its report says that some would stay readable.
// The error matches kind.
func Incomplete(kind error, r retention.ShredRequest, report *retention.Report) error {
	if report.Readable == 0 || r.Partial || r.Class != "" {
		return nil
	}
	return errreason.StaysReadable.Errorf("%w: data subject %q has data that no shred reaches, which the report names; nothing was shredded", kind, r.DataSubject)
}

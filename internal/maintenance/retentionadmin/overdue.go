package retentionadmin

import (
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// overdue counts the versions of rows that are past their upper limit, and stay only because others keep their data key. A
// disposal removes any other such value from its block, but a row is free only when its key is shredded (docs/format.md §28.1).
type overdue struct {
	rows  uint64
	rules []retention.Rule // that keep those keys
}

func (o overdue) warnings() []notice.Notice {
	if o.rows == 0 {
		return nil
	}
	what, others := "versions of rows are past the upper limit, but stay", "other values under the same key"
	if o.rows == 1 {
		what = "version of a row is past the upper limit, but stays"
	}
	why := others + " have not expired"
	if len(o.rules) > 0 {
		why = retain.Retained(others, o.rules).Text
	}
	return []notice.Notice{notice.Readable.Sprintf("%d %s readable, because a row is destroyed only with its data key; %s", o.rows, what, why)}
}

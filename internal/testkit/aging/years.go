package aging

import (
	"fmt"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/storage/fsx"
)

// Day is the unit of [Store.Years]. A month has 30 of them, and a year 365.
const Day = 24 * time.Hour

// Years is the life of a quiet vault, for a number of days. The store must be empty. It calls evening at the end of each day,
// the first of which is day 1.
//
// In every hour, each of three encrypted classes gets a value: records under docs/ for ten years, people under people/ until
// they are erased, and logs under logs/ for 30 days. The first is docs/client-0/0. A disposal runs every night. Every month,
// a hold is replaced, a data subject is erased, and the backup is updated. The log's key is rotated every year,
// or at the end of a shorter life.
func (s *Store) Years(days int, backup fsx.Disk, evening func(day int) error) (err error) {
	defer s.catch(&err)
	s.class("records", "10y", "docs/", 2)
	s.class("people", "", "people/", 2)
	s.class("logs", "30d", "logs/", 0)
	for day := 1; day <= days; day++ {
		for hour := 24 * (day - 1); hour < 24*day; hour++ {
			s.passUntil(time.Duration(hour) * time.Hour)
			s.put("clerk", fmt.Sprintf("docs/client-%d/%d", hour%50, hour), s.text())
			s.put("intake", fmt.Sprintf("people/visitor-%d/%d", day, hour), s.text())
			s.put("monitor", fmt.Sprintf("logs/%06d", hour), s.text())
			check(s.Settle())
		}
		must(disposal.RetentionOf(s.Main).Dispose(s.ctx, retention.DisposeRequest{Change: By}))
		if day%min(365, days) == 0 {
			must(s.Main.Rotate(s.ctx))
		}
		if day%30 == 0 {
			s.month(day, backup)
		}
		check(s.Settle())
		check(evening(day))
	}
	return nil
}

func (s *Store) month(day int, saved fsx.Disk) {
	s.hold(fmt.Sprint("matter-", day), retention.Scope{Kind: retention.OfDataSubject, Value: fmt.Sprint("visitor-", day)})
	if day > 30 {
		s.release(fmt.Sprint("matter-", day-30))
	}
	s.erase(fmt.Sprint("visitor-", day-15))
	must(backup.Run(s.ctx, s.Store, "main", unsynced{saved}, backup.Options{}))
}

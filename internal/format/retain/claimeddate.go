package retain

// A class can count its period from a record's own date (docs/format.md §56.4). Every verifier must see that date, and no
// later write may change it. So it is in the version's media type, and not in the file's metadata.

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

const (
	dateParameter = "; graven-date="
	dateLayout    = "20060102T150405Z"
)

// WithDate returns a media type that claims a date, rounded up to a second. It returns the type unchanged if the date
// cannot be spelled.
func WithDate(mediaType string, date time.Time) string {
	date = date.Add(time.Second - 1).UTC()
	if date.Year() < 1 || date.Year() > 9999 {
		return mediaType
	}
	return cmp.Or(WithoutDate(mediaType), "application/octet-stream") + dateParameter + date.Format(dateLayout)
}

// WithoutDate returns a media type without the date that it claims.
func WithoutDate(mediaType string) string {
	bare, _, _ := cutDate(mediaType)
	return bare
}

// DateIn returns the date that a media type claims.
func DateIn(mediaType string) (date time.Time, ok bool) {
	_, date, ok = cutDate(mediaType)
	return date, ok
}

func cutDate(mediaType string) (bare string, date time.Time, ok bool) {
	bare, text, found := strings.Cut(mediaType, dateParameter)
	if !found {
		return mediaType, date, false
	}
	date, err := time.Parse(dateLayout, text)
	if err != nil || date.Format(dateLayout) != text { // Parse also takes a fraction
		return mediaType, time.Time{}, false
	}
	return bare, date, true
}

// ClaimedDate returns the date in the media type of a version of a user's key.
func ClaimedDate(op *record.Op) (date time.Time, ok bool) {
	if op.Kind != record.OpPut || KindOf(op) != KeyVersion {
		return date, false
	}
	return DateIn(op.Type)
}

// ownStart returns the start of a value's period, if its own date gives that.
func ownStart(c *retention.Class, u *Use) (start time.Time, counts bool) {
	if !c.FromOwnDate {
		return start, false
	}
	start, claims := ClaimedDate(u.Op)
	return start, claims && start.Before(u.Time)
}

// ClassHorizon is [Horizon] for the period of a class. With own dates, any record may have a value that has expired.
func ClassHorizon(log Log, now time.Time, c *retention.Class) (uint64, error) {
	if c.FromOwnDate {
		return log.Next() - 1, nil
	}
	return Horizon(log, now, c.Lifetime().End)
}

// Slack returns for how long an expired value of a class may wait for its neighbours, with which it shares a data key or
// a block: a 32nd of the period, and at most 30 days, or one day after an upper limit.
func Slack(c *retention.Class) time.Duration {
	const longest = 30 * 24 * 60 * 60
	seconds := int64(longest)
	if period := c.Lifetime(); c.Expires() {
		seconds = min(max(1, (period.Months*longest+period.Seconds)/32), longest)
	}
	if c.HasLimit() {
		seconds = min(seconds, longest/30)
	}
	return time.Duration(seconds) * time.Second
}

// ExpiredWarning says if a new value has expired by its own date. Otherwise it returns "". u has the time of the write.
func (s Classes) ExpiredWarning(u Use) string {
	c := s.Get(u.Class)
	if c == nil || !c.Expires() {
		return ""
	}
	own, counts := ownStart(c, &u)
	if !counts || u.Time.Before(c.Lifetime().End(own)) {
		return ""
	}
	return fmt.Sprintf("class %q counts %s from a record's own date, so key %.80q of %s has expired already, and the next disposal may destroy it; "+
		"if that date is wrong, place a hold or extend it", c.Name, c.Lifetime().Words(), u.Op.Key, own.Format(time.DateOnly))
}

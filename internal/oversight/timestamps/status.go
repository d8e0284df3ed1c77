package timestamps

import (
	"context"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
)

// Status implements [stamping.Manager].
func (s *Stamper) Status(context.Context) (*stamping.Status, error) {
	return s.reader().Status(s.options.Now())
}

// Status returns the state of the stamps at a time. Its cost does not grow with their number.
func (r *Reader) Status(now time.Time) (status *stamping.Status, err error) {
	status = &stamping.Status{}
	if status.Settings, err = r.Settings(); err != nil {
		return nil, err
	}
	roots, err := r.Roots()
	if err != nil {
		return nil, err
	}
	for _, root := range roots {
		status.Roots = append(status.Roots, root.Raw)
	}
	stamped, _, err := r.head()
	if err != nil {
		return nil, err
	}
	if stamped > 0 {
		newest, err := r.Covering(stamped - 1)
		if err != nil {
			return nil, err
		}
		status.Newest = &newest
	}
	if status.Expires, status.Lapsed, err = r.expires(); err != nil {
		return nil, err
	}
	for _, t := range r.renewals {
		status.Renewals = append(status.Renewals, t.Stamp)
	}
	if len(status.Settings.Authorities) > 0 {
		status.Waiting, err = r.waiting()
	}
	status.Warnings = warnings(status, now)
	return status, err
}

func warnings(s *stamping.Status, now time.Time) (list []notice.Notice) {
	if !s.Waiting.IsZero() && now.Sub(s.Waiting) > 2*s.Settings.Every()+time.Minute {
		list = append(list, notice.TimeStamps.Sprintf(`records since %s have no time stamp; run "%s"`, timeText(s.Waiting), notice.Run("graven timestamp now")))
	}
	if !s.Lapsed.IsZero() {
		list = append(list, notice.TimeStamps.Sprintf("a certificate expired at %s, before its stamps were renewed, so verifiers refuse their evidence; later stamps are not affected", timeText(s.Lapsed)))
	}
	renew := notice.Of(`run "`, notice.Run("graven timestamp renew"), `"`)
	if len(s.Settings.Authorities) == 0 {
		renew = notice.Of(`name an authority with "`, notice.Run("graven timestamp set"), `", and `, renew)
	}
	switch {
	case s.Expires.IsZero():
	case now.After(s.Expires):
		list = append(list, notice.TimeStamps.Sprintf("a certificate of the time stamps expired at %s, so verifiers refuse their evidence; to protect the other stamps, %s", timeText(s.Expires), renew))
	case s.Expires.Sub(now) < stamping.ExpiryNotice:
		list = append(list, notice.TimeStamps.Sprintf("a certificate of the time stamps expires at %s; before then, %s", timeText(s.Expires), renew))
	}
	return list
}

// waiting returns the time of the oldest record that needs a stamp, or the zero time.
func (r *Reader) waiting() (time.Time, error) {
	seq, _, err := r.head()
	if err != nil {
		return time.Time{}, err
	}
	return Waiting(r.view, seq)
}

// Waiting returns the time of the first record from seq on that needs a stamp or an anchor, or the zero time. The records
// that stamps and anchors cause need neither, or each would cause the next.
func Waiting(w *ledger.View, seq uint64) (time.Time, error) {
	for ; seq < w.Size(); seq++ {
		line, err := w.Record(seq)
		if err != nil {
			return time.Time{}, err
		}
		f, err := record.ParseFrame(line)
		switch {
		case err != nil:
			return time.Time{}, err
		case slices.Contains([]string{record.KindCommit, record.KindBlock, record.KindSegment, record.KindSnapshot}, f.Kind):
			continue
		case f.Kind != record.KindTx || f.V != record.Version:
			return f.Time, nil
		}
		if ops, err := w.Ops(seq); err != nil || !stampkeys.OnlyBookkeeping(ops) {
			return f.Time, err
		}
	}
	return time.Time{}, nil
}

// expires returns when the first certificate expires whose token is the last of its chain, and the last time that one
// expired before its renewal. It loads the renewals.
func (r *Reader) expires() (first, lapsed time.Time, err error) {
	if err := r.loadRenewals(); err != nil {
		return first, lapsed, err
	}
	consider := func(expires time.Time, last uint64, later []*tree) {
		switch next := slices.IndexFunc(later, func(t *tree) bool { return t.covers(last) }); {
		case next < 0 && (first.IsZero() || expires.Before(first)):
			first = expires
		case next >= 0 && later[next].Time.After(expires) && expires.After(lapsed):
			lapsed = expires
		}
	}
	for i, t := range r.renewals { // a later renewal covers all of it or none
		consider(t.Expires, t.To-1, r.renewals[i+1:])
	}
	for e, err := range r.view.List(ledger.Query{Prefix: []byte(stampkeys.ExpiryPrefix)}) {
		var key []byte
		if err == nil {
			key, err = r.bytesOf(e)
		}
		if err != nil {
			return first, lapsed, err
		}
		expires, dated := stampkeys.ParseSeconds(strings.TrimPrefix(string(e.Key), stampkeys.ExpiryPrefix))
		to, _, named := stampkeys.ParseStamp(string(key))
		if !dated || !named {
			return first, lapsed, malformed(string(e.Key), "it does not name a time and a stamp")
		}
		consider(expires, to-1, r.renewals)
	}
	return first, lapsed, nil
}

// latestTime returns the latest time among the initial stamps of some records.
func (r *Reader) latestTime(from, to uint64) (latest time.Time, err error) {
	for s, err := range r.stampsFrom(from) {
		if err != nil || s.From >= to {
			return latest, err
		}
		if s.Time.After(latest) {
			latest = s.Time
		}
	}
	return latest, nil
}

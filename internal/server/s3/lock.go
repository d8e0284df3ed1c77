package s3

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/server/s3/object"
)

// The headers of Object Lock.
const (
	modeHeader  = "X-Amz-Object-Lock-Mode"
	untilHeader = "X-Amz-Object-Lock-Retain-Until-Date"
	holdHeader  = "X-Amz-Object-Lock-Legal-Hold"
)

// maxYears is S3's limit for a default retention.
const maxYears = 100

func parseMode(text string) (retention.Mode, bool) {
	return retention.Mode(strings.ToLower(text)), text == "GOVERNANCE" || text == "COMPLIANCE"
}

func modeText(m retention.Mode) string { return strings.ToUpper(string(m)) }

func holdText(on bool) string {
	if on {
		return "ON"
	}
	return "OFF"
}

// parseLock reads a mode and a date, which may both be absent. malformed makes the error for bad syntax.
func (q *request) parseLock(mode, until string, malformed func(string, ...any) error) (l retention.Lock, err error) {
	if mode == "" && until == "" {
		return l, nil
	}
	var ok bool
	if l.Mode, ok = parseMode(mode); !ok {
		return l, malformed("a retention needs the mode GOVERNANCE or COMPLIANCE, but has %.40q", mode)
	}
	if l.Until, err = time.Parse(time.RFC3339Nano, until); err != nil || l.Until.UTC().Year() > 9999 {
		return l, malformed("a retention needs a date such as 2040-01-01T00:00:00Z, but has %.40q", until)
	}
	// S3 shows milliseconds. A client that sends back the date that it was shown must not shorten the lock.
	if l.Until = l.Until.UTC().Truncate(time.Millisecond); !l.Until.After(q.now()) {
		return l, invalidArgument("the date of a retention must be in the future, but is %s", until)
	}
	return l, nil
}

// lockHeaders reads the lock and the hold of a new object.
func (q *request) lockHeaders() (l retention.Lock, hold bool, err error) {
	h := q.r.Header
	status := h.Get(holdHeader)
	if status != "" && status != "ON" && status != "OFF" {
		return l, false, invalidArgument("a legal hold must be ON or OFF, but is %.40q", status)
	}
	l, err = q.parseLock(h.Get(modeHeader), h.Get(untilHeader), invalidArgument)
	return l, status == "ON", err
}

func setProtection(h http.Header, p *object.Protection) {
	l := p.Shown()
	if l.Mode != "" {
		h.Set(modeHeader, modeText(l.Mode))
		h.Set(untilHeader, timeText(l.Until))
	}
	if last := p.Retention(); last.Until.After(l.Until) {
		h.Set("Graven-Kept-Until", timeText(last.Until))
	}
	if p.Held() {
		h.Set(holdHeader, "ON")
	}
}

// bypasses reports whether the request asks to bypass governance mode for a key, and the caller may. Without that right
// the header has no effect, because clients also send it for versions that have no lock.
func (q *request) bypasses(key []byte) (bool, error) {
	if !strings.EqualFold(q.r.Header.Get("X-Amz-Bypass-Governance-Retention"), "true") {
		return false, nil
	}
	if manages, err := q.may(Manage, key); !manages {
		return false, err
	}
	return q.may(Override, key)
}

// protect commits a change to the protection of the version that the request names. A lock can block an erasure for
// good, so a caller without [Manage] may protect only the versions that it wrote.
func (q *request) protect(a Action, change func(*object.Protection, *vault.Tx) error) error {
	manages, err := q.may(Manage, q.key)
	if err != nil {
		return err
	}
	var e ledger.Entry
	_, err = q.commit(a, q.key, func(b *object.Bucket, tx *vault.Tx) (err error) {
		if e, err = find(b, q.key, q.query); err != nil {
			return err
		}
		if writer, err := b.Writer(e); err != nil {
			return err
		} else if !manages && writer != tx.Actor {
			return fmt.Errorf("%w: another actor wrote this version, so changing its retention or its hold requires the role admin", base.ErrDenied)
		}
		p, err := b.Protection(e)
		if err != nil {
			return err
		}
		if p.Erased != nil {
			return p.Erased
		}
		return change(p, tx)
	})
	if err == nil {
		q.w.Header().Set("X-Amz-Version-Id", q.versionID(e.Seq))
	}
	return err
}

// protection returns what keeps the version that the request names, and records the read.
func (q *request) protection() (*object.Protection, error) {
	v, err := q.read(q.bucket, q.key, q.query)
	if err != nil {
		return nil, err
	}
	return v.protection, q.show(v, -1)
}

func (q *request) putRetention() error {
	var wanted struct {
		XMLName               xml.Name `xml:"Retention"`
		Mode, RetainUntilDate string
	}
	if err := q.readXML(smallDocument, &wanted); err != nil {
		return err
	}
	l, err := q.parseLock(wanted.Mode, wanted.RetainUntilDate, malformedXML)
	if err != nil {
		return err
	}
	bypass, err := q.bypasses(q.key)
	if err != nil {
		return err
	}
	return q.protect(Write, func(p *object.Protection, tx *vault.Tx) error { return p.SetLock(tx, l, bypass) })
}

func (q *request) getRetention() error {
	p, err := q.protection()
	if err != nil {
		return err
	}
	l := p.Shown()
	if l.Mode == "" {
		return refuse(http.StatusNotFound, "NoSuchObjectLockConfiguration", "the version has no retention")
	}
	return q.answer("Retention", struct {
		Mode, RetainUntilDate string
	}{modeText(l.Mode), timeText(l.Until)})
}

func (q *request) putLegalHold() error {
	var wanted struct {
		XMLName xml.Name `xml:"LegalHold"`
		Status  string
	}
	if err := q.readXML(smallDocument, &wanted); err != nil {
		return err
	}
	a, on := Write, wanted.Status == "ON"
	if wanted.Status == "OFF" {
		a = Manage
	} else if !on {
		return malformedXML("Status must be ON or OFF, but is %.40q", wanted.Status)
	}
	return q.protect(a, func(p *object.Protection, tx *vault.Tx) error { return p.SetHold(tx, on) })
}

func (q *request) getLegalHold() error {
	p, err := q.protection()
	if err != nil {
		return err
	}
	return q.answer("LegalHold", struct {
		Status string
	}{holdText(p.Held())})
}

type lockRuleXML struct {
	DefaultRetention struct {
		Mode        string
		Days, Years *int
	}
}

// parse returns the default retention of a rule, which may be nil.
func (x *lockRuleXML) parse() (d object.Default, err error) {
	if x == nil {
		return d, nil
	}
	r := x.DefaultRetention
	var ok bool
	if d.Mode, ok = parseMode(r.Mode); !ok || (r.Days == nil) == (r.Years == nil) {
		return d, malformedXML("DefaultRetention needs the mode GOVERNANCE or COMPLIANCE, and either Days or Years")
	}
	if r.Days != nil {
		d.Days = *r.Days
	} else {
		d.Years = *r.Years
	}
	if d.Days+d.Years < 1 || d.Days > 365*maxYears || d.Years > maxYears {
		return d, refuse(http.StatusBadRequest, "InvalidRetentionPeriod", "a default retention must be from 1 day to %d years", maxYears)
	}
	return d, nil
}

func (q *request) putLockConfiguration() error {
	var wanted struct {
		XMLName           xml.Name `xml:"ObjectLockConfiguration"`
		ObjectLockEnabled string
		Rule              *lockRuleXML
	}
	if err := q.readXML(smallDocument, &wanted); err != nil {
		return err
	}
	if wanted.ObjectLockEnabled != "Enabled" {
		return malformedXML("ObjectLockEnabled must be Enabled, but is %.40q", wanted.ObjectLockEnabled)
	}
	d, err := wanted.Rule.parse()
	if err != nil {
		return err
	}
	_, err = q.commit(Manage, nil, func(_ *object.Bucket, tx *vault.Tx) error {
		object.SetDefault(tx, d)
		return nil
	})
	return err
}

func (q *request) getLockConfiguration() error {
	v, _, err := q.caller.Open(q.bucket, Look, nil)
	if err != nil {
		return err
	}
	d, err := object.Open(v).Default()
	if err != nil {
		return err
	}
	var rule *lockRuleXML
	if d.Mode != "" {
		rule = &lockRuleXML{}
		r := &rule.DefaultRetention
		if r.Mode, r.Days = modeText(d.Mode), &d.Days; d.Years > 0 {
			r.Days, r.Years = nil, &d.Years
		}
	}
	return q.answer("ObjectLockConfiguration", struct {
		ObjectLockEnabled string
		Rule              *lockRuleXML
	}{"Enabled", rule})
}

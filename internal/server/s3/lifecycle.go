package s3

import (
	"cmp"
	"crypto/rand"
	"encoding/xml"
	"net/http"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/s3/object"
)

// lifecycleRule is a rule as the bucket stores it. A number of days is 0 if the rule lacks that action.
type lifecycleRule struct {
	ID             string `json:"id"`
	Disabled       bool   `json:"disabled,omitempty"`
	Prefix         string `json:"prefix,omitempty"`
	Legacy         bool   `json:"legacy,omitempty"` // the prefix was given without a filter
	NoncurrentDays int    `json:"noncurrentDays,omitempty"`
	Newer          int    `json:"newer,omitempty"`
	Markers        bool   `json:"markers,omitempty"`
	AbortDays      int    `json:"abortDays,omitempty"`
	Days           int    `json:"days,omitempty"`
}

// otherXML is an element that Graven has no use for.
type otherXML struct {
	XMLName xml.Name
	Content string `xml:",innerxml"`
}

type filterXML struct {
	Prefix *string
	And    *filterXML
	Others []otherXML `xml:",any"`
}

type expirationXML struct {
	Days                      *int
	ExpiredObjectDeleteMarker bool       `xml:",omitempty"`
	Others                    []otherXML `xml:",any"`
}

type noncurrentXML struct {
	NoncurrentDays          int
	NewerNoncurrentVersions int `xml:",omitempty"`
}

type abortXML struct{ DaysAfterInitiation int }

type lifecycleRuleXML struct {
	ID                             string
	Prefix                         *string
	Filter                         *filterXML
	Status                         string
	Expiration                     *expirationXML
	NoncurrentVersionExpiration    *noncurrentXML
	AbortIncompleteMultipartUpload *abortXML
	Others                         []otherXML `xml:",any"`
}

type lifecycleXML struct {
	XMLName xml.Name `xml:"LifecycleConfiguration"`
	Rule    []lifecycleRuleXML
}

const (
	day = 24 * time.Hour
	// maxDays keeps a number of days within what a [time.Duration] holds.
	maxDays = 365 * maxYears
)

func (x *lifecycleRuleXML) parse() (r lifecycleRule, err error) {
	r = lifecycleRule{ID: cmp.Or(x.ID, rand.Text()), Disabled: x.Status == "Disabled", Legacy: x.Prefix != nil && x.Filter == nil}
	others, prefix := x.Others, cmp.Or(x.Prefix, new(""))
	for f := x.Filter; f != nil; f = f.And {
		if others = append(others, f.Others...); f.Prefix != nil && *f.Prefix != "" {
			prefix = f.Prefix
		}
	}
	if e := x.Expiration; e != nil {
		others, r.Markers = append(others, e.Others...), e.ExpiredObjectDeleteMarker
	}
	var days []int
	if e := x.Expiration; e != nil && e.Days != nil {
		r.Days, days = *e.Days, append(days, *e.Days)
	}
	if n := x.NoncurrentVersionExpiration; n != nil {
		r.NoncurrentDays, r.Newer, days = n.NoncurrentDays, n.NewerNoncurrentVersions, append(days, n.NoncurrentDays)
	}
	if a := x.AbortIncompleteMultipartUpload; a != nil {
		r.AbortDays, days = a.DaysAfterInitiation, append(days, a.DaysAfterInitiation)
	}
	r.Prefix = *prefix
	switch i := slices.IndexFunc(others, func(o otherXML) bool { return strings.TrimSpace(o.Content) != "" }); {
	case x.Status != "Enabled" && !r.Disabled:
		return r, malformedXML("the Status of a rule must be Enabled or Disabled, but is %.40q", x.Status)
	case len(r.ID) > 255:
		return r, invalidArgument("the ID of a rule can have at most 255 bytes")
	case i >= 0:
		return r, notImplemented("%.40s in a lifecycle rule; a rule selects by prefix, counts in days, and has no transitions", others[i].XMLName.Local)
	case slices.ContainsFunc(days, func(n int) bool { return n < 1 || n > maxDays }):
		return r, invalidArgument("a number of days must be from 1 to %d", maxDays)
	case r.Days > 0 && r.Markers:
		return r, malformedXML("an Expiration cannot have both Days and ExpiredObjectDeleteMarker")
	case len(days) == 0 && !r.Markers:
		return r, invalidRequest("the rule %.40q has no action", r.ID)
	}
	if err := r.pruning().Check(); err != nil {
		return r, invalidArgument("%v", err)
	}
	return r, nil
}

func (r *lifecycleRule) pruning() retention.PruneRule {
	return retention.PruneRule{Prefix: r.Prefix, After: retention.Period{Seconds: int64(r.NoncurrentDays) * int64(day/time.Second)}, Newer: r.Newer, Markers: r.Markers, ExpireDays: r.Days}
}

func (r *lifecycleRule) xml() lifecycleRuleXML {
	x := lifecycleRuleXML{ID: r.ID, Status: "Enabled", Filter: &filterXML{Prefix: &r.Prefix}}
	if r.Disabled {
		x.Status = "Disabled"
	}
	if r.Legacy {
		x.Prefix, x.Filter = &r.Prefix, nil
	}
	if r.Markers {
		x.Expiration = &expirationXML{ExpiredObjectDeleteMarker: true}
	}
	if r.Days > 0 {
		x.Expiration = &expirationXML{Days: &r.Days}
	}
	if r.NoncurrentDays > 0 {
		x.NoncurrentVersionExpiration = &noncurrentXML{r.NoncurrentDays, r.Newer}
	}
	if r.AbortDays > 0 {
		x.AbortIncompleteMultipartUpload = &abortXML{r.AbortDays}
	}
	return x
}

// pruneRules returns what the vault's disposals are to do for some rules.
func pruneRules(rules []lifecycleRule) (list []retention.PruneRule) {
	for _, r := range rules {
		if !r.Disabled && (r.NoncurrentDays > 0 || r.Markers || r.Days > 0) {
			list = append(list, r.pruning())
		}
	}
	return list
}

// setLifecycle adds new rules to a transaction. A vault that never pruned does not begin to for rules that do not.
func setLifecycle(b *object.Bucket, tx *vault.Tx, rules []lifecycleRule) error {
	if err := object.SetRules(b, tx, object.LifecycleSetting, rules); err != nil {
		return err
	}
	if pruning := pruneRules(rules); len(pruning) > 0 || tx.Len() > 0 && b.Prunes() {
		return retentionadmin.SetPruneRules(tx, pruning)
	}
	return nil
}

func (q *request) putLifecycle() error {
	var wanted lifecycleXML
	if err := q.readXML(smallDocument, &wanted); err != nil {
		return err
	}
	if len(wanted.Rule) == 0 {
		return malformedXML("a lifecycle configuration needs a rule")
	}
	var rules []lifecycleRule
	for _, x := range wanted.Rule {
		r, err := x.parse()
		if err != nil {
			return err
		}
		if slices.ContainsFunc(rules, func(o lifecycleRule) bool { return o.ID == r.ID }) {
			return invalidArgument("two rules have the ID %.40q", r.ID)
		}
		rules = append(rules, r)
	}
	_, err := q.commit(Manage, nil, func(b *object.Bucket, tx *vault.Tx) error {
		if len(pruneRules(rules)) > 0 && !q.opts.Disposes {
			return invalidRequest("this server runs no disposals, so it would never apply these rules; start it with --dispose-every 1d")
		}
		return setLifecycle(b, tx, rules)
	})
	return err
}

func (q *request) getLifecycle() error {
	rules, err := settingOf[lifecycleRule](q, object.LifecycleSetting)
	if err != nil {
		return err
	}
	if len(rules) == 0 {
		return refuse(http.StatusNotFound, "NoSuchLifecycleConfiguration", "The lifecycle configuration does not exist")
	}
	var result lifecycleXML
	for _, r := range rules {
		result.Rule = append(result.Rule, r.xml())
	}
	return q.answer("LifecycleConfiguration", result)
}

func (q *request) deleteLifecycle() error {
	return q.deleteSetting(func(b *object.Bucket, tx *vault.Tx) error { return setLifecycle(b, tx, nil) })
}

// abortTime returns when a lifecycle rule ends an upload that begins now, or zero if none does.
func (q *request) abortTime(v *vault.Vault) (at time.Time, err error) {
	rules, err := object.Rules[lifecycleRule](object.Open(v), object.LifecycleSetting)
	for _, r := range rules {
		if end := retain.LapseTime(q.now(), r.AbortDays); !r.Disabled && r.AbortDays > 0 && strings.HasPrefix(string(q.key), r.Prefix) && (at.IsZero() || end.Before(at)) {
			at = end
		}
	}
	return at, err
}

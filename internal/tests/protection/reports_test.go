package protection

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/sql"
	"graven/internal/testkit/retentiontest"
)

func (h *history) compareValues() {
	w := h.Vault.View()
	for _, v := range h.values {
		if text, err := plaintext(w, &v.op); v.gone != errors.Is(err, retention.ErrErased) || !v.gone && !bytes.Equal(text, v.text) {
			h.T.Fatalf("%v reads as %.30q, %v; in the model it is gone: %t", v, text, err, v.gone)
		}
	}
}

// compareRows checks that SQL shows exactly the versions that are not gone.
func (h *history) compareRows() {
	for _, t := range h.tables {
		var got, want []string
		for _, v := range h.values {
			if v.table == t && !v.gone {
				want = append(want, string(secretText.Find(v.text)))
			}
		}
		if t.exists {
			got = h.sql("SELECT note FROM graven.%s_history WHERE operation <> 'delete'", t.name())
		}
		if !slices.Equal(sortedSet(got), sortedSet(want)) {
			h.T.Fatalf("the history of %s has %q, expected %q", t.name(), sortedSet(got), sortedSet(want))
		}
	}
}

// compareDisk checks that no file has a secret which was only ever written encrypted.
func (h *history) compareDisk() {
	for name, text := range retentiontest.Files(h.T, h.Disk) {
		for _, secret := range secretText.FindAll(text, -1) {
			if !slices.ContainsFunc(h.values, func(v *value) bool { return !v.encrypted() && bytes.Equal(secretText.Find(v.text), secret) }) {
				h.T.Fatalf("%s has %s in clear text", name, secret)
			}
		}
	}
}

func (h *history) compareShow() {
	var keys []string
	for _, v := range h.values {
		if v.key != "" {
			keys = append(keys, v.key)
		}
	}
	for _, key := range sortedSet(keys) {
		shown, err := retentionadmin.New(h.Vault).Show(h.T.Context(), []byte(key))
		if h.Must(err); !slices.EqualFunc(shown, h.versions(key), h.describes) {
			h.T.Fatalf("%s is shown as %+v, but the model has %v and the holds %v", key, shown, h.versions(key), h.holds)
		}
	}
}

func (h *history) describes(shown retention.Version, v *value) bool {
	if shown.Seq != v.seq || shown.Class != v.className() || shown.DataKey != v.dataKey || (shown.Pseudonym == "") != (v.subject == "") || (shown.Erased != nil) != v.gone {
		return false
	}
	return v.gone || shown.Kept == h.kept(v) && shown.Until.Equal(v.until()) && slices.Equal(mattersOf(shown.Rules), h.matters(v))
}

func mattersOf(rules []retention.Rule) (list []string) {
	for _, r := range rules {
		if r.Kind == retention.ByHold {
			list = append(list, r.Matter)
		}
	}
	return sortedSet(list)
}

func (h *history) shred() {
	r := retention.ShredRequest{Expired: h.oneIn(4), Partial: h.oneIn(2), DryRun: h.oneIn(4), Change: retentiontest.By}
	if !r.Expired {
		r.DataSubject = pick(h, people...)
	}
	h.T.Logf("shred %q, expired %t, partial %t, dry run %t", r.DataSubject, r.Expired, r.Partial, r.DryRun)
	var want error
	switch fates, blocked := h.fates(r); {
	case len(fates) == 0 && !r.Expired:
		want = base.ErrNotFound
	case !blocked || r.DryRun:
	case slices.Contains(slices.Collect(maps.Values(fates)), "blocked"):
		want = retention.ErrRetained
	default:
		want = errreason.StaysReadable
	}
	report, err := sql.Shred(h.T.Context(), h.Vault, r)
	if !errors.Is(err, want) {
		h.T.Fatalf("the error is %v, expected %v", err, want)
	}
	if !errors.Is(want, base.ErrNotFound) {
		h.compareErasure(r, report)
	}
	h.compareRows()
}

// compareErasure checks a report, and then carries out its request in the model.
func (h *history) compareErasure(r retention.ShredRequest, report *retention.Report) {
	groups, got := h.byDataKey(), map[string]string{}
	for fate, list := range map[string][]retention.KeyReport{"shredded": report.Shredded, "blocked": report.Blocked, "waiting": report.Waiting, "earlier": report.Earlier} {
		for _, k := range list {
			got[k.DataKey] = fate
			h.events[fate]++
			h.compareDataKey(k, groups[k.DataKey])
		}
	}
	want, _ := h.fates(r)
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		if got[key] != want[key] {
			h.T.Fatalf("the data key of %v is reported as %q, expected %q; the holds are %v", groups[key], got[key], want[key], h.holds)
		}
		for _, v := range groups[key] {
			v.gone = v.gone || want[key] == "shredded" && !r.DryRun
		}
	}
	if !r.Expired {
		h.compareReadable(r.DataSubject, notice.Texts(report.Warnings))
	}
}

func (h *history) compareDataKey(k retention.KeyReport, values []*value) {
	var keys, matters []string
	for _, v := range values {
		if v.key != "" && v.isVersionOf(v.key) {
			keys = append(keys, v.key)
		}
		if !v.gone {
			matters = append(matters, h.matters(v)...)
		}
	}
	if len(values) == 0 || int(k.Values) != len(values) || k.Class != values[0].className() ||
		!slices.Equal(sortedSet(k.Keys), sortedSet(keys)) || !slices.Equal(mattersOf(k.Rules), sortedSet(matters)) {
		h.T.Fatalf("the report has %+v, but the model has %v, held for %q", k, values, matters)
	}
}

// compareReadable checks that the warnings name all that stays readable, and no other record.
func (h *history) compareReadable(subject string, warnings []string) {
	names := func(warning string, v *value) bool {
		if v.companion {
			return strings.HasPrefix(warning, fmt.Sprintf("record %d wrote the reason ", v.seq))
		}
		if v.table != nil {
			return strings.HasPrefix(warning, fmt.Sprintf("record %d wrote the row (id)=(%d) of table %q ", v.seq, v.row, v.table.name()))
		}
		return strings.HasPrefix(warning, fmt.Sprintf("record %d wrote the key %q ", v.seq, v.key))
	}
	left := h.leftReadable(subject)
	for _, v := range left {
		if !slices.ContainsFunc(warnings, func(w string) bool { return names(w, v) }) {
			h.T.Fatalf("%v stays readable, but the warnings are %q", v, warnings)
		}
		if v.table == nil {
			h.events["readable key"]++
		} else {
			h.events["readable row"]++
		}
	}
	for _, w := range warnings {
		if strings.HasPrefix(w, "record ") && !slices.ContainsFunc(left, func(v *value) bool { return names(w, v) }) {
			h.T.Fatalf("the warning %q is about none of %v", w, left)
		}
	}
}

// dispose cannot predict which values share a block. A value in clear text may go only if it is free, and only by a
// record that the report names.
func (h *history) dispose() {
	h.T.Log("dispose")
	h.compareDisk()
	shred := func(ctx context.Context, r retention.ShredRequest) (*retention.Report, error) {
		return sql.Shred(ctx, h.Vault, r)
	}
	report, err := disposal.RetentionOf(h.Vault).DisposeWith(h.T.Context(), retention.DisposeRequest{Change: retentiontest.By}, shred)
	h.Must(err)
	h.compareErasure(retention.ShredRequest{Expired: true}, report.Shred)
	for _, v := range h.values {
		if v.gone || v.encrypted() || !h.closed || !h.expired(v) || h.kept(v) {
			continue
		}
		_, err := plaintext(h.Vault.View(), &v.op)
		erased, is := errors.AsType[*retention.ErasedError](err)
		if v.gone = is && slices.ContainsFunc(report.Disposed, func(b retention.BlockReport) bool { return b.Seq == erased.Seq }); v.gone {
			h.events["disposed"]++
		} else if v.op.Chunks != nil && !h.staysInDefaultClass(v, report) {
			h.T.Fatalf("%v has expired in a block of its own, but the report is %+v", v, report)
		}
	}
	h.compareRows()
}

// staysInDefaultClass reports whether a value shares its record with a companion of the default class, and the report
// says that a block of its size stays for that reason.
func (h *history) staysInDefaultClass(v *value, report *retention.DisposeReport) bool {
	return slices.ContainsFunc(h.values, func(o *value) bool { return o.seq == v.seq && o.class == encryptedMain }) &&
		slices.ContainsFunc(report.Kept, func(b retention.BlockReport) bool {
			return b.Class == "main" && b.Because == "not-closed" && int(b.Bytes) == len(v.text)
		})
}

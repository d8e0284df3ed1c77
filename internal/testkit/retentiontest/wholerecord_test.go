package retentiontest

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

// putPart writes file metadata for some names, and lets the next value have another data key.
func (f *Fixture) putPart(stem string, number int, subject string, names ...string) string {
	key, text := fmt.Sprintf("%s.graven-meta.%08d", stem, number), `{"format":"graven/tree","v":1}`+"\n"
	for _, name := range names {
		text += fmt.Sprintf(`{"name":%q,"type":"file","mode":"0600"}`+"\n", name)
	}
	f.Clock.Pass(5 * time.Minute)
	tx := &vault.Tx{Class: "papers", DataSubject: subject}
	tx.Put([]byte(key), vault.Bytes([]byte(text)), vault.PutOptions{Type: "application/vnd.graven.tree+jsonl"})
	_, err := f.Vault.Commit(f.T.Context(), tx)
	f.Must(err)
	f.Clock.Pass(5 * time.Minute)
	return key
}

func (f *Fixture) recorded(_ uint64, err error) {
	f.T.Helper()
	f.Must(err)
}

// expiryLeaves shreds what has expired, and compares which keys can be read.
func (f *Fixture) expiryLeaves(readable map[string]bool) {
	f.T.Helper()
	_, err := retentionadmin.New(f.Vault).Shred(f.T.Context(), retention.ShredRequest{Expired: true, Change: By})
	f.Must(err)
	for key, want := range readable {
		if _, err := Get(f.Vault.View(), key); want && err != nil || !want && !errors.Is(err, retention.ErrErased) {
			f.T.Errorf("reading %q gives %v, expected readable: %v", key, err, want)
		}
	}
}

func TestFileMetadataStaysWithItsFiles(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	f.Class("papers", "1h", retention.Governance, true)
	f.Class("long", "1y", retention.Governance, true)
	parts := map[string]string{}
	for i, name := range []string{"held", "free", "refiled", "changed"} {
		f.Put("d/x-"+name, []byte(name), "papers", "")
		parts[name] = f.putPart("d/x-", i+1, "", name)
	}
	f.Put("d/x-refiled", []byte("refiled"), "long", "")
	f.Put("d/x-changed", []byte("again"), "long", "")
	newer := f.putPart("d/x-", 5, "", "changed")
	f.recorded(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "d/x-held"}, By))
	f.Clock.Pass(2 * time.Hour)
	f.expiryLeaves(map[string]bool{parts["held"]: true, parts["free"]: false, parts["refiled"]: true, parts["changed"]: false, newer: true})
	f.recorded(retentionadmin.New(f.Vault).ReleaseHold(ctx, "case", nil, By))
	f.expiryLeaves(map[string]bool{parts["held"]: false, parts["refiled"]: true})
	f.check()
}

// Earlier releases have shredded such metadata, so only a new transaction is refused.
func TestOnlyAWriterKeepsFileMetadata(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("papers", "none", retention.Governance, true)
	f.Class("long", "1y", retention.Governance, true)
	f.Put("file", []byte("1"), "papers", "")
	log := func() retain.VaultLog { return f.Vault.View().Facts().(retain.VaultLog) }
	part := f.putPart("", 1, "ann", "file")
	tx := f.shredOf(part, log())
	classes, err := retain.ReadClasses(log())
	f.Must(err)
	verdict, err := classes.JudgeAhead(t.Context(), log(), tx)
	f.Must(err)
	for _, key := range []string{"other", "file"} {
		f.Put(key, []byte("2"), "long", "")
		if _, err := verdict.Follow(log()); errors.Is(err, retain.ErrOutdated) != (key == "file") {
			t.Errorf("after a write of %q, the verdict gives %v", key, err)
		}
	}
	if _, err := classes.Judge(log(), &tx); !errors.Is(err, retention.ErrRetained) {
		t.Errorf("a new shred gives %v", err)
	}
	tx.New = false
	_, err = classes.Judge(log(), &tx)
	f.Must(err)
}

func TestASubjectsRulesKeepVersionsFromBeforeTheBinding(t *testing.T) {
	t.Parallel()
	for _, b := range []retention.Binding{{SubjectSegment: 2}, {RequireSubject: true}} {
		f, ctx := New(t, base.Options{}), t.Context()
		r, people := disposal.RetentionOf(f.Vault), []string{"held", "extended", "free"}
		f.Class("people", "none", retention.Governance, true)
		f.recorded(r.SetClass(ctx, retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 60}}, By))
		for _, who := range people {
			f.Put("p/"+who, bytes.Repeat([]byte(who), 70_000), "", "")
		}
		before := f.Vault.View()
		b.Class, b.Scope = "people", retention.Scope{Kind: retention.OfPrefix, Value: "p/"}
		f.recorded(r.Bind(ctx, b, By))
		for _, who := range people {
			f.Put("p/"+who, []byte("new"), "people", who)
		}
		f.recorded(r.PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfDataSubject, Value: "held"}, By))
		f.recorded(r.Extend(ctx, retention.Scope{Kind: retention.OfDataSubject, Value: "extended"}, f.Clock.Now().AddDate(1, 0, 0), By))
		f.recorded(r.Unbind(ctx, b.Scope, retention.Change{Actor: By.Actor, Reason: "test", Override: true}))
		f.Clock.Pass(time.Hour)
		disposed, err := r.Dispose(ctx, retention.DisposeRequest{Change: By})
		f.Must(err)
		for _, who := range people {
			if _, err := Get(before, "p/"+who); (err != nil) != (who == "free") {
				t.Errorf("%v: the first version of %q gives %v", b, who, err)
			}
		}
		erased, err := f.shred("free")
		f.Must(err)
		for _, warnings := range [][]string{notice.Texts(disposed.Shred.Warnings), notice.Texts(erased.Warnings)} {
			if !strings.Contains(fmt.Sprint(warnings), "backups, archives") {
				t.Errorf("the warnings %q do not name the copies in clear text", warnings)
			}
		}
		f.check()
	}
}

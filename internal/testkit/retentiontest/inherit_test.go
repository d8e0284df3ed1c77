package retentiontest

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
)

// filedAs returns the class of a key's newest version, and whether that is encrypted and has a data subject.
func (f *Fixture) filedAs(key string) string {
	f.T.Helper()
	versions, err := retentionadmin.New(f.Vault).Show(f.T.Context(), []byte(key))
	f.Must(err)
	newest := versions[0]
	for _, v := range versions {
		if v.Seq > newest.Seq {
			newest = v
		}
	}
	return fmt.Sprint(newest.Class, " ", newest.DataKey != "", " ", newest.Pseudonym != "")
}

func (f *Fixture) bindPrefix(class, prefix string, segment int) {
	f.T.Helper()
	b := retention.Binding{Class: class, Scope: retention.Scope{Kind: retention.OfPrefix, Value: prefix}, SubjectSegment: segment}
	f.recorded(retentionadmin.New(f.Vault).Bind(f.T.Context(), b, By))
}

func (f *Fixture) hasOnDisk(text string) bool {
	f.Reopen()
	for _, content := range Files(f.T, f.Disk) {
		if bytes.Contains(content, []byte(text)) {
			return true
		}
	}
	return false
}

func withThreeClasses(t *testing.T) *Fixture {
	f := New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	f.Class("books", "10d", retention.Compliance, false)
	f.Class("plain", "none", retention.Governance, false)
	return f
}

func TestAVersionInheritsWhatItsWriterLeavesOpen(t *testing.T) {
	t.Parallel()
	for _, everBound := range []bool{false, true} {
		f := withThreeClasses(t)
		if everBound {
			f.bindPrefix("people", "elsewhere/", 0)
		}
		for i, c := range [][3]string{
			{"", "", "main false false"},
			{"people", "", "people true false"},
			{"", "", "people true false"},
			{"", "ada", "people true true"},
			{"", "", "people true true"},
			{"people", "", "people true true"},
			{"books", "", "books false false"},
			{"", "", "books false false"},
			{"plain", "", "plain false false"},
			{"", "", "main false false"}, // that class has given it nothing
			{"people", "ada", "people true true"},
			{"main", "", "main false false"},
		} {
			f.Put("x", fmt.Append(nil, i), c[0], c[1])
			if got := f.filedAs("x"); got != c[2] {
				t.Errorf("bound %v, version %d in class %q for %q: got %s, expected %s", everBound, i+1, c[0], c[1], got, c[2])
			}
		}
		f.expectCleanCheck()
	}
}

func TestACorrectionIsErasedWithItsSubject(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 100_000} {
		f := withThreeClasses(t)
		f.Put("cv", []byte("first"), "people", "ada")
		tx := &vault.Tx{}
		tx.Delete([]byte("cv"), vault.DeleteOptions{})
		_, err := f.Vault.Commit(t.Context(), tx)
		f.Must(err)
		c, err := f.Vault.StageKey(t.Context(), strings.NewReader(strings.Repeat("a-secret ", size)), "", []byte("cv"))
		f.Must(err)
		var seq uint64
		for attempt := range 2 {
			tx = &vault.Tx{ID: "once", Reason: "a-secret reason"}
			tx.Put([]byte("cv"), c, vault.PutOptions{})
			r, err := f.Vault.Commit(t.Context(), tx)
			if f.Must(err); r.Replayed != (attempt == 1) {
				t.Errorf("size %d: attempt %d gives %+v", size, attempt, r)
			}
			seq = r.Seq
		}
		if f.hasOnDisk("a-secret") {
			t.Errorf("size %d: record %d is in clear text", size, seq)
		}
		f.erased("cv", f.shreds("ada", 1+min(size/1000, 1)))
		f.expectCleanCheck()
	}
}

func TestAWriteThatCannotInheritIsRefused(t *testing.T) {
	t.Parallel()
	closeBooks := func(f *Fixture) {
		c := retention.Class{Name: "books", Keep: retention.Period{Seconds: 10 * 86400}, Mode: retention.Compliance, Closed: true}
		f.recorded(retentionadmin.New(f.Vault).SetClass(f.T.Context(), c, By))
	}
	for name, c := range map[string]struct {
		class   string // of the previous version
		prepare func(*Fixture)
		tx      vault.Tx
		other   string // a further key of the transaction
		refusal string
	}{
		"verified":                 {class: "people", tx: vault.Tx{FixedClass: true}, refusal: "a signed or verified write"},
		"verified and named":       {class: "people", tx: vault.Tx{FixedClass: true, Class: "people"}},
		"verified, with a binding": {class: "people", tx: vault.Tx{FixedClass: true}, prepare: func(f *Fixture) { f.bindPrefix("people", "p/", 0) }},
		"verified, in clear text":  {class: "books", tx: vault.Tx{FixedClass: true}, prepare: func(f *Fixture) { f.bindPrefix("people", "p/", 0) }, refusal: "verified"},
		"with a new key":           {class: "people", other: "new", refusal: "but op 1 does not"},
		"with a key of that class": {class: "people", other: "twin"},
		"closed":                   {class: "books", prepare: closeBooks, refusal: "which is closed"},
		"bound to clear text":      {class: "people", prepare: func(f *Fixture) { f.bindPrefix("books", "", 0) }, refusal: "its binding would store"},
		"bound, and named":         {class: "people", prepare: func(f *Fixture) { f.bindPrefix("books", "", 0) }, tx: vault.Tx{Class: "books"}},
		"an encrypted default":     {class: "books", prepare: func(f *Fixture) { f.Class("main", "none", retention.Governance, true) }, refusal: "name one of them"},
	} {
		f := withThreeClasses(t)
		f.Put("x", []byte("one"), c.class, "")
		f.Put("twin", []byte("one"), c.class, "")
		if c.prepare != nil {
			c.prepare(f)
		}
		c.tx.Put([]byte("x"), vault.Bytes([]byte("two")), vault.PutOptions{})
		if c.other != "" {
			c.tx.Put([]byte(c.other), vault.Bytes([]byte("two")), vault.PutOptions{})
		}
		before := f.Vault.View().Seq()
		switch _, err := f.Vault.Commit(t.Context(), &c.tx); {
		case c.refusal == "" && err != nil:
			t.Errorf("%s: %v", name, err)
		case c.refusal != "" && (!errors.Is(err, errreason.NeedsClass) || !strings.Contains(err.Error(), c.refusal) || f.Vault.View().Seq() != before):
			t.Errorf("%s: got %v, expected %q", name, err, c.refusal)
		}
	}
}

func TestANearMissIsRefusedUnlessAClassIsNamed(t *testing.T) {
	t.Parallel()
	f := withThreeClasses(t)
	f.bindPrefix("people", "staff/", 2)
	f.bindPrefix("books", "ledger/", 0)
	for key, misses := range map[string]bool{"Staff/7/a": true, "/staff/7/a": true, "./staff//7": true, `staff\7`: true, "staff/7/a": false, "staffs/7": false, "Ledger/1": false} {
		if _, err := f.TryPut(key, []byte("v"), "", ""); errors.Is(err, errreason.NeedsClass) != misses || err != nil && !misses {
			t.Errorf("%s: %v", key, err)
		}
	}
	f.Put("Staff/8/a", []byte("v"), "main", "")
	f.Put("Staff/9/a", []byte("v"), "people", "9")
	f.Put("Staff/9/a", []byte("w"), "", "") // it inherits all that the binding would give
	f.Put("Staff/10/a", []byte("v"), "people", "")
	if _, err := f.TryPut("Staff/10/a", []byte("w"), "", ""); !errors.Is(err, errreason.NeedsClass) {
		t.Errorf("after a version without a subject: %v", err)
	}
}

func TestABindingCoversOtherSpellings(t *testing.T) {
	t.Parallel()
	f := withThreeClasses(t)
	f.bindPrefix("people", typed+"/", 2)
	f.bindPrefix("books", "b/"+typed+"/", 0)
	f.bindPrefix("plain", mac+"/drafts/", 0)
	for key, want := range map[string]string{
		mac + "/ada/1": "people true true", mixed + "/ada/1": "people true true", "b/" + mac + "/1": "books false false",
		mac + "/drafts/1": "plain false false", "Jager-Muller/ada/1": "main false false",
	} {
		if f.Put(key, []byte("v"), "", ""); f.filedAs(key) != want {
			t.Errorf("%+q: got %s, expected %s", key, f.filedAs(key), want)
		}
	}
	f.erased(mac+"/ada/1", f.shreds("ada", 1))
	f.bindPrefix("plain", "b/", 0) // a verifier now expects that class for the other spelling
	if _, err := f.TryPut("b/"+mac+"/2", []byte("v"), "", ""); !errors.Is(err, errreason.Binding) || !strings.Contains(err.Error(), "another Unicode spelling") {
		t.Errorf("under a shorter binding: %v", err)
	}
	f.expectCleanCheck()
}

func TestAShredThatWouldLeaveDataIsRefused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		write   func(*Fixture)
		refused bool
	}{
		"nothing":             {func(*Fixture) {}, false},
		"clear text":          {func(f *Fixture) { f.Put("cv", []byte("two"), "main", "") }, true},
		"another's version":   {func(f *Fixture) { f.Put("cv", []byte("two"), "people", "bob") }, false},
		"before the binding":  {func(f *Fixture) { f.Put("p/ada/1", []byte("two"), "", ""); f.bindPrefix("people", "p/", 2) }, true},
		"without the subject": {func(f *Fixture) { f.Put("p/ada/1", []byte("two"), "people", ""); f.bindPrefix("people", "p/", 2) }, true},
		"with an extension":   {func(f *Fixture) { f.bindPrefix("people", "p/", 2); f.Put("p/ada.pdf", []byte("two"), "", "") }, true},
		"a longer name":       {func(f *Fixture) { f.Put("p/adam/1", []byte("two"), "", ""); f.bindPrefix("people", "p/", 2) }, false},
		"a reason": {func(f *Fixture) {
			tx := &vault.Tx{Reason: "in clear text"}
			tx.Delete([]byte("cv"), vault.DeleteOptions{})
			_, err := f.Vault.Commit(f.T.Context(), tx)
			f.Must(err)
		}, false},
		"destroyed clear text": {func(f *Fixture) {
			f.Put("cv", []byte("two"), "main", "")
			_, err := disposal.RetentionOf(f.Vault).Dispose(f.T.Context(), retention.DisposeRequest{Versions: []retention.KeyVersion{{Key: []byte("cv"), N: 2}}, Change: By})
			f.Must(err)
		}, false},
	} {
		f := withThreeClasses(t)
		f.Put("cv", []byte("one"), "people", "ada")
		c.write(f)
		before := f.Vault.View().Seq()
		r, err := f.shred("ada")
		if errors.Is(err, errreason.StaysReadable) != c.refused || (r.Readable > 0) != c.refused || (f.Vault.View().Seq() == before) != c.refused {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
		if !c.refused {
			continue
		}
		request := retention.ShredRequest{DataSubject: "ada", Partial: true, Change: By}
		if r, err = retentionadmin.New(f.Vault).Shred(t.Context(), request); err != nil || len(r.Shredded) != 1 {
			t.Errorf("%s, partially: %+v, %v", name, r, err)
		}
		if _, err = f.shred("ada"); !errors.Is(err, errreason.StaysReadable) {
			t.Errorf("%s, again: %v", name, err)
		}
	}
}

func TestMetadataIsDestroyedWithItsVersion(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	const header = `{"format":"graven/tree","v":1}` + "\n"
	entry := func(name, year string) string {
		return `{"name":"` + name + `","type":"file","mode":"0600","mtime":"` + year + `-02-03T04:05:06Z"}` + "\n"
	}
	commit := func(fill func(tx *vault.Tx, put func(key, text, mediaType string))) {
		tx := &vault.Tx{Reason: "the reason"}
		fill(tx, func(key, text, mediaType string) {
			tx.Put([]byte(key), vault.Bytes([]byte(text)), vault.PutOptions{Type: mediaType})
		})
		_, err := f.Vault.Commit(t.Context(), tx)
		f.Must(err)
	}
	mirror := f.on(base.Options{})
	var err error
	mirror.Store, err = store.OpenForSync(t.Context(), mirror.Host(), base.Options{}, scrub.New)
	f.Must(err)
	sync := func() { // a follower must judge a disposal whose group begins with a new policy
		f.Must(f.Vault.Publish())
		_, err := delta.Sync(t.Context(), delta.SourceOf(f.Vault), delta.NewMirror(mirror.Store, "main", delta.Options{}))
		f.Must(err)
	}
	destroy := func(key string) string {
		sync()
		defer sync()
		r, err := disposal.RetentionOf(f.Vault).Dispose(t.Context(), retention.DisposeRequest{Versions: []retention.KeyVersion{{Key: []byte(key), N: 1}}, Change: By})
		f.Must(err)
		return fmt.Sprint(r.Shred.Pending)
	}
	commit(func(tx *vault.Tx, put func(key, text, mediaType string)) {
		for _, key := range []string{"d/a", "d/b", "e/a", "e/b", "o1", "o2"} {
			put(key, "value of "+key, "")
		}
		put("d/.graven-meta.00000001", header+entry("a", "1991")+entry("b", "1992"), "application/vnd.graven.tree+jsonl")
		put("e/.graven-meta.00000001", header+entry("a", "1993")+entry("b", "1994"), "application/vnd.graven.tree+jsonl")
		tx.In(record.SpaceObject)
		put("o1", "headers of o1", record.TypeObjectMeta)
		put("o2", "headers of o2", record.TypeObjectMeta)
	})
	commit(func(tx *vault.Tx, put func(key, text, mediaType string)) {
		put("e/b", "a later value", "")
		tx.In(record.SpaceTags)
		put("o1@1", "tags of o1", "")
		put("o2@1", "tags of o2", "")
	})
	for key, stays := range map[string]bool{"d/a": false, "o1": false, "e/a": true} { // e/b@1 has its date only in that part
		if remains := destroy(key); strings.Contains(remains, "metadata") != stays {
			t.Errorf("%s: %s", key, remains)
		}
	}
	for text, stays := range map[string]bool{
		"1991-02": false, "1992-02": true, "1994-02": true, "of o1": false, "headers of o2": true, "tags of o2": true, "the reason": true,
	} {
		if f.hasOnDisk(text) != stays {
			t.Errorf("%q is on the disk: %v", text, !stays)
		}
	}
	f.reads("d/.graven-meta.00000001", []byte(header+entry("b", "1992")))
	f.expectCleanCheck()
}

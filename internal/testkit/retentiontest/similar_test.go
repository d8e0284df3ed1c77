package retentiontest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

func TestAShredIsRefusedBesideASimilarSubject(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		subject, other string
		similar        bool
	}{
		{"ann", "Ann", true},
		{"Ann", "aNN", true},
		{"ann", " ann", true},
		{"ann", "ann\u00a0", true},
		{"ann", "a\u200bnn", true},
		{"ann", "\uff41nn", true},
		{"ann", "ANN.pdf", true},
		{"ann lee", "Ann Lee", true},
		{"j\u00e4ger", "JA\u0308GER", true},
		{"stra\u00dfe", "STRASSE", true},
		{"ann", "an", false},
		{"ann", "anna", false},
		{"ann", "Ann-2", false},
		{"ann", "Ann.b.c", false},
		{"ann", "\u00e4nn", false},
		{"ann", "a nn", false},
	} {
		f := withThreeClasses(t)
		f.Put("p/a\xc3/in no encoding", []byte("v"), "", "")
		f.bindPrefix("people", "p/", 2)
		for _, name := range []string{c.subject, c.other, "bob"} {
			f.Put("p/"+name+"/cv", []byte("v"), "", "")
		}
		before := f.Vault.View().Seq()
		r, err := f.shred(c.subject)
		if !c.similar {
			f.Must(err)
			continue
		}
		named := strings.Contains(strings.Join(notice.Texts(r.Warnings), "\n"), fmt.Sprintf("similar data subject %+q", c.other))
		if !errors.Is(err, errreason.StaysReadable) || !named || f.Vault.View().Seq() != before {
			t.Fatalf("%+v: %+v, %v", c, r, err)
		}
		_, err = retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: c.other, Partial: true, Change: By})
		f.Must(err)
		_, err = Get(f.Vault.View(), "p/"+c.subject+"/cv")
		f.Must(err)
		f.erased("p/"+c.subject+"/cv", f.shreds(c.subject, 1))
	}
}

func TestASimilarSubjectIsNotTheSubject(t *testing.T) {
	t.Parallel()
	f := withThreeClasses(t)
	f.bindPrefix("people", "p/", 2)
	f.Put("p/Ann", []byte("v"), "", "")
	if _, err := f.shred("ann"); !errors.Is(err, base.ErrNotFound) || !errors.Is(err, errreason.StaysReadable) {
		t.Errorf("the shred gives %v", err)
	}
	for subject, want := range map[string]bool{"ann": false, "Ann": true} {
		if has, err := retentionadmin.New(f.Vault).HasSubject(t.Context(), subject); has != want || err != nil {
			t.Errorf("%s: %v, %v", subject, has, err)
		}
	}
}

func TestAFolderWithAnotherBindingIsNoSimilarSubject(t *testing.T) {
	t.Parallel()
	f := withThreeClasses(t)
	f.bindPrefix("plain", "p/FAQ/", 0)
	f.bindPrefix("people", "p/", 2)
	f.Put("p/FAQ/1", []byte("v"), "plain", "")
	f.Put("p/faq/1", []byte("v"), "", "")
	f.shreds("faq", 1)
}

func TestAShredRemembersAnEarlierBinding(t *testing.T) {
	t.Parallel()
	scope, override := retention.Scope{Kind: retention.OfPrefix, Value: "q/"}, retention.Change{Reason: "a test", Override: true}
	for name, change := range map[string]func(f *Fixture){
		"replaced": func(f *Fixture) {
			f.recorded(retentionadmin.New(f.Vault).Bind(t.Context(), retention.Binding{Class: "people", Scope: scope, RequireSubject: true}, override))
		},
		"removed": func(f *Fixture) { f.recorded(retentionadmin.New(f.Vault).Unbind(t.Context(), scope, override)) },
	} {
		f := withThreeClasses(t)
		f.Put("q/ann/clear", []byte("v"), "", "")
		f.bindPrefix("people", "q/", 2)
		f.Put("q/ann/encrypted", []byte("v"), "", "")
		f.Put("q/bob/encrypted", []byte("v"), "", "")
		change(f)
		if name == "removed" {
			f.Put("q/bob/later", []byte("of nobody"), "", "")
		}
		if _, err := f.shred("ann"); !errors.Is(err, errreason.StaysReadable) {
			t.Errorf("after the binding was %s, a shred gives %v", name, err)
		}
		if _, err := f.shred("bob"); err != nil {
			t.Errorf("after the binding was %s, a shred of a subject without clear text gives %v", name, err)
		}
	}
}

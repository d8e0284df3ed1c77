package matrix

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

const matter = "case-17"

// promises are the columns of TestProtection. Each builds on what those before it have done to the vault.
var promises = []struct {
	name string
	test func(*trial)
	only string // the vault, if only one kind of class makes the promise
}{
	{name: "stored", test: promiseStored},
	{name: "locked-in-the-archive", test: promiseLocked},
	{name: "readable-after-restore", test: promiseRestored},
	{name: "kept-under-a-hold", test: promiseHeld},
	{name: "complete-in-the-package", test: promisePackaged},
	{name: "no-clear-text", test: promiseNoClearText, only: "encrypted"},
	{name: "unreadable-after-erasure", test: promiseErased, only: "encrypted"},
	{name: "unreadable-after-disposal", test: promiseDisposed, only: "clear"},
	{name: "check-and-audit", test: promiseVerified},
}

func (r *trial) checkPromises() {
	for _, p := range promises {
		if p.only == "" || p.only == r.vault {
			r.t.Run(p.name, func(t *testing.T) {
				own := *r
				own.cell = r.in(t)
				p.test(&own)
			})
		}
	}
}

func promiseStored(r *trial) {
	r.each(func(s *sample) bool { return s.written || isStored(s) }, func(s *sample) {
		if !s.written {
			s.t.Fatalf("the write failed, but left %v", s.parts)
		}
		for _, kind := range append([]retain.Kind{s.way.kind}, s.way.companions...) {
			if !slices.ContainsFunc(s.parts, func(p part) bool { return retain.KindOf(&p.op) == kind }) {
				s.t.Fatalf("no value of kind %d is among %v", kind, s.parts)
			}
		}
		s.served(true)
	})
}

// object is a file of the archive.
type object struct {
	Key    string
	header http.Header
	body   []byte
}

func (r *trial) archiveURL() string { return "s3://" + r.bucket.vault + "/archive" }

func (r *trial) download() []object {
	get := func(path string) (http.Header, []byte) {
		header, text, err := exchange(r.bucket.in(r.t).requestToS3(bucketOwner, http.MethodGet, path, "", nil), http.StatusOK)
		must(r.t, err)
		return header, []byte(text)
	}
	var listing struct {
		Contents    []object
		IsTruncated bool
	}
	_, text := get("")
	if must(r.t, xml.Unmarshal(text, &listing)); listing.IsTruncated {
		r.t.Fatal("the archive has more than one page of objects")
	}
	for i := range listing.Contents {
		o := &listing.Contents[i]
		o.header, o.body = get("/" + o.Key)
	}
	return listing.Contents
}

// checkArchive brings the archive up to date. Each part must then be in a protected object, and the control in none.
func (r *trial) checkArchive(control *sample, protected func(http.Header) bool) {
	r.admin("backup", "--ledger-only", r.archiveURL())
	objects := slices.DeleteFunc(r.download(), func(o object) bool { return !protected(o.header) })
	slices.SortFunc(objects, func(a, b object) int { return len(a.body) - len(b.body) }) // most parts are in the small ones
	has := func(p part) bool {
		return slices.ContainsFunc(objects, func(o object) bool { return bytes.Contains(o.body, p.stored[:min(len(p.stored), 4096)]) })
	}
	if has(control.parts[0]) {
		r.t.Errorf("the archive also protects %s", control.id)
	}
	r.each(isStored, func(s *sample) {
		for _, p := range s.parts {
			if !has(p) {
				s.t.Errorf("no protected object has %v", p)
			}
		}
	})
}

func promiseLocked(r *trial) {
	r.checkArchive(r.unbound, func(h http.Header) bool {
		until, _ := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date")) // zero without a lock
		return h.Get("X-Amz-Object-Lock-Mode") == "GOVERNANCE" && until.After(time.Now().AddDate(1, 0, -2))
	})
}

// restore makes a store from the archive, and from a backup of the keyring that it brings up to date. code is the exit code
// of restoring the keys.
func (r *trial) restore(name string, code int) *ledger.View {
	store := r.path(r.file(name))
	r.local(r.t, "--store", store, "--vault", r.vault, "restore", "--ledger-only", r.archiveURL(), "--vkey", r.vkey)
	if r.encrypted {
		r.local(r.t, "--store", r.entry.store, "--vault", r.vault, "keyring", "backup", r.file("keys"), "--recovery-key", recoveryFile(r.t, "test.pub"))
		r.fails(code, "--store", store, "--vault", r.vault, "keyring", "restore", r.file("keys"), "--recovery-key", recoveryFile(r.t, "test.key"))
	}
	return r.open(store)
}

func promiseRestored(r *trial) {
	restored := r.restore("restored", 0)
	r.each(isStored, func(s *sample) { s.intactIn(restored) })
}

// heldScope selects as little beyond the sample's value as a hold can.
func (s *sample) heldScope(w *ledger.View) retention.Scope {
	switch s.way.kind {
	case retain.Row:
		return s.binding().Scope
	case retain.Appended:
		then, err := w.At(s.parts[0].seq)
		must(s.t, err)
		written, err := then.Time()
		must(s.t, err)
		return retention.Scope{Kind: retention.OfPrefix}.During(retention.Dates{From: written, Before: written.Add(time.Microsecond)})
	}
	return retention.Scope{Kind: retention.OfKey, Value: s.key()}
}

// promiseHeld places the holds, lets the class expire, and destroys all that can be destroyed.
func promiseHeld(r *trial) {
	before := r.onDisk()
	for _, s := range r.samples {
		if s.cell = r.cell; isStored(s) {
			_, err := r.officer.Retention().PlaceHold(r.t.Context(), matter, s.heldScope(before), forTheTest)
			must(r.t, err)
		}
	}
	r.t.Run("archive", func(t *testing.T) {
		own := *r
		own.cell = r.in(t)
		own.checkArchive(r.unheld, func(h http.Header) bool { return h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON" })
	})
	r.admin("retention", "set", boundClass, "--keep", "1s", "--close", "--override", "--reason", "a test")
	eventually(r.t, func() error {
		versions, err := r.officer.Retention().Show(r.t.Context(), []byte(r.unheld.key()))
		if must(r.t, err); versions[0].Kept {
			return fmt.Errorf("the control has not expired: %+v", versions)
		}
		return nil
	})
	r.admin("dispose")
	for _, n := range r.nodes { // each removes a block when it publishes the record
		eventually(r.t, func() error {
			if a, _ := n.request(r.t, http.MethodHead, "/values/"+r.vault+"/"+r.unheld.key(), ""); a.StatusCode != http.StatusGone {
				return fmt.Errorf("node %s answers %s for the control", n.name, a.Status)
			}
			return nil
		})
	}
	after := r.onDisk()
	r.each(isStored, func(s *sample) {
		if r.encrypted {
			if _, err := r.erase(s); !errors.Is(err, retention.ErrRetained) || !strings.Contains(err.Error(), matter) {
				s.t.Errorf("an erasure under the hold: %v", err)
			}
		}
		s.intactIn(after)
		s.served(true)
	})
}

func (r *trial) erase(s *sample) (*retention.Report, error) {
	return r.officer.Retention().Shred(r.t.Context(), retention.ShredRequest{DataSubject: s.id, Change: forTheTest})
}

// promisePackaged exports what the holds select, which names no companion. The command verifies the package.
func promisePackaged(r *trial) {
	dir := filepath.Join(r.t.TempDir(), "package")
	r.admin("export", dir, "--audit-package", "--hold", matter, "--with-log")
	type place struct{ Record, Op uint64 }
	files := map[place]string{}
	for line := range strings.Lines(r.read(filepath.Join(dir, "trail.jsonl"))) {
		var entry struct {
			place
			File string
		}
		r.decode(line, &entry)
		files[entry.place] = entry.File
	}
	fileOf := func(p part) string { return files[place{p.seq, uint64(p.number)}] }
	if name := fileOf(r.unbound.parts[0]); name != "" {
		r.t.Errorf("the package has %s, which no hold covers", name)
	}
	r.each(isStored, func(s *sample) {
		for _, p := range s.parts {
			if name := fileOf(p); name == "" || s.read(filepath.Join(dir, name)) != string(p.plain) {
				s.t.Errorf("the package lacks %v, or its file %q differs", p, name)
			}
		}
	})
}

// promiseNoClearText comes late, so that it also finds what reads, backups and exports leave behind.
func promiseNoClearText(r *trial) {
	files := r.filesWith(r.secrets())
	for _, o := range r.download() {
		if reveals(o.body, r.secrets()) {
			files["the archive's "+o.Key] = o.body
		}
	}
	having := func(s *sample) (names []string) {
		for name, text := range files {
			if reveals(text, s.secret()) {
				names = append(names, name)
			}
		}
		return names
	}
	if names := having(r.unbound); len(names) < len(r.nodes)+2 {
		r.t.Errorf("the unbound value must be found on each node, in the archive and in the restored store, but is in %q", names)
	}
	r.each(func(s *sample) bool { return s.written || s.way.refusal != "" }, func(s *sample) {
		if names := having(s); len(names) > 0 {
			s.t.Errorf("the clear text is in %q", names)
		}
	})
}

// promiseErased also restores the archive, which is locked and older than the erasure.
func promiseErased(r *trial) {
	r.admin("hold", "release", matter, "--reason", "settled")
	reports := map[*sample]*retention.Report{}
	for _, s := range r.samples {
		if isStored(s) {
			var err error
			reports[s], err = r.erase(s)
			must(r.t, err)
		}
	}
	live, restored := r.onDisk(), r.restore("restored-again", exitDenied)
	r.each(isStored, func(s *sample) {
		if report := reports[s]; len(report.Shredded) == 0 || strings.Contains(fmt.Sprint(report.Warnings), "readable") {
			s.t.Errorf("the report has %d data keys, and the warnings %q", len(report.Shredded), report.Warnings)
		}
		s.served(false)
		s.erasedIn(live)
		for _, p := range s.parts {
			if _, err := contents(restored.ValueOf(&p.op)); !errors.Is(err, retention.ErrErased) && !errors.Is(err, retention.ErrNoKey) {
				s.t.Errorf("reading %v from the archive: %v", p, err)
			}
		}
	})
}

// promiseDisposed is erasure for a class without encryption. Rows stay, and the report must say so.
func promiseDisposed(r *trial) {
	r.admin("hold", "release", matter, "--reason", "settled")
	var report string
	for _, n := range r.nodes { // only the leader seals open blocks
		report = r.at(n, "dispose")
	}
	live := r.onDisk()
	r.each(isStored, func(s *sample) {
		if s.way.kind == retain.Row {
			s.intactIn(live)
			s.contains(report, "are rows of a table")
		} else {
			s.erasedIn(live)
		}
	})
}

func promiseVerified(r *trial) {
	for _, n := range r.nodes {
		r.contains(r.at(n, "check"), "ok")
	}
	r.local(r.t, "audit", r.entry.url+"/log/"+r.vault, "--dir", r.file("audit"), "--vkey", r.vkey, "--token-file", "token", "--once", "--values", "all")
}

// recoveryFile returns the path of a half of the recovery key that the command's tests use.
func recoveryFile(t testing.TB, name string) string {
	path, err := filepath.Abs("../../../../cmd/graven/testdata/recovery/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

package vaulttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

// This file lets every file of a vault rot in every way that the memory disk knows, and
// lives with it: the vault is opened, everything in it is read, checked and closed, and all
// that once more. Whatever is served meanwhile must be what was written; errors are fine.
// And somebody must have said a word. So a case ends in one of three ways:
//
//	mended     the file is what it was again, and an answer of Status or check names it
//	found      an error, a note or a finding names it
//	harmless   nobody names it, and it is indifferent, for a reason that stands here
//
// A fourth one, silence, fails the test.

// indifferent are the files that may rot without a word, and why.
var indifferent = []struct{ pattern, harm, why string }{
	{"log/current", "", "a hint for people and scripts, which the program does not read"},
	{"meta/host/scrub", "", "how far the reading of the vault has come: at worst it begins anew"},
	{"meta/host/prefixes", "", "where startup may begin in the open blocks: it is compared with the index, and else they are read whole"},
	{"meta/host/run", "", "the index of the unfinished run: it is used only if its checksum holds, and else the run is replayed"},
	{"meta/host/catalogue/*.seg", "", "the catalogue of blocks: what cannot be used of it is read from the log, and written again"},
	{"meta/host/disposed", "", "how far disposals were carried out: it is used only if its checksum holds, and else all are looked at"},
	{"meta/host/memo/*", "", "what a job has searched: it is used only if its checksum holds, and else the job searches everything"},
	{"snapshots/kept", "", "of which snapshots pages are kept: those that are let go follow from the log"},
	{"snapshots/*/manifest.yaml", "removed", "a restored vault has none either: a verification of the snapshot says that it cannot tell"},
	{"snapshots/*/pinned-segments.txt", "", "which derived files there were at a snapshot: nothing hangs on it"},
	{"state/*.pages", "killed", "sets behind the last records that are known to be synced are left out of play, and go"},
	{"state/*.pages", "removed", "a set of pages that is not there costs time: an older one or the log takes its place"},
	{"valueindex/*.seg", "removed", "its records are scanned until it is written again; release 0.1.0 leaves such gaps too"},
	{"termindex/*.seg", "removed", "likewise; releases up to 0.4.0 leave such gaps too"},
	{"blocks/healed/*/*", "removed", "a second copy, of which the first is whole: otherwise its value cannot be read, and that is said"},
	{"blocks/open/*.blk", "behind it", "bytes behind the last artifact that are none: room that was reserved, or what a crash left of a seal"},
	{"wal/*", "", "groups that log and blocks hold as well"},
}

// Written is what was acknowledged.
type Written struct {
	Lines    []string          // of the log; "": there is one, whatever it is
	Values   map[string]string // by key; what is deleted is not there
	Proofs   map[string]string // by key: the same log gives the same bytes
	Snapshot uint64            // the number of the newest one; 0: there is none
}

// lies reads everything. It returns the errors that it met, and what is false.
func (want *Written) lies(v *vault.Vault) (said []string, lie error) {
	w := v.View()
	note := func(err error) {
		if said = append(said, err.Error()); !errors.Is(err, base.ErrDamaged) {
			lie = errors.Join(lie, fmt.Errorf("%w, wanted it to be called damaged", err))
		}
	}
	short := w.Size() < uint64(len(want.Lines))
	if short && !strings.Contains(notice.Join(v.Status().Notes, "\n").Text, "only records up to the published checkpoint are read") {
		return nil, fmt.Errorf("%d of %d records are there, and nobody says so", w.Size(), len(want.Lines))
	}
	for seq, line := range want.Lines[:min(w.Size(), uint64(len(want.Lines)))] {
		if got, err := w.Record(uint64(seq)); err != nil {
			note(err)
		} else if string(got) != line && line != "" {
			return said, fmt.Errorf("record %d is %s, wanted %s", seq, got, line)
		}
	}
	if short {
		return said, lie
	}
	for key, value := range want.Values {
		var got bytes.Buffer
		e, err := w.Get([]byte(key))
		if err == nil {
			var val *ledger.Value
			if val, err = w.Value(e); err == nil {
				_, err = val.WriteTo(&got)
			}
		}
		if err != nil {
			note(err)
		} else if got.String() != value {
			return said, fmt.Errorf("key %s is %q, wanted %q", key, got.String(), value)
		} else if key != slices.Min(slices.Collect(maps.Keys(want.Values))) { // one search is enough
			continue
		} else if places, err := Found(w, e.Value); err != nil {
			note(err)
		} else if !slices.ContainsFunc(places, func(p Place) bool { return p.Seq == e.Seq }) {
			return said, fmt.Errorf("the value of key %s is found at %v, but not in record %d", key, places, e.Seq)
		}
	}
	for key, want := range want.Proofs {
		if got, err := prove.Key(w, []byte(key)); err != nil {
			note(err)
		} else if string(got) != want {
			return said, fmt.Errorf("the proof of key %s is %q, wanted %q", key, got, want)
		}
	}
	if e, err := w.Get([]byte("gone")); err == nil {
		return said, fmt.Errorf("a deleted key is there: %+v", e)
	} else if !errors.Is(err, base.ErrNotFound) {
		note(err)
	}
	return said, lie
}

// Live opens a vault, reads everything, checks it and closes it. It returns all that was
// said meanwhile. If enough says so of what was said until then, nothing is checked.
func (want *Written) Live(d fsx.Disk, o base.Options, enough func(said []string) bool) (said []string, lie error) {
	ctx := context.Background()
	store, err := Open(ctx, ScriptHost(d, 5), o)
	if err != nil {
		return []string{err.Error()}, nil
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		said = append(said, err.Error())
	} else {
		more, err := want.lies(v)
		st := v.Status()
		said = append(append(append(said, st.Recovered...), notice.Texts(st.Notes)...), st.Why.Text)
		for _, f := range st.Scrub.Findings {
			said = append(said, f.String())
		}
		said, lie = append(said, more...), err
	}
	if enough == nil || !enough(said) {
		said = append(said, want.Check(store, v)...)
	}
	if err := store.Close(); err != nil {
		said = append(said, err.Error())
	}
	return said, lie
}

// Check returns what is said of the vault by those whose task it is. v is nil if it does not open.
func (want *Written) Check(store *store.Store, v *vault.Vault) (said []string) {
	ctx := context.Background()
	tell := func(findings []base.Finding, notes []notice.Notice, err error) {
		for _, f := range findings {
			said = append(said, f.String())
		}
		if said = append(said, notice.Texts(notes)...); err != nil {
			said = append(said, err.Error())
		}
	}
	if v != nil && want.Snapshot != 0 {
		r, err := check.VerifySnapshot(ctx, v, want.Snapshot, check.SnapshotOptions{})
		if err != nil {
			r = &check.SnapshotReport{}
		}
		tell(r.Findings, r.Notes, err)
	}
	r, err := check.Run(ctx, store, "main", check.Options{})
	if err != nil {
		r = &check.Report{}
	}
	tell(r.Findings, r.Notes, err)
	return said
}

// Judge says which of the endings above a life was, in which files were harmed. mended
// says that the first of them was what it had been.
func Judge(said []string, lie error, mended bool, harm string, files ...string) (string, error) {
	if lie != nil {
		return "false", lie
	}
	text := strings.Join(said, "\n")
	named := slices.ContainsFunc(files, func(f string) bool { return Names(text, f) })
	file := strings.TrimPrefix(files[0], "vaults/main/")
	// A recovery says which groups it has written again, not into which files, nor what followed from them.
	again := strings.Contains(text, "were replayed into the log and blocks") && slices.Contains([]string{"log", "blocks", "index", "valueindex", "termindex", "tile"}, strings.Split(file, "/")[0])
	switch {
	case mended && (named || again):
		return "mended", nil
	case named:
		return "found", nil
	}
	for _, i := range indifferent {
		if ok, _ := path.Match(i.pattern, file); ok && strings.Contains(harm, i.harm) {
			return "harmless", nil
		}
	}
	return "silent", fmt.Errorf("nobody names it; said was %q", said)
}

// Names says whether a text names a file of the vault.
func Names(text, file string) bool {
	return strings.Contains(text, strings.TrimPrefix(file, "vaults/main/"))
}

package filetree

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/util/slicex"
)

// mergeAt is the number of parts at which the next change merges a folder's parts into one.
const mergeAt = 8

// folderUpdate is the change to the metadata of one folder.
type folderUpdate struct {
	base    string // the folder's path with a trailing slash; "" for the top
	stem    string // the prefix and base
	node    *node  // nil if the folder is gone
	parts   []ledger.Entry
	entries map[string]recorded // what the parts say
	changes []treemeta.Entry
	actions []Action // the changes that no stored or deleted file explains
}

// recordMetadata brings the metadata of all folders up to date. Without Metadata it only removes what
// is gone, so that an export does not bring it back.
func (im *importer) recordMetadata() error {
	bases := map[string]bool{}
	if im.o.Metadata {
		bases[""] = true
		_ = im.top.walk("", func(n *node, path string) error {
			if n.Kind == treemeta.Dir {
				bases[path+"/"] = true
			}
			return nil
		})
	}
	if im.o.Delete {
		for stem := range im.known.parts {
			base := strings.TrimPrefix(stem, im.o.Prefix)
			if path, ok := strings.CutSuffix(base, "/"); base == "" || ok && BadName(path) == "" {
				bases[base] = true
			}
		}
	}
	// A folder is removed only if nothing is left in it, so its subfolders come first.
	for _, base := range slices.Backward(slices.Sorted(maps.Keys(bases))) {
		if err := cmp.Or(im.recordFolder(base), im.ctx.Err()); err != nil {
			return err
		}
	}
	return im.batch.flush(im.ctx)
}

func (im *importer) recordFolder(baseURL string) error {
	u := &folderUpdate{base: baseURL, stem: im.o.Prefix + baseURL, node: im.find(baseURL), entries: map[string]recorded{}}
	if baseURL != "" && im.gone(strings.TrimSuffix(baseURL, "/"), treemeta.Dir) {
		u.node = nil
	} else if u.node == nil || u.node.held || u.node.Kind != treemeta.Dir {
		return nil
	}
	u.parts = im.known.parts[u.stem]
	for _, part := range u.parts {
		entries, err := readPart(im.vault, part)
		if _, bad := errors.AsType[*partError](err); bad || errors.Is(err, base.ErrDamaged) {
			im.fail(nil, baseURL, fmt.Errorf("key %q: %w", part.Key, err))
			return nil
		}
		if err != nil {
			return err
		}
		for _, e := range entries {
			apply(u.entries, e, part.Seq)
		}
	}
	if im.o.Metadata && u.node != nil {
		im.findChanges(u)
	}
	if im.o.Delete {
		im.findGone(u)
	}
	if u.node == nil && im.emptied(u) {
		return im.removeFolder(u)
	}
	return im.writeParts(u)
}

func apply(entries map[string]recorded, e treemeta.Entry, seq uint64) {
	if e.Kind == treemeta.Gone {
		delete(entries, e.Name)
	} else {
		entries[e.Name] = recorded{e, seq}
	}
}

// change notes a new entry. It is newer than every key, so it is never outdated.
func (u *folderUpdate) change(e treemeta.Entry) {
	u.changes = append(u.changes, e)
	apply(u.entries, e, record.MaxInt)
}

// findChanges notes the entries that differ from the folder on disk.
func (im *importer) findChanges(u *folderUpdate) {
	self := u.node.Entry
	self.Name = treemeta.Self
	if !u.entries[self.Name].Equal(self) {
		u.change(self)
		u.actions = append(u.actions, Action{"record", cmp.Or(u.stem, "./")})
	}
	for i := range u.node.children {
		n := &u.node.children[i]
		e := n.Entry
		if n.Kind == treemeta.Dir {
			e = treemeta.Entry{Name: n.Name, Kind: treemeta.Dir} // the rest is in the folder's own parts
		}
		if old := u.entries[n.Name]; n.held || old.Equal(e) && !n.stored && !im.known.outdated(u.stem, old) {
			continue
		}
		if key := im.writeOnceRival(u.stem+n.Name, n.Kind); key != "" {
			im.fail(n, u.base+n.Name, fmt.Errorf("%w: its type changed, but the vault policy makes the key %q write-once", base.ErrDenied, key))
			continue
		}
		if n.Kind == treemeta.File && !n.stored && !u.entries[n.Name].Time.Equal(e.Time) {
			im.noteChangedDate(n, u.base+n.Name)
		}
		u.change(e)
		if !n.stored && n.Kind != treemeta.Dir {
			u.actions = append(u.actions, Action{"record", u.stem + n.Name})
		}
	}
}

// writeOnceRival returns a write-once key that a new entry would hide from exports, or "".
func (im *importer) writeOnceRival(key string, kind treemeta.Kind) string {
	for v := range im.known.rivals(key, kind) {
		if !v.isPart() && im.vault.WriteOnce([]byte(v.key)) {
			return v.key
		}
	}
	return ""
}

// findGone notes the entries of paths that are gone and have no keys left.
func (im *importer) findGone(u *folderUpdate) {
	for _, name := range slices.Sorted(maps.Keys(u.entries)) {
		kind, key := u.entries[name].Kind, u.stem+name
		switch {
		case name == treemeta.Self, !im.gone(u.base+name, kind):
		case kind == treemeta.File && im.known.get(key) != nil:
		case kind == treemeta.Dir && im.hasKeys(key+"/", ""):
		default:
			u.change(treemeta.Entry{Name: name})
			if kind == treemeta.Link {
				u.actions = append(u.actions, Action{"delete", key})
			}
		}
	}
}

// hasKeys reports whether any key is left under a prefix, apart from the parts of the stem except.
func (im *importer) hasKeys(prefix, except string) bool {
	for v := range im.known.under(prefix) {
		if stem, _, _ := treemeta.SplitKey(v.key); !v.isPart() || stem != except {
			return true
		}
	}
	return false
}

// emptied reports whether the vault has nothing left in a folder.
func (im *importer) emptied(u *folderUpdate) bool {
	for name := range u.entries {
		if name != treemeta.Self {
			return false
		}
	}
	return !im.hasKeys(u.stem, u.stem)
}

// removeFolder deletes the parts of a folder that is gone.
func (im *importer) removeFolder(u *folderUpdate) error {
	refused := func(err error) {
		im.fail(nil, u.base, fmt.Errorf("it is gone, but its metadata was not deleted: %w", err))
	}
	if im.vault.WriteOnce(u.parts[0].Key) {
		refused(errWriteOnce)
		return nil
	}
	u.changes, u.actions = nil, append(u.actions, Action{"delete", u.stem})
	for _, part := range u.parts {
		im.known.get(string(part.Key)).deleted = true
	}
	return im.batch.add(im.ctx, job{changes: deletions(u.parts), refused: refused, done: func() error { return im.count(u) }})
}

func deletions(parts []ledger.Entry) []Change {
	return slicex.Map(parts, func(part ledger.Entry) Change { return deletion(string(part.Key), part.Seq) })
}

// writeParts adds the folder's changes to the batch as new parts.
func (im *importer) writeParts(u *folderUpdate) error {
	if len(u.changes) == 0 {
		return nil
	}
	refused := func(err error) { im.fail(nil, u.base, fmt.Errorf("its metadata was not recorded: %w", err)) }
	texts, replaced := treemeta.Encode(u.changes), []Change(nil)
	if merged := im.merged(u); merged != nil {
		texts, replaced = [][]byte{merged}, deletions(u.parts)
	}
	last := im.lastNumber(u)
	if last+len(texts) > treemeta.MaxNumber {
		refused(fmt.Errorf("no part number is left after %q; delete that key", treemeta.Key(u.stem, last)))
		return nil
	}
	if err := checkKey(treemeta.Key(u.stem, last)); err != nil {
		refused(err)
		return nil
	}
	if im.o.NoMetadata != nil {
		if why := im.o.NoMetadata([]byte(treemeta.Key(u.stem, last+1))); why != "" {
			im.result.Skipped++
			im.lacksMetadata = true
			im.say(u.base, "its modes, times and links are not recorded: "+why)
			return nil
		}
	}
	for i, text := range texts {
		// The condition keeps two imports from overwriting each other's changes.
		put := Change{Key: []byte(treemeta.Key(u.stem, last+1+i)), Value: unread{}, Type: treemeta.MediaType, If: &record.Cond{Kind: record.Absent}}
		if !im.o.DryRun {
			var err error
			put.Value, err = im.vault.Stage(im.ctx, put.Key, bytes.NewReader(text), func(int) {})
			if _, is := errors.AsType[*RefusedError](err); is {
				refused(err)
				return nil
			} else if err != nil {
				return cmp.Or(im.ctx.Err(), err)
			}
		}
		done := func() error { return nil }
		if i == len(texts)-1 {
			done = func() error { return im.count(u) }
		}
		if err := im.batch.add(im.ctx, job{changes: append([]Change{put}, replaced...), refused: refused, done: done}); err != nil {
			return err
		}
	}
	return nil
}

// merged returns all entries of a folder as one part, or nil if the parts should stay as they are.
func (im *importer) merged(u *folderUpdate) []byte {
	if len(u.parts) < mergeAt || im.vault.WriteOnce(u.parts[0].Key) {
		return nil
	}
	if im.o.Filed != nil && slices.ContainsFunc(u.parts, func(p ledger.Entry) bool { return !im.o.Filed(string(p.Key), p.Seq) }) {
		return nil // the entries of one data subject must not move into the part of another
	}
	var all []treemeta.Entry
	for _, name := range slices.Sorted(maps.Keys(u.entries)) {
		if im.known.outdated(u.stem, u.entries[name]) {
			return nil // in a new part, the entry would count as current
		}
		all = append(all, u.entries[name].Entry)
	}
	if texts := treemeta.Encode(all); len(texts) == 1 {
		return texts[0]
	}
	return nil
}

// lastNumber returns the highest part number in use. Ordinary files with such a name count too.
func (im *importer) lastNumber(u *folderUpdate) (last int) {
	use := func(key string) {
		if stem, number, ok := treemeta.SplitKey(key); ok && stem == u.stem {
			last = max(last, number)
		}
	}
	for v := range im.known.under(u.stem + treemeta.Marker) {
		use(v.key)
	}
	if u.node != nil {
		for i := range u.node.children {
			if name := u.node.children[i].Name; strings.HasPrefix(name, treemeta.Marker) {
				use(u.stem + name)
			}
		}
	}
	return last
}

// count adds a committed update to the result.
func (im *importer) count(u *folderUpdate) error {
	im.result.Recorded += len(u.changes)
	for _, a := range u.actions {
		if a.Verb == "delete" {
			im.result.Deleted++
		}
		if err := im.plan(a.Verb, a.Key); err != nil {
			return err
		}
	}
	return nil
}

package keybackup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

const (
	magic = "graven-key-backup "
	// heldLine stands for a signing key that a signer or a device holds.
	heldLine = "held"
	// transportKey is the size of the key that begins an exported batch.
	transportKey = 32
)

// file is a file of a backup: a header with a checksum, one line, and the rest.
type file struct {
	name, tag  string // the tag is empty if there is no such file
	line, rest string
	intact     bool
}

func (f file) encode() []byte { return []byte(f.header("1") + "\n" + f.line + "\n" + f.rest) }

func (f file) header(version string) string {
	return magic + version + " " + record.IDOf([]byte(version+" "+f.name+"\n"+f.line+"\n"+f.rest)).Hex()
}

// vaultFiles is the folder of one vault in a place.
type vaultFiles struct {
	place Place
	vault string
}

func batchFile(id datakeys.BatchID) string { return "data/" + id.String() + ".keys" }

func signingFile(vkey string) string {
	return "signing/" + record.IDOf([]byte(vkey)).Hex()[:32] + ".key"
}

// read returns what there is of a file. A missing or damaged one is no error.
func (d vaultFiles) read(ctx context.Context, name string) (file, error) {
	f := file{name: d.vault + "/" + name}
	content, tag, err := d.place.Read(ctx, f.name)
	if errors.Is(err, fs.ErrNotExist) {
		return f, ctx.Err()
	} else if err != nil {
		return f, err
	}
	header, body, _ := strings.Cut(strings.ReplaceAll(strings.TrimPrefix(string(content), "\ufeff"), "\r\n", "\n"), "\n")
	version, _, _ := strings.Cut(strings.TrimPrefix(header, magic), " ")
	f.line, f.rest, _ = strings.Cut(body, "\n")
	if f.tag, f.intact = tag, header == f.header(version); f.intact && version != "1" {
		return f, fmt.Errorf("%w: %s has version %.10q; use a newer release", base.ErrUnsupported, f.name, version)
	}
	return f, ctx.Err()
}

// update lets change edit a file, and stores the result if it differs. It begins again if another writer came between.
func (d vaultFiles) update(ctx context.Context, name string, change func(*file) error) error {
	for attempt := 1; ; attempt++ {
		old, err := d.read(ctx, name)
		if err != nil {
			return err
		}
		f := old
		if err := change(&f); err != nil || f == old {
			return err
		}
		if err := d.place.Replace(ctx, f.name, f.encode(), f.tag); !errors.Is(err, ErrChanged) || attempt == 8 {
			return err
		}
	}
}

// list returns the batches, and whether the folder has any file besides that of its owner.
func (d vaultFiles) list(ctx context.Context) (batches map[datakeys.BatchID]bool, exists bool, err error) {
	names, err := d.place.List(ctx, d.vault)
	if slices.Contains(names, d.vault+"/master") {
		return nil, true, fmt.Errorf("%w: it holds a keyring backup that uses no recovery key; restore it without --recovery-key, and save new keys in another place", base.ErrInvalid)
	}
	batches = map[datakeys.BatchID]bool{}
	for _, name := range names {
		if id, err := datakeys.ParseBatchID(strings.TrimSuffix(path.Base(name), ".keys")); err == nil && name == d.vault+"/"+batchFile(id) {
			batches[id] = true
		}
	}
	return batches, slices.ContainsFunc(names, func(name string) bool { return path.Base(name) != datakeys.OwnerFile }), err
}

// position is a size of one history of a log.
type position struct {
	Size uint64 `json:"size"`
	Root string `json:"root"`
}

func positionOf(w *ledger.View, size uint64) (position, error) {
	root, err := merkle.RootFrom(size, w.Tree())
	return position{size, root.String()}, err
}

// in reports whether a log has the position.
func (p position) in(w *ledger.View) bool {
	if p.Size == 0 || p.Size > w.Size() {
		return false
	}
	own, err := positionOf(w, p.Size)
	return err == nil && own == p
}

// state says what a vault's backup covers. A writer that did not write it last compares all files.
type state struct {
	ID         string `json:"id"` // random; it changes when the backup begins again
	Name       string `json:"name"`
	Recipients string `json:"recipients"`
	// Checkpoints has the largest signed checkpoint that a writer has seen, for each origin.
	Checkpoints map[string]string `json:"checkpoints"`
	Ended       map[string]string `json:"ended,omitempty"` // for each origin that was left, the latest that continues it
	Files       int               `json:"files"`           // of the writer's keyring at Keys
	Keys        position          `json:"keys,omitzero"`   // all keys up to here are saved
	Shreds      position          `json:"shreds,omitzero"` // all shreds up to here are carried out
	Point       position          `json:"recoveryPoint,omitzero"`
	Archive     string            `json:"archive,omitempty"` // that Point is about
	HeldBack    string            `json:"heldBack,omitempty"`
}

// stateOf returns the zero value for a missing or damaged file.
func stateOf(f file) (s state) {
	if !f.intact || json.Unmarshal([]byte(f.line), &s) != nil {
		return state{}
	}
	return s
}

// see adds a view's checkpoint, unless a larger one of its origin is known.
func (s *state) see(w *ledger.View) {
	if s.Checkpoints == nil {
		s.Checkpoints = map[string]string{}
	}
	origin := w.Head().Origin
	for _, p := range w.Authority().Predecessors() {
		if s.Ended == nil {
			s.Ended = map[string]string{}
		}
		s.Ended[p.Origin] = origin
	}
	if known, err := vaultdir.ClaimedHead([]byte(s.Checkpoints[origin])); len(w.Note()) > 0 && (err != nil || known.Size < w.Size()) {
		s.Checkpoints[origin] = string(w.Note())
	}
}

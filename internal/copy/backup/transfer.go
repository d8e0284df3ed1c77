package backup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
)

// The messages of a backup through a server.
type (
	heldRequest  = backupwire.Request
	transferHead = backupwire.Head
	transferFile = backupwire.File
	transferEnd  = backupwire.End
)

const transferVersion = backupwire.Version

// Held says which bytes the target of a backup already has.
type Held struct {
	earlier      *Manifest // nil if there is no earlier backup
	states       hashStates
	lacks, extra map[string]bool
	archive      *backupwire.ArchiveRequest // nil for a folder or a stream
	partial      *backupwire.Partial        // nil if every block must be read
	skip         map[string]bool            // of partial
	source       backupwire.Watched         // the response, on the receiving side
}

// ParseHeld reads the request of [Receive]. An empty text asks for a full backup. The error is [base.ErrInvalid].
func ParseHeld(text []byte) (*Held, error) {
	if len(text) == 0 {
		return &Held{}, nil
	}
	var r heldRequest
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(&r); err != nil || in.More() || r.Version != transferVersion {
		return nil, fmt.Errorf("%w: expected no body, or one JSON object {version: %d, manifest, states, lacks, extra, archive, partial}", base.ErrInvalid, transferVersion)
	}
	h := &Held{states: r.States, lacks: setOf(r.Lacks), extra: setOf(r.Extra), archive: r.Archive, partial: r.Partial}
	if r.Partial != nil {
		h.skip = setOf(r.Partial.Skip)
	}
	if r.Manifest != "" {
		var err error
		if h.earlier, err = readManifest(strings.NewReader(r.Manifest)); err != nil {
			return nil, fmt.Errorf("%w: the manifest of the earlier backup: %v", base.ErrInvalid, err) //nolint:errorlint // the vault is not damaged
		}
	}
	return h, nil
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// String describes the backup that is asked for.
func (h *Held) String() string {
	if h.earlier == nil {
		return "a full backup"
	}
	return fmt.Sprintf("a backup after that of size %d", h.earlier.head.Size)
}

// ReadsAll reports whether nothing of an earlier backup counts as verified.
func (h *Held) ReadsAll() bool { return h.earlier == nil || h.states == nil }

// has returns how many bytes at the start of a file the target has. Both sides skip them.
func (h *Held) has(name string, size int64, hash record.ID) int64 {
	had, listed := h.earlier.File(name)
	switch {
	case h.extra[name] && name == SealedBlock(hash):
		return size
	case !listed || h.lacks[name]:
		return 0
	case had.Hash == hash:
		return size
	case had.Grows && had.Size < size:
		return had.Size
	}
	return 0
}

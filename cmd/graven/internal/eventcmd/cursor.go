package eventcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/util/filelock"
	"graven/internal/util/private"
)

// cursor is saved before each transaction of graven events add --follow. After a crash, that transaction is sent again with the
// same lines and the same idempotency id, so no event is lost or stored twice.
type cursor struct {
	Origin string `json:"origin"`
	// Of names the stream and the file.
	Of string `json:"of"`
	// Files were read, the last one most recently.
	Files []*knownFile `json:"files"`
	// ID is that of a transaction that may not be committed. It has the lines of the last file from the offset Start on.
	ID    string `json:"id,omitempty"`
	Start int64  `json:"start,omitempty"`
	// Since is when the log was last written before a rotation. An unknown rotated file that is older is not read.
	Since time.Time `json:"since"`
	// Target is where the log's name led, if it is a link. The files of earlier dates have been read.
	Target string `json:"target,omitempty"`
	// Skipped are the last files at which the command has stopped, because they may belong to another program.
	Skipped []string `json:"skipped,omitempty"`
	// Seq is the record of the last committed transaction, and Record its hash if the store is local.
	Seq    uint64 `json:"seq"`
	Record string `json:"record,omitempty"`
}

// knownFile says how much of a file is in the stream.
type knownFile struct {
	Read     fingerprint `json:"read"`
	Modified time.Time   `json:"modified"`
	// Growing is set until the file has been read to its end after a rotation.
	Growing bool `json:"growing,omitempty"`
	// Trail ends where Read does. If it is empty, as in a cursor of 0.3.0, the first file with the fingerprint fills it.
	Trail trail `json:"trail,omitempty"`
	// Packed identifies a compressed file that has exactly what was read.
	Packed fingerprint `json:"packed,omitzero"`
	// Lead is [eventfiling.Filer.Lead] after the file's last committed transaction.
	Lead string `json:"lead,omitempty"`

	compared comparison
}

// finish notes that no more lines are expected.
func (k *knownFile) finish() { k.Growing, k.Trail = false, k.Trail[max(0, len(k.Trail)-1):] }

func (k *knownFile) invalid() bool {
	if k == nil || k.Read.Size <= 0 {
		return true
	}
	if new(eventfiling.Filer).Continue(k.Lead) != nil {
		return true
	}
	return len(k.Trail) > 0 && k.Trail.end().Size != k.Read.Size
}

// maxKnown is how many files a cursor remembers.
const maxKnown = 64

func (c *cursor) valid() bool {
	if slices.ContainsFunc(c.Files, (*knownFile).invalid) {
		return false
	}
	return c.Of != "" && (c.ID == "" || len(c.Files) > 0 && c.Start >= 0 && c.Start < c.Files[len(c.Files)-1].Read.Size)
}

// recordHash returns the hash of a record of a local store, or nothing. A client of a server notices a changed history itself.
func recordHash(v target.Ledger, seq uint64) string {
	if !target.RemembersLog(v) {
		if line, err := target.OneRecord(v.View(), seq); err == nil {
			return hashOf(line)
		}
	}
	return ""
}

// cursorFile keeps a cursor for one command at a time.
type cursorFile struct {
	name string
	lock *os.File
	cursor
}

// openCursor reads the cursor for a file and a stream, or starts one. name is empty for the default.
func openCursor(ctx context.Context, s *sink, file, name string) (_ *cursorFile, err error) {
	if file, err = filepath.Abs(file); err != nil {
		return nil, err
	}
	c := &cursorFile{name: name}
	of := fmt.Sprintf("%s %s", s.stream.Name, file)
	if name == "" {
		base, err := target.StateHome(s.app)
		if err != nil {
			return nil, err
		}
		c.name = filepath.Join(base, "events", hashOf([]byte(s.ledger.Name()+" "+of))+".json")
		if err := private.MkdirAll(filepath.Dir(c.name)); err != nil {
			return nil, err
		}
	}
	if c.lock, err = os.OpenFile(c.name+".lock", os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	if err := filelock.Try(c.lock, filelock.Exclusive); err != nil {
		return nil, fmt.Errorf("%w: another command follows %s into this stream: %v", base.ErrBusy, file, err)
	}
	text, err := os.ReadFile(c.name)
	if errors.Is(err, fs.ErrNotExist) {
		c.cursor = cursor{Origin: s.ledger.Origin(), Of: of}
		return c, nil
	}
	if err != nil {
		return nil, err
	}
	again := fmt.Sprintf("To add the file from its start, remove %s.", c.name)
	if json.Unmarshal(text, &c.cursor) != nil || !c.valid() {
		return nil, cli.WithHint(cli.Usage("%s is not a cursor of graven events add", c.name), again)
	}
	hash := recordHash(s.ledger, c.Seq)
	switch {
	case c.Of != of || c.Origin != s.ledger.Origin() && (hash == "" || hash != c.Record):
		return nil, cli.WithHint(cli.Usage("the cursor %s belongs to another log, stream or file: %s", c.name, cli.OneLine(c.Origin+" "+c.Of)),
			"Give each its own --cursor. A new cursor adds the file from its start.")
	case c.Seq >= s.ledger.View().Size() || hash != "" && c.Record != "" && hash != c.Record:
		return nil, cli.WithHint(fmt.Errorf("%w: events of %s were stored in record %d, which the log no longer has", base.ErrLost, file, c.Seq), again)
	}
	c.Origin = s.ledger.Origin()
	return c, nil
}

func (c *cursorFile) save(ctx context.Context) error {
	text, err := json.Marshal(c.cursor)
	if err != nil {
		return err
	}
	return cli.WriteFile(ctx, c.name, cli.BytesTo(append(text, '\n')))
}

func (c *cursorFile) close() { _ = c.lock.Close() } // nothing was written to it

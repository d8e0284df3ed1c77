// Package relay lets a process without credentials use an archive and a key backup. A tenant's worker has the clients, and
// the supervisor has one [Server] for each worker. The server trusts nothing that it reads.
//
// Each request has its own connection, and closing that cancels the request. A request is a line of JSON, then the bytes of
// its body, then one more byte, which says that the sender has read the body without an error. The answer is a series of
// lines, each followed by as many bytes as it announces. Both ends are the same program, so there are no versions.
//
//	bucket := relay.NewBucket(dial) // in the worker
//	server.Serve(ctx, conn)         // in the supervisor, for each connection that dial has made
package relay

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
)

// maxLine bounds a line of JSON, in bytes.
const maxLine = 32 << 10

// operation is a method of [archive.Bucket] or [keybackup.Place].
type operation int

const (
	opGet operation = iota + 1
	opList
	opFolders
	opPut
	opDelete
	opLocking
	opLock
	opRetain
	opHold
	opPermit // the key is the prefix and a block's hash
	opFolder // a method of [archive.Folder]; see folder.go

	opReadFile // this one and the later ones are for the key backup
	opReplaceFile
	opListFiles
	opCheckFiles
	opSite
)

// request has no field for overriding a lock.
type request struct {
	Op                 operation
	Object             archive.Object // or a prefix; in a key backup, a name and its tag
	Offset, Length     int64
	archive.PutOptions // Size is that of the body; Lock is also for opRetain and opHold
}

type answer struct {
	Site    keybackup.Site  `json:",omitzero"`
	Listed  archive.Listed  `json:",omitzero"` // or only an object, a name or a tag
	Lock    archive.Lock    `json:",omitzero"`
	Locking archive.Locking `json:",omitzero"`
	Permit  string          `json:",omitzero"`
	Bytes   int             `json:",omitzero"` // that follow this line

	Last  bool     `json:",omitzero"`
	Error *failure `json:",omitzero"` // only in the last one
}

func send(w io.Writer, message any) error { return json.NewEncoder(w).Encode(message) }

func receive(r *bufio.Reader, message any) error {
	line, err := r.ReadSlice('\n') // at most the size of the buffer
	if err != nil {
		return err
	}
	return json.Unmarshal(line, message)
}

// kinds are the errors that the users of a bucket or a place tell apart.
var kinds = []error{
	archive.ErrUnavailable, archive.ErrCold, archive.ErrUploadAgain, archive.ErrNoObject, archive.ErrExists, archive.ErrGone, keybackup.ErrChanged,
	base.ErrDenied, base.ErrInvalid, base.ErrUnsupported, base.ErrNotFound, base.ErrDamaged, base.ErrLimit,
	keybackup.ErrUnfit, fs.ErrNotExist, fs.ErrPermission, archive.ErrIncomplete, base.ErrBusy, base.ErrRemoved, base.ErrConflict,
}

// failure is an error with all its kinds.
type failure struct {
	Text  string
	Kinds []int // indexes of kinds
}

func failureOf(err error) *failure {
	if err == nil {
		return nil
	}
	f := &failure{Text: fmt.Sprintf("%.4000s", err)}
	for i, kind := range kinds {
		if errors.Is(err, kind) {
			f.Kinds = append(f.Kinds, i)
		}
	}
	return f
}

func (f *failure) Error() string { return f.Text }

func (f *failure) Unwrap() (errs []error) {
	for _, i := range f.Kinds {
		if i >= 0 && i < len(kinds) { // a worker sends failures too
			errs = append(errs, kinds[i])
		}
	}
	return errs
}

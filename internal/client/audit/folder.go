package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"graven/internal/storage/fsx"
)

// The folder of an auditor (docs/format.md §16):
//
//	lock
//	logs/<SHA-256 of the URL>/
//	    audit.json             see kept
//	    checkpoint             the newest that was accepted; package client keeps more beside it
//	    state/NNNNNNNN.pages   the replayed state; its position says how far the replay has come
//	    tables.json            see savedWatches
//	    facts/NNNNNNNN.pages   see factStore; only of a vault with retention
//	    finding/               see Finding
const (
	lockFile       = "lock"
	logsFolder     = "logs"
	keptFile       = "audit.json"
	checkpointFile = "checkpoint"
	handoverFile   = "checkpoint.handover"
	stateFolder    = "state"
	tablesFile     = "tables.json"
	factsFolder    = "facts"
	findingFolder  = "finding"
)

var rules = fsx.Rules{
	{Pattern: logsFolder + "/*/" + keptFile, Verbs: fsx.Replace},
	{Pattern: logsFolder + "/*/" + tablesFile, Verbs: fsx.Replace | fsx.Discard},
	{Pattern: logsFolder + "/*/" + checkpointFile, Verbs: fsx.Replace},
	{Pattern: logsFolder + "/*/" + stateFolder + "/*", Verbs: fsx.Publish | fsx.Discard},
	{Pattern: logsFolder + "/*/" + factsFolder + "/*", Verbs: fsx.Publish | fsx.Discard},
	{Pattern: logsFolder + "/*/" + findingFolder, Verbs: fsx.Publish},
}

const (
	keptVersion = 1
	maxText     = 64 << 10         // bytes of audit.json, and of a report
	keepEvery   = 10 * time.Second // so much work of a long round a kill may undo
)

// kept is what is remembered of a log, beside checkpoint and state. It is first written when a
// checkpoint is durable, so one that is missing then was lost.
type kept struct {
	V    int    `json:"v"`
	URL  string `json:"url"`
	VKey string `json:"vkey"` // the first that the log was known by
	// Commit is the line up to which transitions were proven.
	Commit string `json:"commit,omitempty"`
	// New and All are the records at which the sweeps of these names go on.
	New uint64 `json:"new,omitempty"`
	All uint64 `json:"all,omitempty"`
	// Owed is a sample that was asked for and has not come.
	Owed sample `json:"owed,omitzero"`
}

// readKept reads that of a log's folder; if there is none, it is zero.
func (a *Auditor) readKept(dir fsx.Dir) (k kept, err error) {
	b, err := dir.ReadFile(keptFile, maxText)
	if errors.Is(err, fs.ErrNotExist) {
		return k, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &k)
	}
	if err == nil && k.V != keptVersion {
		err = fmt.Errorf("unknown version %d, expected %d", k.V, keptVersion)
	}
	if err != nil {
		return kept{}, fmt.Errorf("%s: %w; restore the file, or remove it and give the log's verifier key again", filepath.Join(a.o.Dir, dir.Path(), keptFile), err)
	}
	return k, nil
}

// path is a name in the log's folder, for the operating system.
func (r *round) path(name string) string { return filepath.Join(r.o.Dir, r.folder.Path(), name) }

// keep makes r.kept durable, if it has changed.
func (r *round) keep() error {
	if r.kept == r.written {
		return nil
	}
	b, err := json.Marshal(r.kept)
	if err == nil {
		err = r.folder.Replace(keptFile, append(b, '\n'))
	}
	if err == nil {
		r.written = r.kept
	}
	return err
}

// due reports, once, that it is time to keep how far a long round has come.
func (r *round) due() bool {
	if time.Since(r.since) < keepEvery {
		return false
	}
	r.since = time.Now()
	return true
}

// Package maintenance has the JSON messages with which a server lists, checks and backs up its vaults. None of them is
// proven: they say what the server has found in its own files.
//
// A check, the verification of a snapshot and a backup answer with a stream of [Event] values, one on each line. An
// empty event keeps the connection alive. The last event has Done or Error; without one, the stream was cut off.
package maintenance

import (
	"time"

	"graven/internal/format/notice"
)

// Vault describes one of a server's vaults. If the server cannot open it, only Name is set.
type Vault struct {
	Name       string `json:"name"`
	ID         string `json:"id,omitempty"`
	Mirror     bool   `json:"mirror,omitempty"`
	Reads      bool   `json:"reads,omitempty"` // its policy has reads recorded
	LogBytes   int64  `json:"logBytes"`
	BlockBytes int64  `json:"blockBytes"`
	// LacksLedger says that the store has lost the vault's read ledger.
	LacksLedger bool `json:"lacksLedger,omitempty"`
}

// VaultList is the answer to GET /vaults.
type VaultList struct {
	Vaults []Vault `json:"vaults"`
	// Partial is set by a cluster node that has not caught up, and so may not know every vault of its region.
	Partial bool `json:"partial,omitempty"`
	// Elsewhere names the other regions in which the caller may have vaults, each as "region=NAME", with "&url=URL" if known.
	Elsewhere []string `json:"elsewhere,omitempty"`
	// Lost names the vaults that have vanished without a removal: those that are still open, if the caller has a grant
	// there, and for the server's own token also those that were backed up.
	Lost []string `json:"lost,omitempty"`
}

// Event is one line of a stream.
type Event struct {
	// Begin names the vault that is checked from now on.
	Begin string `json:"begin,omitempty"`
	// Bytes counts the log and blocks that are checked, and Stamps the records whose time stamps are.
	Bytes  *Progress `json:"bytes,omitempty"`
	Stamps *Progress `json:"stamps,omitempty"`
	// Finding is sent as soon as it is known. The report has it again.
	Finding *Finding `json:"finding,omitempty"`
	// Data is the number of bytes of a backup that follow this line.
	Data int `json:"data,omitempty"`

	Done     bool      `json:"done,omitempty"`
	Results  []Result  `json:"results,omitempty"`  // with Done, for a check
	Snapshot *Snapshot `json:"snapshot,omitempty"` // with Done, for a snapshot
	Error    *Error    `json:"error,omitempty"`
}

// Progress says how much of a step is finished.
type Progress struct {
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
}

// Error is an error that came after the status of the response.
type Error struct {
	Code     string `json:"code"` // of the Connect protocol
	Message  string `json:"message"`
	Kind     string `json:"kind,omitempty"`     // as in the header Graven-Error
	Refusal  string `json:"refusal,omitempty"`  // as in the header Graven-Refusal
	Commands string `json:"commands,omitempty"` // as in the header Graven-Commands
}

// Finding is one piece of damage.
type Finding struct {
	File   string `json:"file,omitempty"` // relative to the vault's folder
	Offset int64  `json:"offset"`         // in bytes; -1 for the whole file
	What   string `json:"what"`
	Mended bool   `json:"mended"` // the file was derived from the log, and has been rebuilt

	Kind     notice.Kind `json:"kind,omitempty"`
	Commands string      `json:"commands,omitempty"` // a line for each command that What suggests
}

// Result is the outcome of the check of one vault. It may have both a report and an error.
type Result struct {
	Vault  string  `json:"vault"`
	Report *Report `json:"report,omitempty"`
	Error  *Error  `json:"error,omitempty"`
}

// Report has the fields of check.Report. The hashes are in base64.
type Report struct {
	Records   uint64          `json:"records"`
	Size      uint64          `json:"size"`
	Root      string          `json:"root"`
	State     string          `json:"state"`
	Blocks    uint64          `json:"blocks"`
	Artifacts uint64          `json:"artifacts"`
	Tiles     uint64          `json:"tiles"`
	Bytes     int64           `json:"bytes"`
	Findings  []Finding       `json:"findings"`
	Notes     []notice.Notice `json:"notes,omitempty"`
}

// Snapshot has the fields of check.SnapshotReport.
type Snapshot struct {
	Number   uint64          `json:"number"`
	Position uint64          `json:"position"`
	Seq      uint64          `json:"seq"`
	Time     time.Time       `json:"time"`
	Manifest string          `json:"manifest"`
	Pages    bool            `json:"pages"`
	Root     string          `json:"root"`
	State    string          `json:"state"`
	Blocks   int             `json:"blocks"`
	Segments int             `json:"segments"`
	Bytes    int64           `json:"bytes"`
	Gone     int             `json:"gone"`
	Paged    bool            `json:"paged"`
	Replayed bool            `json:"replayed"`
	Findings []Finding       `json:"findings"`
	Notes    []notice.Notice `json:"notes,omitempty"`
}

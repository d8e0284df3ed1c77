package ledger

// A job that runs on a schedule leaves a memo of what it has searched, so that its next run, in any process, searches only
// what is new (docs/format.md §16). A memo only proposes: at worst, a wrong one leaves a due value where it is.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"

	"graven/internal/format/merkle"
	"graven/internal/format/retain"
)

// MemoFolder has one file for each job, relative to the vault's folder.
const MemoFolder = "meta/host/memo"

const (
	// MemoLifetime is how long memos may build on each other, by the times of the records. The job then searches
	// everything again, so no mistake outlives it.
	MemoLifetime = 30 * 24 * time.Hour
	// maxMemo bounds a file, in bytes.
	maxMemo = 64 << 20

	memoHead, memoSum = "graven memo 1\nrecord %d %x\nsince %d\n", "sum %016x\n"
)

// Memo says which records a memo covers. The zero value means that there is none.
type Memo struct {
	Seq   uint64 // the position of the view that wrote it
	since uint64 // that of the last search without a memo
}

// ReadMemo decodes a job's memo into body. It returns the zero value if the memo is missing, damaged, too old, or about
// records that the view lacks. The caller must not use body then.
func (w *View) ReadMemo(job string, body any) (m Memo) {
	text, _ := w.ledger.Dir.ReadFile(MemoFolder+"/"+job, maxMemo) // what is not read does not parse
	end := len(text) - len(fmt.Sprintf(memoSum, 0))
	if end < 0 || string(text[end:]) != fmt.Sprintf(memoSum, xxhash.Sum64(text[:end])) {
		return Memo{}
	}
	if _, err := fmt.Fscanf(bytes.NewReader(text), memoHead, &m.Seq, new([]byte), &m.since); err != nil || m.Seq > w.pos || m.since > m.Seq {
		return Memo{}
	}
	head, err := w.memoHead(m)
	encoded, isOwn := bytes.CutPrefix(text[:end], head)
	if err != nil || !isOwn {
		return Memo{}
	}
	began, err := retain.TimeOf(w.Facts(), m.since)
	if err != nil || w.CommitTime().Sub(began) >= MemoLifetime || json.Unmarshal(encoded, body) != nil {
		return Memo{}
	}
	return m
}

// WriteMemo replaces a job's memo by one at the view's position. earlier is the memo that it builds on, or the zero value.
// It does nothing in a read-only ledger. A failure only makes the next run slower, so it is logged.
func (w *View) WriteMemo(job string, earlier Memo, body any) {
	l := w.ledger
	if l.ReadOnly.Text != "" {
		return
	}
	m := Memo{Seq: w.pos, since: earlier.since}
	if earlier.Seq == 0 {
		m.since = w.pos
	}
	text, err := w.memoText(m, body)
	if err == nil {
		l.writingMemo.Lock()
		err = cmp.Or(l.Dir.Sweep(MemoFolder), l.Dir.Replace(MemoFolder+"/"+job, text))
		l.writingMemo.Unlock()
	}
	if err != nil {
		l.Options.Logger.Warn("a job could not save what it has searched, so its next run is slower", "vault", l.Name, "job", job, "err", err)
	}
}

// DiscardMemos makes each job search everything in its next run.
func (l *Ledger) DiscardMemos() error {
	l.writingMemo.Lock()
	defer l.writingMemo.Unlock()
	return l.Dir.DiscardAll(MemoFolder)
}

func (w *View) memoText(m Memo, body any) ([]byte, error) {
	head, err := w.memoHead(m)
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	text := fmt.Appendf(head, "%s\n", encoded)
	text = fmt.Appendf(text, memoSum, xxhash.Sum64(text))
	if len(text) > maxMemo {
		return nil, fmt.Errorf("the memo would have %d bytes, but the limit is %d", len(text), maxMemo)
	}
	return text, nil
}

// memoHead names a commit line by its leaf hash, which binds the whole history before it.
func (w *View) memoHead(m Memo) ([]byte, error) {
	line, err := w.Record(m.Seq)
	leaf := merkle.LeafHash(line)
	return fmt.Appendf(nil, memoHead, m.Seq, leaf[:], m.since), err
}

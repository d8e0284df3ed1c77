package backup

import (
	"context"
	"crypto/sha256"
	"encoding"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
	"graven/internal/util/iox"
)

// The manifest has the SHA-256 of each file, also of those that grow. To extend such a hash without reading the file
// again, a backup leaves the hash's inner state in the resume file. A state is used only if it gives the hash that the
// manifest has, so a lost, old or damaged resume file only costs time.
const (
	ResumeFile = ".resume"
	resumeHead = "graven-resume 1\n"
	maxResume  = 1 << 20

	// resumeFrom is the size in bytes of log and open blocks below which every backup verifies them again.
	resumeFrom = 1 << 20
)

// hashStates are inner states of SHA-256, by the names of files.
type hashStates map[string][]byte

func stateOf(h hash.Hash) []byte {
	state, _ := h.(encoding.BinaryMarshaler).MarshalBinary() // it cannot fail for SHA-256
	return state
}

// resumed returns the hash that has taken the bytes of a file, or nil if the state is not that of those bytes.
func (s hashStates) resumed(f backedUp) hash.Hash {
	h := sha256.New()
	if h.(encoding.BinaryUnmarshaler).UnmarshalBinary(s[f.Name]) != nil || record.ID(h.Sum(nil)) != f.Hash {
		return nil
	}
	return h
}

func (s hashStates) text() []byte {
	text := []byte(resumeHead)
	for _, name := range slices.Sorted(maps.Keys(s)) {
		text = fmt.Appendf(text, "%x  %s\n", s[name], name)
	}
	return text
}

func readHashStates(dir fsx.Dir) hashStates {
	text, err := dir.ReadFile(ResumeFile, maxResume)
	lines, ok := strings.CutPrefix(string(text), resumeHead)
	if err != nil || !ok {
		return nil
	}
	s := hashStates{}
	for line := range strings.Lines(lines) {
		state, name, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  ")
		s[name], _ = hex.DecodeString(state) // resumed refuses what is wrong
	}
	return s
}

// saveHashStates writes the resume file for a backup that has just been finished.
func (t *backupDir) saveHashStates(p *backupPlan) error {
	bytes := int64(0)
	for i := range p.files {
		if isAppended(p.files[i].Name) {
			bytes += p.files[i].Size
		}
	}
	if bytes < t.resumeFrom || maps.EqualFunc(p.states, readHashStates(t.dir), slices.Equal) {
		return nil
	}
	return t.dir.Replace(ResumeFile, p.states.text())
}

func isAppended(name string) bool {
	return strings.HasPrefix(name, "log/") || strings.HasPrefix(name, "blocks/open/")
}

// earlierBackup is a backup whose bytes the next one does not read again, neither there nor in the vault.
type earlierBackup struct {
	*Manifest
	states hashStates
}

// tail is what a growing file has gained since the earlier backup.
type tail struct {
	from  int64
	sum   func() hash.Hash        // returns the hash of the bytes before it
	write func(w io.Writer) error // puts out the bytes after them
}

func (e *earlierBackup) tail(had backedUp, write func(w io.Writer) error) *tail {
	return &tail{from: had.Size, sum: func() hash.Hash { return e.states.resumed(had) }, write: write}
}

// resumeLog lets the log's reader begin after the earlier backup, and returns the block records before that. It reports
// false if that is not possible. Reading everything then shows whether the vault is damaged or has another history.
func (p *backupPlan) resumeLog(l *logscan.LogReader, e *earlierBackup) (blocks []record.Block, ok bool) {
	w, size := p.v.View(), e.head.Size
	if e.vault != p.v.Ledger().Genesis.Vault || size > w.Size() {
		return nil, false
	}
	var from logscan.Resumption
	for _, f := range e.Files {
		if first, isLog := journal.ParseName(strings.TrimPrefix(f.Name, "log/")); isLog {
			from.Parts, from.Sum = append(from.Parts, logscan.LogPart{First: first, Size: f.Size, Hash: f.Hash}), e.states.resumed(f)
		}
	}
	var treeErr, lineErr error
	from.Tree, treeErr = merkle.ReadTree(size, w.Hashes())
	from.Commit, lineErr = w.Record(size - 1)
	if from.Sum == nil || treeErr != nil || lineErr != nil || from.Tree.Root() != e.head.Root {
		return nil, false
	}
	if blocks, ok = p.earlierBlocks(e); !ok || l.Resume(p.v.Ledger().Genesis, from) != nil {
		return nil, false
	}
	l.Roots[size] = e.head.Root
	return blocks, true
}

// earlierBlocks returns the block records of the earlier backup. They come from derived files, so it compares them with
// the manifest.
func (p *backupPlan) earlierBlocks(e *earlierBackup) (blocks []record.Block, ok bool) {
	list, named := p.v.View().BlockList(), map[record.ID]bool{}
	defer list.Close()
	for b, err := range list.From(0) {
		if err == nil && b.Seq >= e.head.Size {
			break
		}
		if err != nil || !e.lists(b.Block) && !list.Confirms(b) {
			return nil, false
		}
		blocks, named[b.ID] = append(blocks, b.Block), true
	}
	return blocks, !slices.ContainsFunc(e.Files, func(f backedUp) bool {
		id, isStub := block.ParseStubFile(f.Name)
		return isStub && !named[id] || f.Name == "" && !named[f.Hash]
	})
}

// lists reports whether the backup has a block or its stub.
func (e *earlierBackup) lists(b record.Block) bool {
	if had, listed := e.File(SealedBlock(b.ID)); listed {
		return had.Size == int64(b.Size)
	}
	_, listed := e.File(block.StubFile(b.ID))
	return listed
}

// resumeBlock plans an open block by reading only its new frames. It reports false if that is not possible.
func (p *backupPlan) resumeBlock(ctx context.Context, w *vaultdir.OpenWalk, e *earlierBackup) (planned, bool) {
	had, listed := e.File(w.Name)
	sum, size := e.states.resumed(had), p.v.Ledger().Blocks.OpenSize(strings.TrimPrefix(w.Name, "blocks/open/"))
	if !listed || sum == nil || size < had.Size || w.CopyRange(iox.ContextWriter(ctx, sum), had.Size, size) != nil {
		return planned{}, false
	}
	f := p.walked(w, sum, size)
	f.tail = e.tail(had, func(to io.Writer) error { return w.CopyRange(to, had.Size, size) })
	return f, true
}

// appendTail writes what a file has gained after the bytes that the earlier backup has. size is the file's length there.
func (t *backupDir) appendTail(ctx context.Context, f *planned, size int64) (written int64, err error) {
	out, err := t.dir.Append(f.Name, true)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	sum := f.tail.sum()
	err = f.tail.write(iox.ContextWriter(ctx, io.MultiWriter(sum, io.NewOffsetWriter(out, f.tail.from), f.pass)))
	if got := record.ID(sum.Sum(nil)); err == nil && got != f.Hash {
		err = f.explain(got)
	}
	if err == nil && size > f.Size { // only if needed: some FAT drivers cannot truncate
		err = out.Truncate(f.Size)
	}
	if err == nil {
		err = out.Sync()
	}
	if err != nil { // the manifest says how much of the file counts, so this may fail too
		err = errors.Join(err, out.Truncate(f.tail.from))
	}
	return f.Size - f.tail.from, err
}

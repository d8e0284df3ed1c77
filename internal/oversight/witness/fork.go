package witness

import (
	"errors"

	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
)

// forkFolder is in a log's folder if the log has shown two histories. Of the first such pair, and of
// the one that went furthest since, it has what a client keeps too (docs/operate/server.md):
//
//	first.known     the signed checkpoint that this witness had cosigned
//	first.proof     shows, under another signed checkpoint, that the log had another root at that size
//	newest.known    the same, if there was more
//	newest.proof
const forkFolder = "fork"

// keepFork keeps what shows that a log has two histories. The caller holds l.mu.
func (w *Witness) keepFork(l *watched, last *taken, shown proof.ConsistencyProof, head proof.Checkpoint) {
	folder := l.folder + "/" + forkFolder
	var err error
	switch {
	case !l.forked.Load():
		err = w.dir.PublishFolder(folder, func(d fsx.Disk) error {
			dir := fsx.NewDir(d, fsx.Rules{{Pattern: "first.*", Verbs: fsx.Publish}})
			return errors.Join(dir.PublishBytes("first.known", last.note), dir.PublishBytes("first.proof", shown.Encode()))
		})
	case head.Size > l.forkSize:
		err = errors.Join(w.dir.Replace(folder+"/newest.known", last.note), w.dir.Replace(folder+"/newest.proof", shown.Encode()))
	default:
		return // it was seen before, or another one that went further
	}
	if err == nil {
		l.forkSize = head.Size
		l.forked.Store(true)
	}
	w.log.Error("a log has signed two histories; warn everyone who relies on it, and show them the evidence",
		"log", l.origin, "size", last.head.Size, "root", last.head.Root, "other root", shown.Root, "evidence", folder, "kept", err == nil, "error", err)
}

package vaultdir

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/storepath"
	"graven/internal/storage/fsx"
)

// A mirror is a vault's folder without private keys that a sync fills from the vault
// itself or from another mirror of it. It has the same log, blocks, tiles and index,
// byte by byte, and the checkpoint of its source; it signs nothing
// (docs/decisions/0016).
const (
	MirrorFile   = storepath.Mirror     // one line for people; that it is there makes the vault a mirror
	IncomingFile = "meta/host/incoming" // the checkpoint that the last sync went to
	ForkFolder   = "meta/host/fork"     // pairs of checkpoints that contradict each other
	newestFork   = ForkFolder + "/newest.txt"
)

// SaveFork keeps the evidence of one. The file's name follows from what is in it. One
// saveFork is evidence enough, and a forked source that goes on has a new checkpoint at
// each sync: of those behind the first only the newest is kept.
func SaveFork(dir fsx.Dir, vault string, mine []byte, shown proof.ConsistencyProof) error {
	source := shown.Checkpoint
	const rule = "--------\n"
	var text bytes.Buffer
	text.WriteString("Two signed checkpoints of one log, of which none extends the other.\nThe mirror had:\n" + rule)
	text.Write(mine)
	text.WriteString(rule + "The source has:\n" + rule)
	text.Write(source)
	text.WriteString(rule + "And this proves what its tree was at a size that the mirror has:\n" + rule)
	text.Write(shown.Encode())
	text.WriteString(rule)
	name := ForkFolder + "/" + record.IDOf(text.Bytes()).Hex()[:16] + ".txt"
	kept, err := dir.ReadDir(ForkFolder)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	switch {
	case err != nil:
	case slices.ContainsFunc(kept, func(e fsx.Entry) bool { return ForkFolder+"/"+e.Name == name }):
		// the same one again
	case len(kept) == 0:
		err = dir.PublishBytes(name, text.Bytes())
	default:
		name = newestFork
		err = dir.Replace(name, text.Bytes())
	}
	return errors.Join(&base.ForkError{Vault: vault, Mirror: mine, Source: source, File: name}, err)
}

// ReadMirror says of what a vault is a mirror, for people; empty: it is none.
func ReadMirror(dir fsx.Dir) (string, error) {
	b, err := dir.ReadFile(MirrorFile, 64<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if text := strings.TrimSpace(string(b)); text != "" {
		return text, nil
	}
	return "an unknown vault (" + MirrorFile + " is empty)", nil
}

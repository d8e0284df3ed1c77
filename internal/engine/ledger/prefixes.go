package ledger

import (
	"bytes"

	"graven/internal/engine/vaultdir"
	"graven/internal/storage/block"
)

// PrefixesFile says where the part of each open block ends that the index covers (docs/format.md §16).
const PrefixesFile = "meta/host/prefixes"

// maxPrefixesFile has space for more than 100,000 classes.
const maxPrefixesFile = 32 << 20

// savePrefixes writes [PrefixesFile] for the last border, unless the file says that already. The open blocks must
// be synced. A crash leaves the old file or the new one, and either is compared with the index before it is used.
func (l *Ledger) savePrefixes(partial partialRun) (err error) {
	text := partial.prefixes
	if !partial.exists() {
		text, err = l.indexedPrefixes()
	}
	if err != nil || text == nil { // an older file matches no mark
		return err
	}
	if old, err := l.Dir.ReadFile(PrefixesFile, maxPrefixesFile); err == nil && bytes.Equal(old, text) {
		return nil
	}
	return l.Dir.Replace(PrefixesFile, text)
}

// indexedPrefixes returns the text of [PrefixesFile] for the end of the index, or nil if there are no prefixes.
func (l *Ledger) indexedPrefixes() ([]byte, error) {
	entered, err := l.Index.Entered()
	if err != nil {
		return nil, err
	}
	prefixes := block.Prefixes(l.Blocks, markOf(entered))
	if len(prefixes) == 0 {
		return nil, nil
	}
	return block.AppendPrefixes(nil, l.Genesis.Vault, prefixes), nil
}

// skipPrefixes lets the open blocks be loaded from where the index ends. Whatever is wrong with the file only makes
// them load from the start. So does a crash: recovery compares the write-ahead log with all that a block holds.
func (l *Ledger) skipPrefixes() {
	if l.recovering() {
		return
	}
	text := l.Startup.saved.prefixes
	if text == nil {
		text, _ = l.Dir.ReadFile(PrefixesFile, maxPrefixesFile) // what is not read does not parse
	}
	prefixes, err := block.ParsePrefixes(text, l.Genesis.Vault)
	if err != nil {
		return
	}
	if entered, err := l.Index.Entered(); err == nil {
		block.SkipPrefixes(l.Blocks, markOf(entered), prefixes)
	}
}

// recovering reports whether the vault is being opened for writing after a crash.
func (l *Ledger) recovering() bool {
	if l.Options.ReadOnly {
		return false
	}
	_, clean := vaultdir.ReadClean(l.Dir)
	return !clean
}

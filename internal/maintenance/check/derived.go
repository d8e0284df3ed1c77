package check

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/rescue"
	"graven/internal/storage/valueindex"
)

// lookBefore remembers which derived files there are.
func (c *checker) lookBefore() {
	mark, clean := vaultdir.ReadClean(c.dir)
	if clean { // a crash may honestly leave less of them
		c.formerIndex = append(c.namesBelow("index"), c.namesBelow("state")...)
		for _, folder := range valueindex.Folders() {
			c.formerIndex = append(c.formerIndex, c.namesBelow(folder)...)
		}
	}
	c.formerTiles, c.tilesTo = c.namesBelow("tile"), max(mark, vaultdir.CheckpointSize(c.dir))
}

// namesBelow lists the files below a folder. What cannot be read has none.
func (c *checker) namesBelow(folder string) []string {
	names := []string{}
	_ = c.dir.FilesBelow(folder, func(name string) { names = append(names, name) })
	slices.Sort(names)
	return names
}

// sayLost lists the files of index and state that were missing before the open, which
// makes them again without a word. Where all are missing they are one finding.
func (c *checker) sayLost(folder string) {
	if c.formerIndex == nil {
		return
	}
	names := c.namesBelow(folder)
	was := func(name string) bool { return slices.Contains(c.formerIndex, name) }
	if lost := len(names); lost > 0 && !slices.ContainsFunc(c.formerIndex, func(f string) bool { return strings.HasPrefix(f, folder+"/") }) {
		c.mended(folder, fmt.Sprintf("the directory had no files; %d were rebuilt", lost))
		return
	}
	for _, name := range names {
		if folder == "index" && !was(name) { // sets of pages have other names when they come again
			c.mended(name, "the file was missing")
		}
	}
}

// checkLostTiles says which tiles the open had to write although they had been
// written. Where nothing was written they are missed by nobody: a reader takes
// the hashes from the log.
func (c *checker) checkLostTiles() {
	if c.formerTiles == nil {
		return
	}
	var lost []string
	size := min(c.tilesTo, c.report.Size)
	for level := uint8(0); merkle.FullTiles(level, size) > 0; level++ {
		for n := range merkle.FullTiles(level, size) {
			name := merkle.TileID{Level: level, Index: n}.Path()
			if _, there := slices.BinarySearch(c.formerTiles, name); !there {
				lost = append(lost, name)
			}
		}
	}
	switch {
	case len(lost) == 0:
	case c.live == nil:
		c.note("%d tiles are missing, the first is %s; the next command that writes rebuilds them", len(lost), lost[0])
	case len(lost) == 1:
		c.mended(lost[0], "the file was missing; it was rebuilt")
	default:
		c.mended("tile", fmt.Sprintf("%d tiles were missing, the first was %s; they were rebuilt", len(lost), lost[0]))
	}
}

// mended notes a derived file that was not as it should be and now is.
func (c *checker) mended(name, what string) {
	c.add(base.Finding{File: name, Offset: -1, What: what, Mended: true})
}

// derived compares a derived file with what it must be, and with Rebuild, or if
// always, makes it again where the log is whole and the vault can be written.
func (c *checker) derived(name string, want []byte, always bool) {
	if c.live != nil {
		_, resume := c.live.PausePublishing()
		defer resume()
		if c.live.Closed() {
			return // the files may be another process's by now
		}
	}
	c.compare(name, want, always)
}

// derivedNow is derived for a file that follows the log's end: it is left alone if
// the log has grown since.
func (c *checker) derivedNow(name string, want []byte, always bool) {
	if c.live == nil {
		if c.limit == base.NoLimit || c.mirror != nil && !c.mirror.Ledger().Startup.Longer && c.mirror.Ledger().Journal.Next() == c.limit {
			c.compare(name, want, always)
		}
		return
	}
	defer c.live.PauseWriting()()
	if !c.live.Closed() && c.live.Ledger().Journal.Next() == c.limit {
		c.compare(name, want, always)
	}
}

// compare is derived for who holds what keeps the file as it is.
func (c *checker) compare(name string, want []byte, always bool) {
	got, err := c.dir.ReadFile(name, vaultdir.MaxSetAside)
	if err == nil && bytes.Equal(got, want) {
		return
	}
	f := base.Finding{File: name, Offset: -1, What: "the file does not match the log and blocks"}
	if errors.Is(err, fs.ErrNotExist) {
		f.What = "the file is missing"
	} else if err != nil {
		f = base.Findingf(f.File, -1, "%v", err)
	}
	if v := cmp.Or(c.live, c.mirror); v != nil && c.broken == base.NoLimit && (always || c.opts.Rebuild) {
		if err := vaultdir.ReplaceDerived(v.Ledger().Dir, name, got, want); err != nil {
			f.NotRepaired("rebuilt", err)
		} else {
			f.Mended = true
		}
	}
	c.add(f)
}

// checkRescue looks whether the vault can still be read without the program. An
// older or newer program writes other texts, so another is no damage; a rebuild
// writes those of this program.
func (c *checker) checkRescue() error {
	readme, script := rescue.Files()
	c.checkText("README.txt", readme)
	c.checkText("rescue.sh", script)
	return nil
}

func (c *checker) checkText(name string, want []byte) {
	got, err := c.dir.ReadFile(name, vaultdir.MaxSetAside)
	if !c.opts.Rebuild && err == nil && rescue.IsEarlier(got) {
		return // it still reads every vault without retention
	}
	if !c.opts.Rebuild && err == nil && !bytes.Equal(got, want) {
		c.note("%s differs from the script that this version of the program writes; do not run it unless you know where it came from; %s replaces it", name, notice.Run("graven rebuild"))
		return
	}
	c.derived(name, want, false)
}

// discardMemos is the rebuild of the memos. Only the job that has written one can repeat its search.
func (c *checker) discardMemos() {
	if !c.opts.Rebuild || c.live == nil {
		return
	}
	if err := c.live.Ledger().DiscardMemos(); err != nil {
		c.add(base.Findingf(ledger.MemoFolder, -1, "it could not be removed: %v", err))
	}
}

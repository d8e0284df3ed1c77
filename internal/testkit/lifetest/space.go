package lifetest

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"graven/internal/testkit/lifetest/model"
)

const (
	page = 4096
	// maxCopyCost bounds what the copy of a survivor takes besides its file: a line of the log, and perhaps a folder.
	maxCopyCost = 256 + page
)

// blockFile is what the first lines of a file in the folder of blocks say (docs/format.md §5 and §28).
type blockFile struct {
	block  string // its class and number, or the id of a block without a number
	isStub bool
	isOwn  bool // the block has no number, as a copy has none
	space  int
}

// blockFiles returns the blocks and stubs by their paths. It returns nil while a server changes them at its own pace.
func (s *site) blockFiles() map[string]blockFile {
	if s.server != nil {
		return nil
	}
	files := map[string]blockFile{}
	for name, text := range s.readFiles(filepath.Join(s.vaultFolder(), "blocks")) {
		f := blockFile{isStub: strings.HasPrefix(text, "graven-stub "), space: (len(text) + page - 1) / page * page}
		if f.isStub {
			_, text, _ = strings.Cut(text, "\n")
		}
		header, _, _ := strings.Cut(text, "\n")
		if !strings.HasPrefix(header, "graven-block ") {
			continue
		}
		f.block, f.isOwn = header, len(strings.Fields(header)) == 4
		if f.isOwn {
			f.block = strings.TrimSuffix(filepath.Base(name), filepath.Ext(name))
		}
		files[name] = f
	}
	return files
}

// compareSpace requires that a disposal reports the space of the files that went, less that of their stubs and copies.
func (s *site) compareSpace(report plan, before map[string]blockFile) {
	if before == nil {
		return
	}
	gained, copies := 0, 0
	earlier := slices.Collect(maps.Values(before))
	for name, f := range s.blockFiles() {
		if _, existed := before[name]; existed || !f.isStub && !f.isOwn {
			continue
		}
		gained -= f.space
		if !f.isStub {
			copies++
		} else if i := slices.IndexFunc(earlier, func(o blockFile) bool { return o.block == f.block }); i >= 0 {
			gained += earlier[i].space
		}
	}
	rounding := page // the note of the shred may have begun a page of an open block
	for _, b := range report.Disposed {
		if b.Moved == 0 {
			rounding += 2 * page
		}
	}
	if report.Freed < gained-copies*maxCopyCost-rounding || report.Freed > max(0, gained+rounding) {
		s.t.Fatalf("the disposal reports %d bytes freed, but its files take %d less, with %d copies\n%v", report.Freed, gained, copies, report)
	}
	if report.Freed > 0 {
		s.counts["freed space"]++
	}
}

// compareBytes requires that a report has the bytes of the versions that were readable, and are now erased. It may have more
// only if it has more values, such as companions.
func (s *site) compareBytes(report plan, readable []*model.Version) {
	if report.Shred != nil {
		report.Shredded = report.Shred.Shredded
	}
	var shredded, disposed []*model.Version
	for _, v := range readable {
		if v.Shredded {
			shredded = append(shredded, v)
		} else if v.State == model.Erased {
			disposed = append(disposed, v)
		}
	}
	values, bytes := 0, 0
	for _, k := range report.Shredded {
		values, bytes = values+k.Values, bytes+k.Bytes
	}
	if want := s.model.StoredBytes(shredded); bytes < want || values == len(shredded) && bytes != want {
		s.t.Fatalf("the report shreds %d values with %d bytes, but the model has %d with %d", values, bytes, len(shredded), want)
	}
	bytes = 0
	for _, b := range report.Disposed {
		bytes += b.Bytes
	}
	if want := s.model.StoredBytes(disposed); bytes < want {
		s.t.Fatalf("the report disposes of %d bytes, but the model has %d", bytes, want)
	}
}

package port

import (
	"bytes"
	"encoding/binary"

	"graven/internal/storage/fsx"
)

// StatBytes is the length of the output of OpStat: the flags, and the size in 8 bytes.
const StatBytes = 9

// The flags of a name, in the output of OpStat and OpList.
const (
	flagRegular = 1 << iota
	flagFolder
	flagPrivate
)

func flag(set bool, bit byte) byte {
	if set {
		return bit
	}
	return 0
}

// PutStat writes the output of OpStat. out must have [StatBytes] bytes.
func PutStat(out []byte, info fsx.Info) {
	out[0] = flag(info.Regular, flagRegular) | flag(info.Dir, flagFolder) | flag(info.Private, flagPrivate)
	if !info.Regular {
		info.Size = 0
	}
	binary.BigEndian.PutUint64(out[1:], uint64(info.Size))
}

func parseStat(p []byte) fsx.Info {
	return fsx.Info{
		Size:    int64(binary.BigEndian.Uint64(p[1:])),
		Regular: p[0]&flagRegular != 0, Dir: p[0]&flagFolder != 0, Private: p[0]&flagPrivate != 0,
	}
}

// MinPage is the shortest output buffer for OpList. It holds any one entry.
const MinPage = 1 + 1 + MaxName + 1

// PutPage writes as many entries as fit into out, and returns the length of the page. A page is
// one byte that is 1 if more entries follow, and then for each entry its flags, its name and a
// zero byte. out must have at least [MinPage] bytes.
func PutPage(out []byte, entries []fsx.Entry) int {
	page := append(out[:0], 0)
	for _, e := range entries {
		if len(page)+len(e.Name)+2 > len(out) {
			page[0] = 1
			break
		}
		page = append(page, flag(e.Regular, flagRegular)|flag(e.Dir, flagFolder))
		page = append(append(page, e.Name...), 0)
	}
	return len(page)
}

// appendPage appends the entries of a page. Names must rise, so a listing always ends.
func appendPage(list []fsx.Entry, page []byte) (_ []fsx.Entry, more bool, err error) {
	if len(page) == 0 || page[0] > 1 || len(page) == 1 && page[0] == 1 {
		return nil, false, ErrMessage
	}
	for rest := page[1:]; len(rest) > 0; {
		name, next, ok := bytes.Cut(rest[1:], []byte{0})
		if !ok || len(name) == 0 || len(list) > 0 && string(name) <= list[len(list)-1].Name {
			return nil, false, ErrMessage
		}
		list = append(list, fsx.Entry{Name: string(name), Regular: rest[0]&flagRegular != 0, Dir: rest[0]&flagFolder != 0})
		rest = next
	}
	return list, page[0] == 1, nil
}

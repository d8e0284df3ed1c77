package groups

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// word is what a line of the log begins with.
type word uint8

const (
	start word = iota + 1
	cut
	state
	entry
	again
	commit
	whole
	gone
)

var words = [...]string{start: "start", cut: "cut", state: "state", entry: "entry", again: "again", commit: "commit", whole: "whole", gone: "gone"}

// kind says for whom an entry is.
type kind uint8

const (
	forAbove   kind = iota // data of the layer above; none: the first entry of a term
	forMembers             // a change of members
)

var kinds = [...]string{forAbove: "data", forMembers: "members"}

// item is one line of the log with the bytes that belong to it.
type item struct {
	word    word
	group   GroupID
	index   uint64 // start, cut, entry, again, commit
	term    uint64 // start, cut, entry, again: of the entry at index; state: of the node
	vote    NodeID // state
	kind    kind   // entry, again
	members Members
	data    []byte // start, cut, entry, again; nil if there is none
	height  uint64 // of the frame that holds it
}

// errLine says that a line is none of this version.
var errLine = errors.New("unknown line in the Raft log; a newer version may have written it")

// append appends the line.
func (it *item) append(dst []byte) []byte {
	dst = append(dst, words[it.word]...)
	number := func(n uint64) { dst = strconv.AppendUint(append(dst, ' '), n, 10) }
	number(uint64(it.group))
	switch it.word {
	case start, cut:
		number(it.index)
		number(it.term)
		for _, list := range it.members.lists() {
			dst = appendList(append(dst, ' '), *list)
		}
		number(uint64(len(it.data)))
	case state:
		number(it.term)
		number(uint64(it.vote))
	case entry, again:
		number(it.index)
		number(it.term)
		dst = append(append(dst, ' '), kinds[it.kind]...)
		number(uint64(len(it.data)))
	case commit:
		number(it.index)
	}
	return append(dst, '\n')
}

// parseItem reads a line without its newline, and says how many bytes of data belong to it. It
// accepts exactly what append writes.
func parseItem(line []byte) (it item, size uint64, err error) {
	fields := strings.Split(string(line), " ")
	for w, name := range words {
		if name == fields[0] {
			it.word = word(w)
		}
	}
	wrong := fmt.Errorf("%w: %.80q", errLine, line)
	wanted := [...]int{start: 9, cut: 9, state: 4, entry: 6, again: 6, commit: 3, whole: 2, gone: 2}
	if it.word == 0 || len(fields) != wanted[it.word] {
		return item{}, 0, wrong
	}
	number := func(i int) (n uint64) {
		n, e := strconv.ParseUint(fields[i], 10, 64)
		err = errors.Join(err, e)
		return n
	}
	it.group = GroupID(number(1))
	switch it.word {
	case start, cut:
		it.index, it.term, size = number(2), number(3), number(8)
		for i, list := range it.members.lists() {
			ids, e := parseList(fields[4+i])
			*list, err = ids, errors.Join(err, e)
		}
	case state:
		it.term, it.vote = number(2), NodeID(number(3))
	case entry, again:
		it.index, it.term, size = number(2), number(3), number(5)
		if fields[4] == kinds[forMembers] {
			it.kind = forMembers
		}
	case commit:
		it.index = number(2)
	}
	if err != nil {
		return item{}, 0, wrong
	}
	// The length of the data is written, not the data: let it stand for them.
	probe := it.append(make([]byte, 0, len(line)+1))
	probe = probe[:len(probe)-1]
	if it.word == start || it.word == cut || it.word == entry || it.word == again {
		probe = strconv.AppendUint(probe[:len(probe)-1], size, 10)
	}
	if !bytes.Equal(probe, line) {
		return item{}, 0, wrong
	}
	return it, size, nil
}

// parseItems reads the lines of a frame and cuts the payload into what belongs to them. The
// items' data are copies.
func parseItems(lines, payload []byte, height uint64) ([]*item, error) {
	var items []*item
	for line := range bytes.Lines(lines) {
		line, ok := bytes.CutSuffix(line, []byte("\n"))
		if !ok {
			return nil, fmt.Errorf("%w: %.80q is not terminated", errLine, line)
		}
		it, size, err := parseItem(line)
		if err != nil {
			return nil, err
		}
		if size > uint64(len(payload)) {
			return nil, fmt.Errorf("%w: %.80q requires %d bytes, but %d are left", errLine, line, size, len(payload))
		}
		if size > 0 {
			it.data, payload = bytes.Clone(payload[:size]), payload[size:]
		}
		it.height = height
		items = append(items, &it)
	}
	if len(payload) > 0 {
		return nil, fmt.Errorf("%w: %d bytes do not belong to any line", errLine, len(payload))
	}
	return items, nil
}

package ledger

import (
	"graven/internal/engine/rules"
	"graven/internal/format/record"
)

// FinishOps gives the full op lines for the lines of a request and the links that the committer
// found, and the same bytes joined, each line with its newline.
func FinishOps(lines [][]byte, chain []rules.Link) (full [][]byte, joined []byte) {
	room := 0
	for i, line := range lines {
		room += len(line) + len(`,"prev":0,"skip":0,"n":1`+"\n")
		if chain[i].N > 1 {
			room += 3 * 19 // more digits, at most
		}
	}
	full, joined = make([][]byte, len(lines)), make([]byte, 0, room)
	for i, line := range lines {
		start, l := len(joined), chain[i]
		joined = record.FinishOp(joined, line, l.Prev, l.Skip, l.N)
		full[i] = joined[start:len(joined):len(joined)]
		joined = append(joined, '\n')
	}
	return full, joined
}

package verifier

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/sql/proven"
)

// proverLies are told of an honest log, with hashes that are right.
var proverLies = strings.Fields("stale claim hidden closed spelling varint surplus twice twice twice tag both moment older spaces limit group rows rows rows")

// proofs has a maker for each kind of file.
var proofs = []func(*ledger) string{
	(*ledger).proveRecord, (*ledger).proveKey, (*ledger).proveKey, (*ledger).proveChain, (*ledger).proveChain, (*ledger).proveRange, (*ledger).proveRange,
	(*ledger).proveOp, (*ledger).proveSigned, (*ledger).proveHandover, (*ledger).proveTransition, (*ledger).proveTransition, (*ledger).proveRows,
	func(l *ledger) string { return l.proveConsistency(1+l.IntN(len(l.lines)), len(l.lines), l.note) },
}

// shownBy has the proofs for those lies of a log that few kinds of file show.
var shownBy = map[string][]func(*ledger) string{
	"document": {(*ledger).proveRows},
	"member":   {(*ledger).proveRows},
	"holders":  {(*ledger).proveHandover},
	"usurper":  {(*ledger).proveHandover},
	"signers":  {(*ledger).proveHandover, (*ledger).proveHandover},
	"number":   {(*ledger).proveHandover},
	"origin":   {(*ledger).proveHandover, (*ledger).proveSigned},
	"note":     {(*ledger).proveRecord},
}

func (l *ledger) file(claim, subject, body string, seqs ...int) string {
	if l.lies("claim") {
		claim = pick(l.dice, "present", "absent", "past", "history", "list", "count")
	}
	if strings.Contains(body, "\nthen ") && l.lies("twice") { // the true commit may stand there as well
		body = strings.Replace(body, `"epoch":0`, `"epoch":1`, 1)
	}
	if strings.Contains(subject, `"time"`) && l.lies("both") {
		subject = strings.Replace(subject, `"time"`, `"at":1,"time"`, 1)
	}
	head := "graven-proof 1\nclaim " + claim + "\nsubject " + subject + "\n" + body
	return fmt.Sprintf("%ssum %.8x\n%s\n%s", head, sum(head), merkle.TileText(l.tree.path(seqs...)), l.note)
}

func (l *ledger) proveRecord() string {
	seq := l.IntN(len(l.lines))
	return string(proof.EncodeRecordProof([]byte(l.lines[seq]), uint64(seq), l.tree.path(seq), []byte(l.note)))
}

func (l *ledger) proveConsistency(old, size int, note string) string {
	path := must(merkle.ConsistencyProof(uint64(old), uint64(size), l.tree))
	return string(proof.ConsistencyProof{Size: uint64(old), Root: merkle.RootOf(l.tree[:old+min(0, l.off("older"))]), Path: path, Checkpoint: []byte(note)}.Encode())
}

func (l *ledger) newest() int {
	if l.lies("stale") {
		return pick(l.dice, l.commits...)
	}
	return len(l.lines) - 1
}

func (l *ledger) spaceLines(commit int, open ...byte) string {
	if l.lies("spaces") {
		open = nil
	}
	return tagged("space ", l.states[commit].lines(open...)...)
}

// search returns the lines from op to commit, and the claim that they make.
func (l *ledger) search(key string, commit int) (lines, claim string) {
	claim = "absent"
	if n, path := l.states[commit][key[0]], ""; n != nil && !l.lies("spaces") {
		for n.left != nil {
			next, sibling := n.right, n.left
			if key < n.key {
				next, sibling = sibling, next
			}
			path, n = path+sibling.closed()+l.word(n.key, key), next
		}
		lines = tagged("leaf ", b64(fixed(0x10+l.off("tag"), 1)+n.leafBytes()[1:]))
		if (n.key == key) != l.lies("hidden") {
			lines, path = tagged("op ", n.op), varint(n.seq)+varint(n.created)+path
			if n.live > 0 {
				claim = "present"
			}
		}
		lines += tagged("path ", b64(path))
	}
	return lines + l.spaceLines(commit, key[0]) + tagged("commit ", l.lines[commit]), claim
}

func (l *ledger) proveKey() string {
	key, commit := pick(l.dice, storedKeys...), l.newest()
	lines, claim := l.search(key, commit)
	return l.file(claim, record.FormatSubject(key[0], []byte(key[1:])), lines, commit)
}

// moment is now, a position or a time, with the records that show it.
type moment struct {
	record.Moment
	at    int
	lines string
	seqs  []int
}

func (l *ledger) moment() (m moment) {
	switch l.IntN(3) {
	case 0:
		m.at = 1 + l.IntN(len(l.lines)-2)
		m.At = uint64(m.at + 2*max(0, l.off("moment")))
	case 1:
		m.at = 1 + 2*l.IntN((len(l.lines)-1)/2)
		m.Time, m.seqs = clock(m.at+2*l.off("moment")), []int{m.at + min(0, l.off("moment")), m.at + 1}
		m.lines = tagged("then ", l.lines[m.seqs[0]]) + tagged("after ", l.lines[m.at+1])
	}
	return m
}

func (l *ledger) evidence(seq, op int) string {
	lines := tagged("record ", l.lines[seq])
	if t := l.txs[seq]; t.wide {
		lines += fmt.Sprintf("wide %d %s\n", op, t.ops[op])
		if len(t.ops) > 1 {
			lines += tagged("siblings ", b64(string(merkle.TileBytes(leavesOf(t.ops).path(op)))))
		}
	}
	return lines
}

func (l *ledger) proveChain() string {
	key, commit, m := pick(l.dice, "ka", pick(l.dice, storedKeys...)), l.newest(), l.moment()
	lines, _ := l.search(key, commit)
	claim, at := pick(l.dice, "past", "history"), m.at
	if at == 0 {
		claim, at = "history", commit
	}
	seqs := append([]int{0}, l.versions[key]...)
	for n := len(seqs) - 1; n > 1 && seqs[1] <= at && (seqs[n] > at || claim == "history"); {
		if j := int(record.J(uint64(n))); seqs[j] > at {
			n = j
		} else {
			n = max(1, n-1+min(0, l.off("older")))
		}
		m.lines, m.seqs = m.lines+l.evidence(seqs[n], slices.Index(l.txs[seqs[n]].keys, key)), append(m.seqs, seqs[n])
	}
	return l.file(claim, record.FormatSubjectAt(key[0], []byte(key[1:]), m.Moment), lines+m.lines, append(m.seqs, commit)...)
}

func (l *ledger) proveRange() string {
	bound := func() []byte {
		key := pick(l.dice, storedKeys...)[1:]
		return pick(l.dice, nil, nil, nil, nil, []byte(key), []byte(key[:1]))
	}
	s := record.RangeSubject{Space: pick(l.dice, storedKeys...)[0], Prefix: bound(), From: bound(), To: bound()}
	claim := pick(l.dice, "list", "list", "count")
	if claim == "list" {
		s.Limit, s.Reverse, s.Compact = l.Uint64N(4), l.IntN(2) == 0, l.IntN(2) == 0
	}
	file, _ := l.list(claim, s, l.moment())
	return file
}

// behind is the least string above all stored keys with the prefix.
func behind(prefix string) string {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return prefix[:i] + fixed(int(prefix[i])+1, 1)
		}
	}
	return strings.Repeat("\xff", 1026)
}

// list returns the proof, and the live keys of the range.
func (l *ledger) list(claim string, s record.RangeSubject, m moment) (file string, keys []string) {
	s.At, s.Time = m.At, m.Time
	commit, space := l.newest(), string([]byte{s.Space})
	if m.at > 0 {
		i, _ := slices.BinarySearch(l.commits, m.at+1)
		commit = l.commits[max(0, i-1+l.off("stale"))]
		m.lines, m.seqs = tagged("next ", l.lines[l.commits[i]])+m.lines, append(m.seqs, l.commits[i])
	}
	c := cut{dice: l.dice, from: space + max(string(s.Prefix), string(s.From)), to: behind(space + string(s.Prefix)), counting: claim == "count", compact: s.Compact}
	if s.To != nil {
		c.to = min(c.to, space+string(s.To))
	}
	top := l.states[commit][s.Space]
	for _, n := range top.leaves() {
		if n.live > 0 && c.from <= n.key && n.key < c.to {
			keys = append(keys, n.key)
		}
	}
	switch limit := int(s.Limit) + l.off("limit"); {
	case limit <= 0 || limit > len(keys):
	case s.Reverse:
		c.from = keys[len(keys)-limit]
	default:
		c.to = keys[limit-1] + "\x00"
	}
	lines := l.spaceLines(commit)
	if top != nil {
		if p := c.part(top, space+"\x00", behind(space)); p.closed == 0 {
			if l.lies("surplus") {
				c.lines += tagged("leaf ", b64(top.leaves()[0].leafBytes()))
			}
			lines = c.lines + tagged("tree ", b64(p.bytes)) + l.spaceLines(commit, s.Space)
		}
	}
	return l.file(claim, s.Format(), lines+tagged("commit ", l.lines[commit])+m.lines, append(m.seqs, commit)...), keys
}

func (l *ledger) proveOp() string {
	seq := pick(l.dice, slices.Sorted(maps.Keys(l.txs))...)
	op := l.IntN(len(l.txs[seq].ops))
	return l.file("op", fmt.Sprintf(`{"seq":%d,"op":%d}`, seq, op), l.evidence(seq, op), seq)
}

func (l *ledger) proveSigned() string {
	seq := slices.Sorted(maps.Keys(l.txs))[l.IntN(len(l.txs))&^1]
	lines := tagged("genesis ", l.lines[0]) + tagged("record ", l.lines[seq])
	if t := l.txs[seq]; t.wide != l.lies("hidden") {
		lines += tagged("op ", t.ops...)
	}
	return l.file("signed", fmt.Sprintf(`{"seq":%d}`, seq), lines, 0, seq)
}

func (l *ledger) proveHandover() string {
	return l.file("handover", fmt.Sprintf(`{"number":%d}`, len(l.reigns)-1), l.succession, l.reigns...)
}

func (l *ledger) proveTransition() string {
	var (
		lines, tree string
		seqs        []int
		f           folder
	)
	i, before, written := l.IntN(len(l.commits)), -1, map[byte][]string{}
	if i > 0 {
		before = l.commits[max(0, i-1+min(0, l.off("group")))]
		lines, seqs = tagged("before ", l.lines[before]), []int{before}
	}
	for seq, last := before+1, l.commits[i]+min(0, l.off("group")); seq <= last; seq++ {
		lines, seqs = lines+tagged("record ", l.lines[seq]), append(seqs, seq)
		t := l.txs[seq]
		for j, key := range t.keys {
			if t.wide {
				lines += f.fold(l.dice, t.ops[j])
			}
			if key != "" {
				written[key[0]] = append(written[key[0]], key)
			}
		}
	}
	open := slices.Sorted(maps.Keys(written))
	for _, space := range open {
		tree += l.partial(l.states[before][space], slices.Sorted(slices.Values(written[space])))
	}
	if tree != "" {
		lines += tagged("tree ", b64(tree))
	}
	return l.file("transition", fmt.Sprintf(`{"size":%d}`, before+1), lines+l.spaceLines(before, open...), seqs...)
}

func (l *ledger) proveRows() string {
	m := l.moment()
	if m.at < l.commits[1] {
		m = moment{}
	}
	table := record.RangeSubject{Space: 's', From: []byte(tableKey[1:]), To: []byte(behind(tableKey[1:]))}
	rows := record.RangeSubject{Space: 's', From: []byte(pick(l.dice, "a5 a0 ", "a5 a0 a2 ")), To: []byte(pick(l.dice, "a5 a0!", "a5 a0 a2!"))}
	other := m
	if s := pick(l.dice, &table, &rows); l.lies("rows") {
		bound := []byte(pick(l.dice, "/", "a", "a5 a0", "a5 a0 ", "a5 a0 x", "a5 a0!", "a6"))
		pick(l.dice, func() { s.Limit = 1 }, func() { s.Compact = true }, func() { s.Space = 'q' }, func() { s.To = nil },
			func() { s.From = bound }, func() { s.To = bound }, func() { other = l.moment() })()
	}
	schema, _ := l.list("list", table, m)
	list, keys := l.list("list", rows, other)
	var docs [][]byte
	for _, key := range keys {
		docs = append(docs, []byte(l.values[key]))
	}
	return string(proven.Make([]byte(l.values[tableKey]), docs, []byte(schema), []byte(list)))
}

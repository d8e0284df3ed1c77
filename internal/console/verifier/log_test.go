package verifier

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

const (
	origin  = "example.com/lög"
	vaultID = "000102030405060708090a0b0c0d0e0f"
)

// logLies are told before anything is hashed and signed: no hash and no signature shows them.
var logLies = strings.Fields(`genesis origin tx op links leaf future leaf links op wide size late req commit chain root state seq time unknown repeat
	route order count balance authority holders holders holders usurper signers number note member` + strings.Repeat(" document", 8))

var (
	logKeys    = []proof.KeyPair{keyPair(origin, 1, 1), keyPair(origin, 1, 2), keyPair(origin, 1, 3)}
	victim     = keyPair(origin, 1, 6) // signs nothing: a usurper names it in genesis, behind his own key
	officer    = keyPair("officer", proof.TypeEd25519, 4)
	witnessKey = keyPair("witness", proof.TypeCosignEd25519, 5)
	storedKeys = []string{
		"ka", "ka/1", "ka/10", "ka/2x", "kbb", "kb\x00", "kdä", "kdö", "kdĤ", "k\x00", "k\xff", "k\xff\xff", "k\ufeffx", "k\U0001F600",
		"k\"\\\u0085", "klist:", "k" + strings.Repeat("é", 140), "k" + strings.Repeat("é", 512), "\x00a", "\xffa", "\xff\xff",
	}
)

func keyPair(name string, typ, seed byte) proof.KeyPair {
	return must(proof.GenerateKey(name, typ, rand.NewChaCha8([32]byte{seed})))
}

func vkeyOf(name, raw string) string {
	return fmt.Sprintf("%s+%.4x+%s", name, sum(name+"\n"+raw), b64(raw))
}

func sign(key proof.KeyPair, message string) string {
	return string(must(must(proof.NewMessageSigner(key.SKey)).Sign([]byte(message))).Sig)
}

func signature(key proof.KeyPair, message string) string {
	return fmt.Sprintf(`{"key":"%s","sig":"%s"}`, record.KeyIDOf(key.VKey), b64(sign(key, message)))
}

// leaves are a Merkle tree.
type leaves []merkle.Hash

func leavesOf(lines []string) (l leaves) {
	for _, line := range lines {
		l = append(l, merkle.LeafHash([]byte(line)))
	}
	return l
}

func (l leaves) ReadHashes(ids []merkle.NodeID) (hashes []merkle.Hash, _ error) {
	for _, id := range ids {
		hashes = append(hashes, merkle.RootOf(l[id.Index<<id.Level:(id.Index+1)<<id.Level]))
	}
	return hashes, nil
}

func (l leaves) path(seqs ...int) []merkle.Hash {
	var indices []uint64
	for _, seq := range slices.Compact(slices.Sorted(slices.Values(seqs))) {
		indices = append(indices, uint64(seq))
	}
	return must(merkle.MultiProof(indices, uint64(len(l)), l))
}

type transaction struct {
	ops, keys []string // keys has the stored key that each op writes, or ""
	wide      bool
}

// ledger is a small log that is written as text, so that it can say anything.
type ledger struct {
	*dice
	lines      []string
	tree       leaves
	state      spaces
	states     map[int]spaces   // by the seq of a commit
	versions   map[string][]int // seqs by stored key
	values     map[string]string
	txs        map[int]transaction
	commits    []int
	reigns     []int
	succession string
	note       string
}

func emptyLedger(seed uint64, lie string) *ledger {
	d := &dice{Rand: rand.New(rand.NewPCG(seed, 0)), lie: lie}
	return &ledger{dice: d, state: spaces{}, states: map[int]spaces{}, versions: map[string][]int{}, values: map[string]string{}, txs: map[int]transaction{}}
}

func newLedger(seed uint64, lie string) *ledger {
	l := emptyLedger(seed, lie)
	l.genesis(l.authority())
	l.commit()
	l.table()
	for range 2 + l.IntN(3) {
		for range l.IntN(4) {
			keys := []string{"ka"} // gets a long history
			for _, i := range l.Perm(len(storedKeys) - 1)[:l.IntN(5)] {
				keys = append(keys, storedKeys[i+1])
			}
			l.tx(keys...)
		}
		if len(l.reigns) < len(logKeys) && l.IntN(2) == 0 && lie != "usurper" {
			l.handOver(l.authority())
		}
		if l.lies("unknown") {
			l.add(pick(l.dice, "anchor", "constructor"), "anything")
		}
		l.commit()
	}
	l.note = l.checkpoint(len(l.lines), l.key())
	return l
}

func (l *ledger) key() proof.KeyPair { return logKeys[len(l.reigns)-1] }

func (l *ledger) checkpoint(size int, key proof.KeyPair) string {
	text := l.tell("note", fmt.Sprintf("%s\n%d\n%s\n", origin, size, merkle.RootOf(l.tree[:size])))
	line := proof.NoteSignature{Name: origin, ID: must(proof.ParseVKey(key.VKey)).ID(), Sig: []byte(sign(key, text))}
	note := text + "\n" + string(line.Line())
	if l.lie == "" && l.IntN(2) == 0 {
		return string(must(must(proof.NewCosigner(witnessKey.SKey)).Cosign([]byte(note), l.Uint64N(1<<40))))
	}
	return note
}

// clock gives two records in a row one time.
func clock(seq int) time.Time { return time.Date(2028, 2, 29, 23, 59, 55+seq/2, 6, time.UTC) }

func (l *ledger) add(kind, fields string) {
	seq := len(l.lines)
	at := clock(seq + 4*l.off("time")).Format("2006-01-02T15:04:05.000000000Z")
	line := l.tell(kind, fmt.Sprintf(`{"v":%d,"kind":"%s","seq":%d,"time":"%s",%s}`, 1+l.off("unknown")*l.IntN(2), kind, seq+l.off("seq"), at, fields))
	l.lines, l.tree = append(l.lines, line), append(l.tree, merkle.LeafHash([]byte(line)))
}

func (l *ledger) authority() string {
	roles := map[string]string{logKeys[len(l.reigns)].VKey: `"authority","log"`, officer.VKey: `"authority"`}
	if l.lies("holders") {
		twin, unknown, weak := keyPair("twin", 1, 4).VKey, vkeyOf("new", "\x09key"), vkeyOf("weak", "\x01"+strings.Repeat("\x00", 32))
		roles[pick(l.dice, twin, unknown, weak, witnessKey.VKey, pick(l.dice, logKeys...).VKey)] = pick(l.dice, `"authority"`, `"authority"`, `"log"`, `"cosigner"`)
	}
	if l.lies("usurper") {
		roles[victim.VKey] = `"log"`
	}
	return l.tell("authority", authorityOf(1+l.IntN(2), roles))
}

func authorityOf(threshold int, roles map[string]string) string {
	var keys []string
	for _, vkey := range slices.Sorted(maps.Keys(roles)) {
		keys = append(keys, fmt.Sprintf(`{"roles":[%s],"vkey":"%s"}`, roles[vkey], vkey))
	}
	return fmt.Sprintf(`{"v":1,"kind":"authority","epoch":0,"threshold":%d,"keys":[%s]}`, threshold, strings.Join(keys, ","))
}

func (l *ledger) reign(kind, fields, doc string) {
	l.reigns = append(l.reigns, len(l.lines))
	l.add(kind, fields)
	l.succession += tagged("record ", l.lines[len(l.lines)-1]) + tagged("document ", doc)
}

func (l *ledger) genesis(doc string) {
	g := record.DefaultGenesis()
	g.Vault, g.Name, g.Origin, g.Authority = must(record.ParseVaultID(vaultID)), "main", origin, record.IDOf([]byte(doc))
	if l.lies("origin") {
		g.Origin = "another"
	}
	_, fields, _ := strings.Cut(string(must(record.New(0, clock(0), &g).Append(nil))), `Z",`)
	l.reign("genesis", strings.TrimSuffix(fields, "}"), doc)
}

// handOver writes the next authority, with more signatures than the usual three if any are given.
func (l *ledger) handOver(doc string, more ...string) {
	n := len(l.reigns)
	fields := fmt.Sprintf(`"number":%d,"doc":"%s"`, n+l.off("number"), idOf(doc))
	message := fmt.Sprintf("graven/authority/v1\n%s\n%d %s\n{%s}\n", vaultID, l.reigns[n-1], l.tree[l.reigns[n-1]], fields)
	sigs := slices.Clone(more)
	for _, key := range []proof.KeyPair{logKeys[n-1], logKeys[n], officer} {
		sigs = append(sigs, signature(key, l.tell("signers", message)))
	}
	slices.Sort(sigs)
	if l.lies("number") {
		doc = strings.Replace(doc, `"epoch":0`, `"epoch":1`, 1)
	}
	l.reign("authority", fields+`,"sigs":[`+strings.Join(sigs, ",")+"]", doc)
}

const tableKey = "s/table 'my!`t "

func (l *ledger) table() {
	l.values[tableKey] = l.tell("document", `{"table":5,"name":"my t","columns":[{"column":1,"name":"id","member":"id","type":"integer","notNull":true},`+
		`{"column":2,"name":"b","member":"constructor","type":"text"},{"column":3,"name":"c","member":"c","type":"text","missing":"old"}],"primary":[1],"last":3}`)
	l.values["sa5 a0 a1 "] = l.tell("document", `{"id":"1","constructor":"\u0022é","c":null}`)
	l.values["sa5 a0 a2 "] = l.tell("document", `{"id":"2","gone":"x"}`)
	if l.lies("member") {
		l.values[tableKey] = strings.TrimSuffix(l.values[tableKey], "}") + pick(l.dice, `,"last":3}`, `,"laſt":3}`, `"a":1}`, `,"a":[[[[[[1]]]]]]}`, `,"a":[[[[[[[1]]]]]]]}`)
	}
	l.tx(slices.Sorted(maps.Keys(l.values))...)
}

// write puts the next version of a key into the state, and returns its op line.
func (l *ledger) write(key string) string {
	seq, live := len(l.lines), 1
	seqs := append(append([]int{0}, l.versions[key]...), seq)
	n, value := len(seqs)-1, cmp.Or(l.values[key], fmt.Sprint(seq))
	names := strings.Trim(record.FormatSubject(key[0], []byte(key[1:])), "{}")
	op := fmt.Sprintf(`{"op":"put",%s,"value":"%s","size":%d%s`, names, idOf(value), len(value), pick(l.dice, "", `,"type":"text/é"`))
	if key == "kbb" || l.lies("op") {
		op += `,"enc":"age"`
	}
	if key[0] != 's' && l.IntN(4) == 0 {
		op, live = `{"op":"delete",`+names, 0
	}
	op = l.tell("op", fmt.Sprintf(`%s,"prev":%d,"skip":%d,"n":%d}`, op, seqs[n-1]+l.off("links")*min(n-1, 1), seqs[record.J(uint64(n))]+l.off("links")*min(n/4, 1), n))
	leaf := &node{key: key, live: live, version: version{op, seq, n, seqs[1]}}
	*pick(l.dice, &leaf.seq, &leaf.n, &leaf.created, &leaf.live) += l.off("leaf")
	if l.lies("future") {
		leaf.seq, leaf.created = 99, pick(l.dice, leaf.created, 99)
	}
	leaf.hash = sum(leaf.leafBytes())
	if !l.lies("state") {
		l.state[key[0]] = l.insert(l.state[key[0]], leaf)
	}
	l.versions[key] = seqs[1:]
	return op
}

func (l *ledger) tx(keys ...string) {
	t := transaction{wide: l.IntN(3) == 0}
	add := func(op, key string) { t.ops, t.keys = append(t.ops, op), append(t.keys, key) }
	if l.IntN(3) == 0 {
		add(l.tell("op", pick(l.dice, `{"op":"if","key":"c","seq":0}`, `{"op":"if","from":"x","to64":"/w==","since":1}`, `{"op":"append","value":"`+idOf("")+`","size":0}`)), "")
	}
	for _, key := range keys {
		add(l.write(key), key)
	}
	if l.lies("repeat") {
		add(t.ops[0], t.keys[0])
	}
	if l.lies("late") {
		add(`{"op":"if","since":1}`, "")
	}
	head := pick(l.dice, `"actor":"","id":""`, `"actor":"é\u0022","id":"7","class":"cold"`)
	request := fmt.Sprintf("graven/req/v1\n{%s,\"count\":%d}\n", head, len(t.ops)+l.off("req"))
	for _, op := range t.ops {
		if before, _, ok := strings.Cut(op, `,"prev":`); ok {
			op = before + "}"
		}
		request += op + "\n"
	}
	head += `,"req":"` + idOf(request) + `"`
	if len(l.txs)%2 == 0 {
		head += `,"sig":` + signature(officer, "graven/req/v1\n"+vaultID+"\n"+idOf(request)+"\n")
	}
	body := `,"ops":[` + strings.Join(t.ops, ",") + "]"
	if all := tagged("", t.ops...); t.wide {
		body = l.tell("wide", fmt.Sprintf(`,"wide":{"lines":"%s","size":%d,"count":%d,"root":"%s"}`, idOf(l.tell("wide", all)), len(all)+l.off("size"), len(t.ops), merkle.RootOf(leavesOf(t.ops))))
	}
	l.txs[len(l.lines)] = t
	l.add("tx", head+body)
}

func (l *ledger) commit() {
	first, prev, seq := 0, "", len(l.lines)
	if len(l.commits) > 0 {
		first = l.commits[len(l.commits)-1] + 1
		prev = fmt.Sprintf(`"prev":"%s",`, l.tree[first-1+min(0, l.off("chain"))])
	}
	state := b64(sum("graven/state/v1\n" + tagged("", l.state.lines()...)))
	l.add("commit", fmt.Sprintf(`"epoch":%d,"height":%d,%s"lines":"%s","root":"%s","state":"%s"`,
		max(0, l.off("chain"))*pick(l.dice, 1, 2), len(l.commits)+max(0, l.off("chain")), prev,
		idOf(l.tell("root", tagged("", l.lines[first:]...))), merkle.RootOf(l.tree[:seq+min(0, l.off("root"))]), state))
	l.commits, l.states[seq] = append(l.commits, seq), maps.Clone(l.state)
}

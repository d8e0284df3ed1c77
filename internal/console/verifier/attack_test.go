package verifier

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/sql/proven"
	"graven/internal/testkit/tally"
)

// attacker makes by hand the files that dice do not find. Each breaks one rule, or just keeps it.
type attacker struct {
	*testing.T
	all []vector
}

// try adds a file for who knows the log's first key, and more. Go's error must contain `why`; empty: Go accepts.
func (a *attacker) try(name, why, file string, more ...string) {
	a.Helper()
	v := vector{Name: name, File: []byte(file), VKeys: append([]string{logKeys[0].VKey}, more...)}
	var err error
	if v.Want, err = judge(must(proof.NewVerifier(logKeys[0].VKey, more...)), v.File); err != nil {
		v.Why = err.Error()
	}
	if (err == nil) != (why == "") || !strings.Contains(v.Why, why) {
		a.Errorf("%s: Go says %v, wanted %q", name, err, why)
	}
	a.all = append(a.all, v)
}

// begun is a log of genesis alone, with the state of the users' space, if any.
func begun(top *node) *ledger {
	l := emptyLedger(1, "")
	l.genesis(l.authority())
	if top != nil {
		l.add("filler", `"of":"the leaves"`)
		l.state['k'] = top
	}
	return l
}

// seal commits and signs.
func (l *ledger) seal() *ledger {
	l.commit()
	l.note = l.checkpoint(len(l.lines), l.key())
	return l
}

func leafNode(key string) *node {
	n := &node{key: key, live: 1, version: version{seq: 1, n: 1, created: 1}}
	n.hash = sum(n.leafBytes())
	return n
}

func (l *ledger) proveAbout(key string) string {
	lines, claim := l.search(key, l.newest())
	return l.file(claim, record.FormatSubject(key[0], []byte(key[1:])), lines, l.newest())
}

// proveLastGroup draws until the group is the log's last.
func (l *ledger) proveLastGroup() string {
	for {
		if file := l.proveTransition(); strings.Contains(file, "\nrecord "+l.lines[l.newest()]) {
			return file
		}
	}
}

func (a *attacker) files() {
	l := begun(nil).seal()
	good := l.proveAbout("ka")
	a.try("nothing wrong", "", good)
	a.try("a byte order mark", "line 1", "\ufeff"+good)
	head, rest, _ := strings.Cut(strings.TrimPrefix(good, "graven-proof 1\n"), "sum ")
	a.try("no first line", "line 1", fmt.Sprintf("%ssum %.8x%s", head, sum(head), rest[16:]))
	a.try("a signature of one byte", "", good+"— a "+b64("12345")+"\n")
	a.try("an empty signature", "4 bytes", good+"— a "+b64("1234")+"\n")
	a.try("a member without a value", "subject", l.file("list", `{"reverse":}`, tagged("commit ", l.lines[1]), 1))
	a.try("a line without its word", "expected the next line to be `commit", l.file("list", "{}", tagged("", l.lines[1]), 1))
	a.try("consistent with size 0", "above 0", l.file("consistency", `{"size":0}`, tagged("root ", b64(sum(""))), 1))

	// No hash depends on a record behind the last one.
	later := begun(nil).seal().seal()
	a.try("a commit behind the checkpoint", "covers 2 records", l.file("list", `{"at":1}`, tagged("commit ", l.lines[1])+tagged("next ", later.lines[2]), 1))
	a.try("a commit for a transaction", "expected a transaction", l.file("op", `{"seq":1,"op":0}`, tagged("record ", l.lines[1]), 1))

	// The second key has not made the signature that bears its name and id.
	one, twin := numberedKey(39152), numberedKey(68816)
	l.note = string(must(must(proof.NewCosigner(one.SKey)).Cosign([]byte(l.note), 1)))
	a.try("one key given twice", "", l.proveAbout("ka"), one.VKey, one.VKey)
	a.try("two keys with one id", "does not match", l.proveAbout("ka"), one.VKey, twin.VKey)
}

func numberedKey(n int) proof.KeyPair {
	return must(proof.GenerateKey("twin", proof.TypeCosignEd25519, strings.NewReader(fmt.Sprintf("%32d", n))))
}

// tower has the leaf "ka" at its far left, and so many more live keys in the sibling at its top.
func tower(height, live int) *node {
	n := leafNode("ka")
	for h := range height {
		sibling := &node{hash: sum(""), height: h}
		if h == height-1 {
			sibling.live = live
		}
		n = branch(n, "k"+fixed('b'+h, 1), sibling)
	}
	return n
}

func (a *attacker) states() {
	a.try("a tree of height 91", "", begun(tower(91, 0)).seal().proveAbout("kA"))
	a.try("a tree of height 92", "91", begun(tower(92, 0)).seal().proveAbout("kA"))
	a.try("a routing key that is too long", "longer than", begun(branch(leafNode("ka"), "kbb", leafNode("kbb"))).seal().proveAbout("kA"))

	l := begun(leafNode("")).seal()
	commit := tagged("commit ", l.lines[2])
	a.try("a leaf without a key", "leaf", l.file("count", "{}", tagged("leaf ", b64(leafNode("").leafBytes()))+"tree AA==\n"+commit, 2))
	a.try("a tree without an end", "deep", l.file("count", "{}", tagged("tree ", b64(strings.Repeat("\x01", 100_000)))+commit, 2))
	a.try("a condition for a version", "neither put nor delete", l.file("absent", `{"key":"a"}`, `op {"op":"if","key":"a","seq":0}`+"\npath AQE=\n"+commit, 2))

	for live, why := range map[int]string{1<<50 - 2: "", 1 << 50: "live keys"} {
		l := begun(tower(60, live-1)).seal()
		a.try(fmt.Sprint(live, " keys in a closed space"), why, l.seal().proveLastGroup())
		l.tx("kA")
		a.try(fmt.Sprint(live, " keys in an open space"), why, l.seal().proveLastGroup())
	}
}

func founded(doc string) string {
	l := emptyLedger(1, "")
	l.genesis(doc)
	return l.seal().proveHandover()
}

// handedOver is to an authority of the log's second key and one more.
func handedOver(threshold int, vkey string, sigs ...string) string {
	l := begun(nil)
	l.handOver(authorityOf(threshold, map[string]string{logKeys[1].VKey: `"authority","log"`, vkey: `"authority"`}), sigs...)
	return l.seal().proveHandover()
}

func (a *attacker) authorities() {
	roles := map[string]string{logKeys[0].VKey: `"authority","log"`}
	doc := authorityOf(1, roles)
	a.try("genesis alone", "", founded(doc))
	a.try("a threshold out of reach", "threshold", founded(authorityOf(2, roles)))
	a.try("an array without a beginning", "expected [", founded(strings.Replace(doc, `["`, `"`, 1)))
	a.try("an array without an end", "expected ,", founded(strings.Replace(doc, `]}`, `}`, 1)))

	point := string(must(proof.ParseVKey(victim.VKey)).Public())
	a.try("a key that is not on the curve", "", handedOver(1, vkeyOf("a", "\x01\x02"+strings.Repeat("\x00", 31))))
	a.try("a key in a second spelling", "not below", handedOver(1, vkeyOf("a", "\x01\xf0"+strings.Repeat("\xff", 31))))
	a.try("a key with x = -0", "small order", handedOver(1, vkeyOf("a", "\x01\x01"+strings.Repeat("\x00", 30)+"\x80")))
	a.try("a short key", "31 bytes", handedOver(1, vkeyOf("a", "\x01"+point[1:])))
	a.try("a point in a key of an unknown type", "type 9", handedOver(1, vkeyOf("a", "\x09"+point)))
	a.try("a key with a wrong id", "key hash", handedOver(1, "a+00000000+"+b64("\x01"+point)))
	a.try("names in the order of UTF-8", "", founded(authorityOf(1, map[string]string{
		logKeys[0].VKey: `"log"`, vkeyOf("\uffff", "\x09a"): `"authority"`, vkeyOf("\U00010000", "\x09a"): `"authority"`,
	})))
	for _, vkey := range []string{keyPair("lattice", proof.TypeMLDSA44, 7).VKey, vkeyOf("off", "\x01\x02"+strings.Repeat("\x00", 31))} {
		sig := fmt.Sprintf(`{"key":"%s","sig":"%s"}`, record.KeyIDOf(vkey), b64(strings.Repeat("\x00", 64)))
		a.try("a forged signature of "+record.KeyIDOf(vkey), "1 valid signatures", handedOver(2, vkey, sig))
	}
}

// oneRow is a file with the only row of a table of one column.
func oneRow(typ, primary, key, row string) string {
	l, stored := begun(nil), "sa5 a0 "+key+" "
	l.values[tableKey] = `{"table":5,"name":"my t","columns":[{"column":1,"name":"a","member":"__proto__","type":"` + typ + `"}],"primary":[` + primary + `]}`
	l.values[stored] = row
	l.tx(tableKey, stored)
	schema, _ := l.seal().list("list", record.RangeSubject{Space: 's', To: []byte("0")}, moment{})
	rows, _ := l.list("list", record.RangeSubject{Space: 's', From: []byte("a5 a0 "), To: []byte("a5 a0!")}, moment{})
	return string(proven.Make([]byte(l.values[tableKey]), [][]byte{[]byte(row)}, []byte(schema), []byte(rows)))
}

func (a *attacker) rows() {
	const row = `{"__proto__":"1"}`
	a.try("a member __proto__", "", oneRow("numeric(8,0)", "1", "pa1.1", row))
	a.try(`a key of type "char"`, "", oneRow(`\u0022char\u0022`, "1", "'1", row))
	a.try("a member without a colon", "does not follow the format", oneRow("integer", "1", "a1", `{"__proto__""1"}`))
	a.try("a member twice", "two members", oneRow("integer", "1", "a1", `{"__proto__":"2","__proto__":"1"}`))
	a.try("a primary key of no column", "no column 2", oneRow("integer", "2", "a1", row))

	// By way of a double this text becomes 15ae43fe, though 15ae43fd is nearer. Of the texts that writers make it is the only such one.
	for bits, why := range map[uint32]string{0x15ae43fd: "", 0x15ae43fe: "its values give the key"} {
		wide := math.Float64bits(float64(math.Float32frombits(bits))) | 1<<63
		a.try(fmt.Sprintf("the real %x", bits), why, oneRow("real", "1", fmt.Sprintf("%016x", wide), `{"__proto__":"7.038531e-26"}`))
	}

	key := []byte(begun(nil).seal().proveAbout(`kLIST:{"space":"73"}`))
	a.try("a key that looks like a list", "has the unexpected subject", string(proven.Make([]byte("{}"), nil, key, key)))
}

// questions are good files that do not answer what was asked.
func (a *attacker) questions() {
	l := begun(nil)
	l.tx("ka")
	signed, key := l.seal().proveSigned(), l.proveAbout("ka")
	for _, q := range []struct {
		file, option, value string
		check               func(*proof.Result, string) error
	}{
		{key, "subject", "b", (*proof.Result).CheckSubject},
		{key, "actor", officer.VKey, (*proof.Result).CheckActor},
		{signed, "actor", victim.VKey, (*proof.Result).CheckActor},
	} {
		err := q.check(must(must(proof.NewVerifier(l.key().VKey)).Verify([]byte(q.file))), q.value)
		if err == nil {
			a.Fatalf("Go takes the %s %s", q.option, q.value)
		}
		a.all = append(a.all, vector{Name: "another " + q.option, File: []byte(q.file), VKeys: []string{l.key().VKey}, Why: err.Error(), Options: object{q.option: q.value}})
	}
}

func attacks(t *testing.T) []vector {
	a := attacker{T: t}
	a.files()
	a.states()
	a.authorities()
	a.rows()
	a.questions()
	return a.all
}

func TestAttacks(t *testing.T) {
	tally.FromCI(t)
	needNode(t, 0)
	runNode(t, "differential.js", attacks(t)...)
}

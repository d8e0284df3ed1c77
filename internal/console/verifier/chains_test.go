package verifier

import (
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"graven/internal/format/proof/tsa"
	"graven/internal/testkit/tally"
)

var (
	stampTime = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	// Each chain varies one theme, so that no fault always hides behind another, and some chains a second one.
	chainThemes = []string{"expiry", "length", "usage", "critical", "names", "policies", "algorithms", "cross", "mutation"}
)

// holder is the subject of one or more certificates.
type holder struct {
	name string
	key  certKey
}

// chainMaker generates the certificates of one token.
type chainMaker struct {
	*dice
	themes         []string
	usual, unusual []certKey
	nameKind       byte // the tag of the alternative names and their constraints
	serial         int
}

// varies decides, with a chance of one in n, to leave the usual in a theme.
func (m *chainMaker) varies(theme string, n int) bool {
	return slices.Contains(m.themes, theme) && m.IntN(n) == 0
}

func (m *chainMaker) choose(theme, usual string, others ...string) string {
	if m.varies(theme, 3) {
		return pick(m.dice, others...)
	}
	return usual
}

func (m *chainMaker) mutated(value string) string {
	if m.varies("mutation", 40) {
		return m.mutateDER(value)
	}
	return value
}

func (m *chainMaker) holder(number int) holder {
	h := holder{m.mutated(sequence(der(0x31, sequence(oid(2, 5, 4, 3), der(0x0c, fmt.Sprint("Authority ", number)))))), m.usual[number]}
	if m.varies("algorithms", 2) || m.varies("mutation", 6) {
		h.key = pick(m.dice, m.unusual...)
	}
	return h
}

func (m *chainMaker) altName() string {
	return der(m.nameKind, pick(m.dice, map[byte][]string{
		0x81: {"tsa@a.example", "TSA@a.example", "tsa@X.A.example", "tsa@b.example", "a.example", "a..b@a.example"},
		0x82: {"a.example", "X.A.example", "xa.example", "*.a.example", "b.example", "a.example.", ""},
		0x86: {"https://a.example/x?y#z", "http://u@x.a.example:80", "http://b.example", "urn:a:b", "http://192.0.2.1/", "http://[2001:db8::1]/", "http://a..example"},
		0x87: {"\xc0\x00\x02\x01", "\xc0\x00\x02\x81", "\xc6\x33\x64\x01", "0123456789abcdef", "short"},
		0xa4: {sequence()},
	}[m.nameKind]...))
}

func (m *chainMaker) subtrees(tag byte) string {
	bases := []string{"a.example", ".a.example", "x.a.example", "EXAMPLE", "b.example", ""}
	switch m.nameKind {
	case 0x81:
		bases = append(bases, "tsa@A.example")
	case 0x87:
		bases = []string{"\xc0\x00\x02\x00\xff\xff\xff\x00", "\xc0\x00\x02\x80\xff\xff\xff\x80", string(make([]byte, 32)), "\xc0\x00\x02\x00\xff\x00\xff\x00"}
	}
	one := func() string { return sequence(der(m.nameKind, pick(m.dice, bases...))) }
	return der(tag, one(), pick(m.dice, "", one()))
}

func (m *chainMaker) extension(id, critical, value string) string {
	if value == "" {
		return ""
	}
	if m.varies("critical", 8) {
		critical = pick(m.dice, "", derTrue)
	}
	return m.mutated(sequence(id, critical, der(4, m.mutated(value))))
}

// constraints returns the extensions about names and policies.
func (m *chainMaker) constraints() (list string) {
	add := func(theme string, n, id int, values ...string) {
		if m.varies(theme, n) || m.varies("mutation", 8) {
			list += m.extension(oid(2, 5, 29, id), pick(m.dice, "", derTrue), pick(m.dice, values...))
		}
	}
	policy := func() string { return pick(m.dice, oid(1, 2, 1), oid(1, 2, 1), oid(1, 2, 2), oid(2, 5, 29, 32, 0)) }
	skip := func(tag byte) string { return der(tag, pick(m.dice, "\x00", "\x00", "\x01", "\x02")) }
	add("names", 2, 17, sequence(m.altName()))
	add("names", 2, 30, sequence(m.subtrees(0xa0)), sequence(m.subtrees(0xa1)), sequence(m.subtrees(0xa0), m.subtrees(0xa1)))
	add("policies", 1, 32, "", sequence(sequence(policy())), sequence(sequence(policy())), sequence(sequence(policy()), sequence(oid(1, 2, 3))))
	add("policies", 3, 33, sequence(sequence(policy(), policy())))
	add("policies", 2, 36, sequence(skip(0x80)), sequence(skip(0x81)), sequence(skip(0x80), skip(0x81)))
	add("policies", 3, 54, skip(2))
	return list
}

func (m *chainMaker) extensions(subject, issuer holder, isCA bool) string {
	stamping, web, address := oid(1, 3, 6, 1, 5, 5, 7, 3, 8), oid(1, 3, 6, 1, 5, 5, 7, 3, 1), der(0x86, "http://a.example/ca")
	basic, usage, purposes := "", der(3, "\x07\x80"), sequence(stamping)
	if isCA {
		basic, usage, purposes = sequence(derTrue), der(3, "\x01\x06"), ""
	}
	basic = m.choose("length", basic, "", sequence(), sequence(derTrue, derOf(0)), sequence(derTrue, derOf(1)), sequence(derTrue, derOf(2)), sequence(derTrue, derOf(-1)))
	usage = m.choose("usage", usage, "", der(3, "\x00"), der(3, "\x06\x40"), der(3, "\x02\x84"), der(3, "\x07\x84"), der(3, "\x07\x00\x80"))
	purposes = m.choose("usage", purposes, "", sequence(), sequence(web), sequence(stamping), sequence(stamping, web), sequence(oid(2, 5, 29, 37, 0)), sequence(oid(1, 2, 3)))
	return sequence(
		m.extension(oid(2, 5, 29, 19), derTrue, basic),
		m.extension(oid(2, 5, 29, 15), derTrue, usage),
		m.extension(oid(2, 5, 29, 37), derTrue, purposes),
		m.extension(oid(2, 5, 29, 14), "", m.choose("cross", der(4, sum(subject.key.info)[:4]), "", der(4, "other"))),
		m.extension(oid(2, 5, 29, 35), "", sequence(der(0x80, sum(issuer.key.info)[:4]))),
		m.extension(oid(2, 5, 29, 31), "", sequence(sequence(der(0xa0, der(0xa0, address))))),
		m.extension(oid(1, 3, 6, 1, 5, 5, 7, 1, 1), "", sequence(sequence(oid(1, 3, 6, 1, 5, 5, 7, 48, 2), address))),
		m.extension(oid(1, 2, 3, 4), "", m.choose("critical", "", derNull)),
		m.constraints(),
	)
}

func (m *chainMaker) issue(subject, issuer holder, isCA bool) string {
	m.serial++
	at := func(seconds time.Duration) string { return derOf(stampTime.Add(seconds * time.Second)) }
	validity := sequence(
		m.choose("expiry", at(-1000), at(0), at(1), der(0x17, "500101000000Z"), der(0x17, "2912312359Z"), der(0x17, "300101003000+0100")),
		m.choose("expiry", derOf(stampTime.AddDate(1+m.IntN(40), 0, 0)), at(0), at(-1), der(0x18, "99991231235959Z"), der(0x18, "20400101000000.5Z"), der(0x17, "400230000000Z")),
	)
	version, algorithm := der(0xa0, derOf(2)), m.mutated(issuer.key.algorithm)
	if m.varies("length", 8) {
		version = pick(m.dice, "", der(0xa0, derOf(1)), der(0xa0, derOf(3)))
	}
	signed := m.mutated(sequence(m.mutated(version), m.mutated(derOf(m.serial)), algorithm, issuer.name, m.mutated(validity), subject.name,
		m.mutated(subject.key.info), m.mutated(der(0xa3, m.extensions(subject, issuer, isCA)))))
	return sequence(m.mutated(signed + algorithm + der(3, "\x00", issuer.key.sign(signed))))
}

// generate returns a token, and the roots to trust.
func (m *chainMaker) generate() (token string, roots []string) {
	holders := []holder{m.holder(0)}
	var included []string
	for i := range 1 + m.IntN(3) {
		holders = append(holders, m.holder(i+1))
		if m.varies("cross", 6) { // a new key under the same name
			holders[i+1].name = holders[i].name
		}
		included = append(included, m.issue(holders[i], holders[i+1], i > 0))
	}
	top := holders[len(holders)-1]
	roots = []string{m.issue(top, top, true)}
	if m.varies("cross", 1) {
		other := m.holder(4)
		authorities := append([]holder{other}, holders[1:]...)
		for range 3 {
			included = append(included, m.issue(pick(m.dice, authorities...), pick(m.dice, authorities...), true))
		}
		second := pick(m.dice, m.issue(other, other, true), m.issue(holder{top.name, other.key}, other, true), pick(m.dice, included...))
		roots = pick(m.dice, roots, []string{second}, []string{second, roots[0]})
	}
	return stampToken(holders[0].key, holders[1].name, derOf(1), included), roots
}

// verifyChain is Go's verdict. A root that cannot be read is not trusted.
func verifyChain(token string, roots []string) (tsa.Chain, error) {
	var trusted []*x509.Certificate
	for _, root := range roots {
		if read, err := tsa.ParseCertificates([]byte(root)); err == nil {
			trusted = append(trusted, read...)
		}
	}
	parsed, err := tsa.Parse([]byte(token))
	if err != nil {
		return nil, err
	}
	return parsed.Verify(trusted, stampTime)
}

// TestChainsAgreeWithGo requires the verdict and the expiry that package tsa gives. JavaScript may be stricter only
// about mutated encodings, some of which package x509 does not read to their end.
func TestChainsAgreeWithGo(t *testing.T) {
	tally.FromCI(t)
	needNode(t, 0)
	usual, unusual := certKeys()
	var cases []object
	verdicts := map[string]bool{}
	for seed := range tally.MixedSeeds(270, tally.Cases(270, 360, 9000)) {
		d, theme := &dice{Rand: rand.New(rand.NewPCG(uint64(seed), 509))}, chainThemes[seed%len(chainThemes)]
		m := &chainMaker{dice: d, usual: usual, unusual: unusual, nameKind: pick[byte](d, 0x81, 0x82, 0x86, 0x87, 0xa4)}
		m.themes = []string{theme, pick(d, theme, theme, "mutation", pick(d, chainThemes...))}
		token, roots := m.generate()
		c := object{"seed": seed, "themes": m.themes, "token": b64(token), "roots": each(roots, func(root string) any { return b64(root) })}
		chain, err := verifyChain(token, roots)
		if err != nil {
			c["refusal"] = err.Error()
		} else {
			c["expires"] = chain.Expires().UTC().Format("2006-01-02T15:04:05.000000000Z")
		}
		cases, verdicts[fmt.Sprint(theme, " ", err == nil)] = append(cases, c), true
	}
	if len(verdicts) != 2*len(chainThemes) {
		t.Errorf("each theme must give valid and invalid chains, but there are only %v", verdicts)
	}
	runNode(t, "chains.js", cases...)
}

package verifier

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/format/proof"
	"graven/internal/testkit/tally"
)

// gateCase is a question to both verifiers, with Go's answers. testdata/gate.js reads it.
type gateCase struct {
	Name, File, Policy string
	Cosigners          []string
	Now, MaxAge        int64  // in milliseconds
	Presence           string // present, absent or neither
	Age                string // the source and the time in milliseconds, or stale
}

func (c *gateCase) answer(t *testing.T) (*proof.Result, error) {
	r := must(proof.NewPolicyVerifier(must(proof.ParsePolicy([]byte(c.Policy)))).Verify([]byte(c.File)))
	for _, err := range []error{r.CheckPresent(), r.CheckAbsent()} {
		if err != nil && !errors.Is(err, proof.ErrValue) {
			t.Errorf("%s: %v", c.Name, err)
		}
	}
	c.Presence = map[[2]bool]string{{true, false}: "present", {false, true}: "absent", {}: "neither"}[[2]bool{r.CheckPresent() == nil, r.CheckAbsent() == nil}]
	d, err := r.CheckAge(time.UnixMilli(c.Now), time.Duration(c.MaxAge)*time.Millisecond, c.Cosigners...)
	if c.Age = fmt.Sprint(d.By, " ", d.Time.UnixMilli()); errors.Is(err, proof.ErrTooOld) {
		c.Age = "stale"
	}
	return r, err
}

// gateLedger returns an honest log whose checkpoint the vault itself and the witnesses a, b and c have cosigned at these
// times, their keys, and a policy without its last lines.
func gateLedger(seed uint64, seconds [4]int64) (l *ledger, vkeys []string, policy string) {
	l = newLedger(seed, "")
	note := must(proof.ParseNote([]byte(l.note)))
	note.Sigs, policy = note.Sigs[:1], "log "+l.key().VKey+"\n"
	for i, name := range []string{origin, "a", "b", "c"} {
		key := keyPair(name, proof.TypeCosignEd25519, byte(10+i))
		note.Sigs = append(note.Sigs, must(must(proof.NewCosigner(key.SKey)).SignForeign(note.Text, uint64(seconds[i]))))
		vkeys, policy = append(vkeys, key.VKey), policy+fmt.Sprintf("witness %s %s\n", strings.Replace(name, origin, "own", 1), key.VKey)
	}
	l.note = string(note.Bytes())
	return l, vkeys, policy
}

// TestGateTimes has the rule for the age of a current state. Times are seconds after the newest commit.
func TestGateTimes(t *testing.T) {
	tally.FromCI(t)
	commit := clock(newLedger(1, "").newest()).Unix()
	const two = "group g 2 a b c\nquorum g"
	var all []gateCase
	for name, c := range map[string]struct {
		quorum      string
		cosigners   []int
		signed      [4]int64
		now, maxAge int64
		by          string
		at          int64
		refusal     string
	}{
		"commit":                 {quorum: "quorum none", signed: [4]int64{99, 99, 99, 99}, now: 100, maxAge: 100, by: "commit"},
		"old commit":             {quorum: "quorum none", signed: [4]int64{99, 99, 99, 99}, now: 101, maxAge: 100, refusal: "expected at most"},
		"commit a little ahead":  {quorum: "quorum none", now: -59, maxAge: 1, by: "commit"},
		"commit in the future":   {quorum: "quorum none", now: -61, maxAge: 1000, refusal: "from the future"},
		"two of three":           {quorum: two, signed: [4]int64{99, 70, 90, 80}, now: 100, maxAge: 20, by: "witnesses", at: 80},
		"only one is fresh":      {quorum: two, signed: [4]int64{99, 70, 90, 80}, now: 100, maxAge: 19, refusal: "expected at most"},
		"all":                    {quorum: "group g all a b c\nquorum g", signed: [4]int64{99, 70, 90, 80}, now: 100, maxAge: 30, by: "witnesses", at: 70},
		"nested":                 {quorum: "group h any b c\ngroup g all a h\nquorum g", signed: [4]int64{0, 95, 90, 10}, now: 100, maxAge: 10, by: "witnesses", at: 90},
		"others do not count":    {quorum: "quorum a", signed: [4]int64{99, 70, 99, 99}, now: 100, maxAge: 29, refusal: "expected at most"},
		"the commit is ignored":  {quorum: "quorum a", signed: [4]int64{0, -50, 0, 0}, now: 1, maxAge: 50, refusal: "expected at most"},
		"a minute ahead":         {quorum: "quorum a", signed: [4]int64{0, 160, 0, 0}, now: 100, maxAge: 1, by: "witnesses", at: 160},
		"further ahead":          {quorum: "quorum a", signed: [4]int64{0, 161, 0, 0}, now: 100, maxAge: 1000, refusal: "state no time, or one after"},
		"one of three is ahead":  {quorum: two, signed: [4]int64{0, 1 << 60, 90, 80}, now: 100, maxAge: 20, by: "witnesses", at: 80},
		"no time":                {quorum: "quorum a", signed: [4]int64{0, -commit, 0, 0}, now: 100, maxAge: 2 * commit, refusal: "state no time"},
		"own key as the quorum":  {quorum: "quorum own", signed: [4]int64{99, 99, 99, 99}, now: 100, maxAge: 100, by: "commit"},
		"own key as a cosigner":  {quorum: "quorum none", cosigners: []int{0}, signed: [4]int64{99, 99, 99, 99}, now: 100, maxAge: 100, by: "commit"},
		"own key and a witness":  {quorum: "group g all own a\nquorum g", signed: [4]int64{0, 90, 0, 0}, now: 100, maxAge: 10, by: "witnesses", at: 90},
		"a cosigner":             {quorum: "quorum none", cosigners: []int{2}, signed: [4]int64{99, 99, 90, 99}, now: 100, maxAge: 10, by: "witnesses", at: 90},
		"a cosigner, and quorum": {quorum: "quorum a", cosigners: []int{2}, signed: [4]int64{99, 99, 90, 99}, now: 100, maxAge: 10, by: "witnesses", at: 90},
	} {
		for i := range c.signed {
			c.signed[i] += commit
		}
		l, vkeys, policy := gateLedger(1, c.signed)
		g := gateCase{Name: name, File: l.proveKey(), Policy: policy + c.quorum + "\n", Now: 1000 * (commit + c.now), MaxAge: 1000 * c.maxAge}
		for _, i := range c.cosigners {
			g.Cosigners = append(g.Cosigners, vkeys[i])
		}
		expected := fmt.Sprint(c.by, " ", 1000*(commit+c.at))
		if c.refusal != "" {
			expected = "stale"
		}
		if _, err := g.answer(t); g.Age != expected || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: %s, %v; expected %s %s", name, g.Age, err, expected, c.refusal)
		}
		all = append(all, g)
	}
	needNode(t, 0)
	runNode(t, "gate.js", all...)
}

// TestGateKinds asks about every kind of proof under a fresh cosignature, and under one that is older than the log says.
func TestGateKinds(t *testing.T) {
	tally.FromCI(t)
	now := clock(0).Add(time.Hour).Truncate(time.Second)
	var all []gateCase
	seen := map[string]bool{}
	for seed := range uint64(12) {
		witnessed := now.Add(-time.Duration(seed%2) * 2 * time.Hour)
		l, _, policy := gateLedger(seed, [4]int64{1, witnessed.Unix(), 1, 1})
		for i := range 3 * len(proofs) {
			g := gateCase{Name: fmt.Sprint("seed ", seed, ", proof ", i), File: proofs[i%len(proofs)](l), Policy: policy + "quorum a\n", Now: now.UnixMilli(), MaxAge: 1e8}
			if strings.HasPrefix(g.File, "graven-rows") || strings.Contains(g.File, "claim handover") { // neither is verified so
				continue
			}
			r, _ := g.answer(t)
			kind, by := strings.TrimPrefix(fmt.Sprintf("%T", r.Claim()), "proof."), strings.Fields(g.Age)[0]
			when := map[[2]bool]string{{true, false}: " at", {false, true}: " time"}[[2]bool{strings.Contains(r.Subject(), `"at":`), strings.Contains(r.Subject(), `"time":`)}]
			if seen[kind+" "+g.Presence] = true; seed%2 == 0 {
				seen[kind+when+" "+by] = true
			} else if by != "stale" && by != "witnesses" {
				t.Errorf("%s is dated %s, after its cosignature", g.Name, g.Age)
			}
			all = append(all, g)
		}
	}
	for expected := range strings.SplitSeq("Present present, Absent absent, Past present, Past absent, History present, History absent, "+
		"Listed present, Listed absent, Counted present, Counted absent, Present witnesses, Absent witnesses, History witnesses, "+
		"Listed witnesses, Counted witnesses, Past at stale, History at stale, Listed at past, Counted at past, Past time past, "+
		"History time past, Listed time past, Counted time past, RecordProven neither, RecordProven stale, OpProven neither, OpProven stale, "+
		"Signed neither, Signed stale, Consistent neither, Consistent stale, Transition neither, Transition stale", ", ") {
		if !seen[expected] {
			t.Errorf("no proof gave %q", expected)
		}
		delete(seen, expected)
	}
	if len(seen) > 0 {
		t.Errorf("unexpected answers: %v", seen)
	}
	needNode(t, 0)
	runNode(t, "gate.js", all...)
}

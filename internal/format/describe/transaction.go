package describe

import (
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"sync"

	"graven/internal/format/record"
)

// maxAlike is how many clauses may have the same phrase. Further changes of that kind are only counted.
const maxAlike = 3

// patterns has the compiled form of each pattern in the tables.
var patterns = sync.OnceValue(func() map[string]*regexp.Regexp {
	all := map[string]*regexp.Regexp{grantPattern: nil}
	for _, rules := range spaces {
		for _, r := range rules {
			all[r.Key] = nil
		}
	}
	for pattern := range all {
		all[pattern] = regexp.MustCompile(`^(?s:` + pattern + `)$`)
	}
	return all
})

func (r *rule) phrase(op *record.Op) string {
	switch {
	case op.Kind == record.OpDelete:
		return r.Delete
	case op.N == 1 && r.First != "":
		return r.First
	}
	return r.Put
}

// match returns the first rule of a space that has a phrase for op, or nil, and the groups of its pattern.
func match(space string, op *record.Op) (*rule, []string) {
	rules, key := spaces[space], string(op.Key)
	for i := range rules {
		r := &rules[i]
		if r.phrase(op) == "" || !strings.HasPrefix(op.Type, r.Type) {
			continue
		}
		if groups := patterns()[r.Key].FindStringSubmatch(key); groups != nil {
			return r, groups[1:]
		}
	}
	return nil, nil
}

// recordsRead reports whether a transaction has the form that a server gives those of a read ledger.
func recordsRead(actor string, ops []record.Op) bool {
	return actor == "" || slices.ContainsFunc(ops, func(op record.Op) bool { return string(op.Key) == "actor/"+actor })
}

// A change is all clauses with one phrase.
type change struct {
	rule    *rule
	clauses []*clause // at least one, and at most maxAlike
	more    int       // ops that are in no clause
}

// transaction collects the clauses of one record.
type transaction struct {
	Source
	seq        uint64
	changes    []*change // in the order of their first ops
	reasons    []string
	valuesRead int
	catalogs   map[uint64]catalog
}

func (t *transaction) describe(ops []record.Op) Description {
	d := Description{Routine: true}
	for i := range ops {
		if op := &ops[i]; op.IsAuthorship() {
			d.Routine = false
		} else if op.Kind != record.OpIf {
			t.addOp(op)
		}
	}
	if len(t.changes) == 0 {
		t.add(&rule{}, words["nothing"])
	}
	var texts []string
	for _, c := range t.changes {
		if t.hasTopic(c.rule.With) {
			continue
		}
		d.Routine = d.Routine && c.rule.Routine
		d.Unknown = d.Unknown || c.rule.Unknown
		for _, clause := range c.clauses {
			texts = append(texts, clause.text())
		}
		if c.more > 0 {
			texts = append(texts, (&clause{phrase: words["more"], count: c.more}).text())
		}
	}
	d.Load = t.hasTopic("load") && t.hasTopic("row")
	d.What, d.Reasons = strings.Join(texts, "; "), t.reasons
	return d
}

func (t *transaction) hasTopic(topic string) bool {
	return topic != "" && slices.ContainsFunc(t.changes, func(c *change) bool { return c.rule.Topic == topic })
}

func (t *transaction) addOp(op *record.Op) {
	space := hex.EncodeToString([]byte{op.Space})
	if op.Kind == record.OpAppend {
		space = "append"
	}
	r, args := match(space, op)
	if t.ReadLedger && space == "6b" {
		if read, groups := match("read", op); read != nil {
			r, args = read, groups
		}
	}
	if r == nil {
		t.add(&rule{Unknown: true}, words["unknown"], string(op.Key), space)
		return
	}
	if r.Note && op.Kind == record.OpPut {
		t.addReason(op)
	}
	detailed := false
	switch r.Topic {
	case "grant":
		detailed = t.addGrant(r, op)
	case "row":
		detailed = t.addRow(r, op, args[0])
	case "definition":
		args[1] = sqlText(args[1])
		detailed = args[0] == "table" && t.addTable(r, op, args[1])
	}
	if !detailed {
		t.add(r, r.phrase(op), args...).version = op.N
	}
}

// add counts one op, and returns its clause.
func (t *transaction) add(r *rule, phrase string, args ...string) *clause {
	i := slices.IndexFunc(t.changes, func(c *change) bool { return c.clauses[0].phrase == phrase })
	if i < 0 {
		i, t.changes = len(t.changes), append(t.changes, &change{rule: r})
	}
	c := t.changes[i]
	for _, earlier := range c.clauses {
		if earlier.absorb(args) {
			return earlier
		}
	}
	added := newClause(phrase, args)
	if len(c.clauses) < maxAlike {
		c.clauses = append(c.clauses, added)
	} else {
		c.more++
	}
	return added
}

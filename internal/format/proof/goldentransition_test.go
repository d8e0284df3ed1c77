package proof

import (
	"fmt"
	"testing"

	"graven/internal/format/record"
)

// TestGoldenTransitions has the groups of an honest log, bad files of it, and logs that lie.
func TestGoldenTransitions(t *testing.T) {
	v := groupVault(t)
	var made []goldenClaim
	add := func(name, want string, file []byte) {
		g := goldenClaim{Name: name, VKey: v.keys.Log.VKey, File: string(file)}
		if g.fill(t); g.Want != want {
			t.Errorf("%s: got %s, wanted %s", name, g.Want, want)
		}
		made = append(made, g)
	}
	for i, file := range v.transitionProofs() {
		add(fmt.Sprint("group ", i), "ok", file)
	}
	commits := v.commitSeqs()
	size := commits[1] + 1
	add("the state behind the group", "not proven", v.transition(size, v.size(), v.states[commits[2]]).Encode())
	p := v.transition(size, v.size(), v.stateBefore(size))
	p.Group[0].Ops = p.Group[0].Ops[1:]
	add("an op line less", "not proven", p.Encode())

	rotations := func() {
		for i := range 16 {
			v.tx(put('k', fmt.Sprintf("colours/04/%02d", i*7%16), "new"))
		}
	}
	unwritten := func() { v.apply([]record.Op{del('k', "colours/01")}) }
	unknown := func() {
		v.addLine(fmt.Appendf(nil, `{"v":1,"kind":"hold","seq":%d,"time":"%s"}`, v.size(), v.clock(v.size()).Format("2006-01-02T15:04:05.000000000Z")))
	}
	for _, c := range []struct {
		name, want string
		write      func()
	}{
		{"rotations", "ok", rotations},
		{"an unknown record", "ok", unknown},
		{"an unknown record, and another state", "unknown version", func() { unknown(); unwritten() }},
		{"a state that changed by itself", "damaged", unwritten},
		{"a first version of a key that has some", "damaged", func() { clear(v.ops); v.tx(put('k', "colours/03", "lie")) }},
		{"another request", "damaged", func() { v.whole = false; v.tx(put('k', "a", "1")) }},
		{"a height left out", "damaged", func() { v.commits++ }},
		{"another commit before", "damaged", func() { v.last[0]++ }},
		{"other lines", "damaged", func() { v.group-- }},
		{"a time that goes back", "damaged", func() { v.same = 1000 }},
	} {
		v = groupVault(t)
		size, before := v.size(), v.state
		c.write()
		v.commit()
		add(c.name, c.want, v.transition(size, v.size(), before).Encode())
	}
	goldenFile(t, "transitions.json", made)
}

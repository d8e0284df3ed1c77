package proof

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/testkit/tally"
)

// groupVault has groups of all sorts: the first, one with keys of several spaces, one with a
// wide transaction, one that writes a key several times, an empty one.
func groupVault(t testing.TB) *vault {
	t.Helper()
	v := newVault(t, "example.com/log", "groups")
	v.whole = true
	v.commit()
	for i := range 9 {
		v.tx(put('k', fmt.Sprintf("colours/%02d", i), fmt.Sprintf("value %d", i)))
	}
	v.tx(put('q', "row/1", "sql"), put(0, "system", ""), put('k', "\xff\x00", "binary"))
	v.commit()
	v.wideTx(put('k', "colours/03", "second"), put('k', "colours/035", "new"), del('k', "colours/07"))
	v.commit()
	v.tx(put('k', "colours/03", "third"))
	v.tx(del('k', "colours/03"), put('k', "colours/07", "again"))
	v.tx(put('k', "colours/03", "fifth"))
	v.commit()
	v.commit()
	v.tx(put('k', "colours/08", "second"))
	v.commit()
	return v
}

// commits are the seqs of the commits.
func (v *vault) commitSeqs() (seqs []uint64) {
	for seq := range v.size() {
		if _, ok := v.states[seq]; ok {
			seqs = append(seqs, seq)
		}
	}
	return seqs
}

// transition are the parts of the proof of the group behind size records, under the
// checkpoint of another size. The state before it is the one that is given.
func (v *vault) transition(size, under uint64, before state.Map) TransitionProof {
	v.t.Helper()
	p := TransitionProof{Size: size, Checkpoint: v.checkpointAt(under)}
	first := size
	if size > 0 {
		first--
		p.Before = v.lines[first]
	}
	end := size
	for ; ; end++ {
		p.Group = append(p.Group, GroupRecord{Line: v.lines[end], Ops: v.wide[end]})
		if _, ok := v.states[end]; ok {
			break
		}
	}
	var indices []uint64
	for seq := first; seq <= end; seq++ {
		indices = append(indices, seq)
	}
	var err error
	if p.Path, err = merkle.MultiProof(indices, under, leafReader(v.leaves[:under])); err != nil {
		v.t.Fatal(err)
	}
	// Of a group that cannot be read there is none.
	if keys, err := GroupKeys(p.Group); err == nil {
		p.State = sure(before.Partial(keys))
	}
	return p
}

// stateBefore is the state that the log says there was before the record at size.
func (v *vault) stateBefore(size uint64) state.Map {
	if size == 0 {
		return state.Map{}
	}
	return v.states[size-1]
}

// transitionProofs are those of all groups, under the newest checkpoint.
func (v *vault) transitionProofs() (files [][]byte) {
	size := uint64(0)
	for _, seq := range v.commitSeqs() {
		files = append(files, v.transition(size, v.size(), v.stateBefore(size)).Encode())
		size = seq + 1
	}
	return files
}

// TestFollowGroups follows a log from its first group to its last with one line in hand.
func TestFollowGroups(t *testing.T) {
	v := groupVault(t)
	ver := v.verifier()
	var last []byte
	size, versions := uint64(0), uint64(0)
	for _, seq := range v.commitSeqs() {
		before := v.stateBefore(size)
		for under := seq + 1; under <= v.size(); under++ {
			if _, ends := v.states[under-1]; !ends {
				continue
			}
			res, err := ver.Verify(v.transition(size, under, before).Encode())
			if err != nil {
				t.Fatalf("the group behind %d records, size %d: %v", size, under, err)
			}
			c := res.Claim().(Transition)
			commit, ok := res.Commit()
			if !ok || commit.Seq != seq || commit.State != v.states[seq].Root() || c.From != before.Root() || c.Records != seq+1-size {
				t.Fatalf("%+v, %+v", c, commit)
			}
			if err := res.CheckSubject(fmt.Sprint("transition:", size)); err != nil {
				t.Error(err)
			}
			next, err := res.NextCommit(last)
			if err != nil || !bytes.Equal(next, v.lines[seq]) {
				t.Fatalf("behind %s: %s, %v", last, next, err)
			}
			if under == v.size() {
				last, versions = next, versions+c.Versions
			}
			if _, err := res.NextCommit(next); !errors.Is(err, ErrSubject) {
				t.Errorf("the same group again: %v", err)
			}
		}
		size = seq + 1
	}
	if size != v.size() || versions != 20 {
		t.Errorf("%d records, %d versions", size, versions)
	}
	other := newVault(t, v.origin, "groups")
	other.whole = true
	other.tx(put('k', "a", "1"))
	other.commit()
	res, err := ver.Verify(v.transition(2, v.size(), v.states[1]).Encode())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := res.NextCommit(bytes.Replace(v.lines[1], []byte(`"epoch":0`), []byte(`"epoch":1`), 1)); !errors.Is(err, ErrProof) {
		t.Errorf("two histories: %v", err)
	}
	if _, err := res.NextCommit([]byte("{}")); !errors.Is(err, ErrInvalid) {
		t.Errorf("no line: %v", err)
	}
	record, err := ver.Verify(v.recordProof(1, v.size()))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := record.NextCommit(nil); !errors.Is(err, ErrSubject) {
		t.Errorf("a record's proof: %v", err)
	}
}

// TestNoBitOfTransitionIsFree changes the files in every place. None of them verifies, and
// none says that an honest log is damaged.
func TestNoBitOfTransitionIsFree(t *testing.T) {
	tally.FromCI(t)
	v := groupVault(t)
	ver := v.verifier()
	for i, file := range v.transitionProofs() {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			tried := refuseChanges(t, file, func(b []byte) error {
				_, err := ver.Verify(resum(b))
				if errors.Is(err, ErrDamaged) {
					t.Fatalf("the log is said to be damaged: %v\n%s", err, b)
				}
				if err == nil && !bytes.Equal(b, file) && bytes.Equal(resum(b), file) {
					return ErrFormat // only the sum was changed
				}
				return err
			})
			tally.Add(t, tally.Forgeries, tried)
		})
	}
}

// TestWrongTransitions are files whose parts do not belong together, of a log that is whole.
func TestWrongTransitions(t *testing.T) {
	v := groupVault(t)
	ver := v.verifier()
	commits := v.commitSeqs()
	size := commits[1] + 1 // the group with the wide transaction, and the one behind it
	next := commits[2] + 1
	honest := func() TransitionProof { return v.transition(size, v.size(), v.states[commits[1]]) }
	for _, c := range []struct {
		name   string
		change func(p *TransitionProof)
		want   error
	}{
		{"as it is", func(*TransitionProof) {}, nil},
		{"the state behind the group", func(p *TransitionProof) { p.State = sure(v.states[commits[2]].Partial(sure(GroupKeys(p.Group)))) }, ErrProof},
		{"a key more in the state", func(p *TransitionProof) {
			p.State = sure(v.states[commits[1]].Partial(append(sure(GroupKeys(p.Group)), []byte("kcolours/00"))))
		}, ErrProof},
		{"a key less in the state", func(p *TransitionProof) { p.State = sure(v.states[commits[1]].Partial(sure(GroupKeys(p.Group))[:2])) }, ErrProof},
		{"no state", func(p *TransitionProof) { p.State = state.Partial{} }, ErrProof},
		{"a record less", func(p *TransitionProof) { p.Group = p.Group[1:] }, ErrProof},
		{"no op lines", func(p *TransitionProof) { p.Group[0].Ops = nil }, ErrProof},
		{"an op line less", func(p *TransitionProof) { p.Group[0].Ops = p.Group[0].Ops[1:] }, ErrProof},
		{"op lines in another order", func(p *TransitionProof) {
			ops := slices.Clone(p.Group[0].Ops)
			ops[0], ops[1] = ops[1], ops[0]
			p.Group[0].Ops = ops
		}, ErrProof},
		{"op lines beside the commit", func(p *TransitionProof) { p.Group[1].Ops = p.Group[0].Ops }, ErrFormat},
		{"op lines beside a transaction that has its own", func(p *TransitionProof) {
			*p = v.transition(next, v.size(), v.states[commits[2]])
			p.Group[0].Ops = v.wide[size]
		}, ErrFormat},
		{"no records", func(p *TransitionProof) { p.Group = nil }, ErrFormat},
		{"no commit before it", func(p *TransitionProof) { p.Before = nil }, ErrFormat},
		{"a commit before the first", func(p *TransitionProof) { p.Size = 0 }, ErrFormat},
		{"another size", func(p *TransitionProof) { p.Size++ }, ErrProof},
		{"the greatest size", func(p *TransitionProof) { p.Size = MaxSize }, ErrProof},
		{"two groups at once", func(p *TransitionProof) {
			second := v.transition(next, v.size(), v.states[commits[2]])
			p.Group = append(p.Group, second.Group...)
			*p = v.rebound(*p, size-1, next+uint64(len(second.Group)))
		}, ErrProof},
		{"half a group", func(p *TransitionProof) {
			*p = v.transition(next, v.size(), v.states[commits[2]])
			p.Group = p.Group[:1]
			*p = v.rebound(*p, next-1, next+1)
		}, ErrProof},
		{"from the middle of a group", func(p *TransitionProof) {
			*p = v.transition(next, v.size(), v.states[commits[2]])
			p.Size, p.Before, p.Group = next+1, v.lines[next], p.Group[1:]
			*p = v.rebound(*p, next, commits[3]+1)
		}, ErrProof},
	} {
		p := honest()
		c.change(&p)
		if _, err := ver.Verify(p.Encode()); !errors.Is(err, c.want) || bySum(err) || errors.Is(err, ErrDamaged) {
			t.Errorf("%s: got %v, wanted %v", c.name, err, c.want)
		}
	}
}

// rebound makes the path right for records that stand in a row.
func (v *vault) rebound(p TransitionProof, first, end uint64) TransitionProof {
	var indices []uint64
	for seq := first; seq < end; seq++ {
		indices = append(indices, seq)
	}
	var err error
	if p.Path, err = merkle.MultiProof(indices, v.size(), leafReader(v.leaves)); err != nil {
		v.t.Fatal(err)
	}
	return p
}

// TestEvidenceOfLyingLogs are logs that broke a rule and signed it: somebody who has the state
// as it should be makes the file, and it says to anybody that the log is damaged.
func TestEvidenceOfLyingLogs(t *testing.T) {
	op := func(v *vault, prev, skip, n uint64) {
		op := put('k', "colours/03", "lie")
		op.Prev, op.Skip, op.N = prev, skip, n
		line := sure(op.Append(nil))
		v.add(&record.Tx{Actor: "alice", Req: v.request([][]byte{line}), Ops: []record.Op{op}})
	}
	commit := func(v *vault, change func(c *record.Commit)) {
		c := v.commitBody()
		change(c)
		v.add(c)
		v.endGroup()
	}
	plain := func(*record.Commit) {}
	for _, c := range []struct {
		name string
		lie  func(v *vault)
		want string
	}{
		{"nothing", func(v *vault) { v.tx(put('k', "a", "1")); v.commit() }, ""},
		{"a state root", func(v *vault) {
			v.tx(put('k', "a", "1"))
			commit(v, func(c *record.Commit) { c.State[3] ^= 1 })
		}, "its group changes the state root from"},
		{"a key that the state does not have", func(v *vault) {
			before := v.state
			v.tx(put('k', "a", "1"))
			v.state = before
			v.tx(put('k', "b", "1"))
			v.commit()
		}, "its group changes the state root from"},
		{"a state that changed by itself", func(v *vault) {
			v.apply([]record.Op{del('k', "colours/01")})
			v.commit()
		}, "its group changes the state root from"},
		{"prev", func(v *vault) { op(v, 5, 2, 6); commit(v, plain) }, "has prev 5 and n 6, but the previous version is version 5"},
		{"a version that is left out", func(v *vault) { op(v, 16, 0, 7); commit(v, plain) }, "and n 7, but the previous version is version 5"},
		{"a first version of a key that has some", func(v *vault) { op(v, 0, 0, 1); commit(v, plain) }, "has prev 0 and n 1, but the previous version is version 5"},
		{"a second version of a key that has none", func(v *vault) {
			op := put('k', "new", "lie")
			op.Prev, op.N, op.Skip = 3, 2, 3
			v.add(&record.Tx{Actor: "alice", Req: v.request([][]byte{sure(op.Append(nil))}), Ops: []record.Op{op}})
			commit(v, plain)
		}, "has prev 3 and n 2, but the previous version is version 0"},
		{"a request", func(v *vault) {
			v.whole = false
			v.tx(put('k', "a", "1"))
			v.commit()
		}, "req is"},
		{"a time", func(v *vault) {
			line := sure(record.New(v.size(), epoch, &record.Tx{Actor: "alice", Req: v.request([][]byte{sure((&record.Op{Kind: record.OpAppend}).Append(nil))}), Ops: []record.Op{{Kind: record.OpAppend}}}).Append(nil))
			v.addLine(line)
			commit(v, plain)
		}, "which is earlier than"},
		{"a place", func(v *vault) {
			v.addLine(sure(record.New(v.size()+1, v.clock(v.size()), v.commitBody()).Append(nil)))
			v.endGroup()
		}, "it claims to be record"},
		{"a height", func(v *vault) { commit(v, func(c *record.Commit) { c.Height++ }) }, "commit of height"},
		{"the commit before", func(v *vault) { commit(v, func(c *record.Commit) { c.Prev = &merkle.Hash{} }) }, "it names a previous commit"},
		{"an epoch", func(v *vault) { commit(v, func(c *record.Commit) { c.Epoch = 2 }) }, "epoch 2"},
		{"the lines of the group", func(v *vault) { commit(v, func(c *record.Commit) { c.Lines[0]++ }) }, "the lines of its group"},
		{"the root of the tree", func(v *vault) { commit(v, func(c *record.Commit) { c.Root[0]++ }) }, "the preceding records have root"},
		{"a line that is no record", func(v *vault) {
			v.addLine([]byte(`{"v":1,"kind":"tx","seq":1,"time":"2026-01-02T03:04:05.000000006Z"}`))
			commit(v, plain)
		}, "record"},
		{"a second genesis", func(v *vault) {
			v.addLine(bytes.Replace(v.lines[0], []byte(`"v":1,"kind":"genesis","seq":0`), fmt.Appendf(nil, `"v":2,"kind":"genesis","seq":%d`, v.size()), 1))
			commit(v, plain)
		}, "genesis only at record 0"},
	} {
		v := groupVault(t)
		size, honest := v.size(), v.state
		c.lie(v)
		for _, more := range []bool{false, true} { // as the newest group, and as an older one
			if more {
				v.commit()
			}
			res, err := v.verifier().Verify(v.transition(size, v.size(), honest).Encode())
			if c.want == "" {
				if err != nil || res.Claim().(Transition).Size != size {
					t.Errorf("%s: %v", c.name, err)
				}
				continue
			}
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got %v, wanted %q", c.name, err, c.want)
			}
		}
	}
}

// TestStrangeRecords: what this program does not know may change the state. If it does not,
// the group is as good as any.
func TestStrangeRecords(t *testing.T) {
	v := groupVault(t)
	size, before := v.size(), v.state
	v.addLine(bytes.Replace(v.lines[1], []byte(`"v":1,"kind":"commit","seq":1`), fmt.Appendf(nil, `"v":2,"kind":"commit","seq":%d`, size), 1))
	v.commit()
	if _, err := v.verifier().Verify(v.transition(size, v.size(), before).Encode()); !errors.Is(err, ErrUnknownVersion) {
		t.Errorf("a commit of another version: %v", err)
	}
	for _, kind := range []string{`"v":1,"kind":"hold"`, `"v":2,"kind":"tx"`} {
		for _, changes := range []bool{false, true} {
			v := groupVault(t)
			size, before := v.size(), v.state
			v.addLine(fmt.Appendf(nil, `{%s,"seq":%d,"time":"%s"}`, kind, size, v.clock(size).Format("2006-01-02T15:04:05.000000000Z")))
			if changes {
				v.apply([]record.Op{del('k', "colours/01")})
			}
			v.commit()
			_, err := v.verifier().Verify(v.transition(size, v.size(), before).Encode())
			if changes != errors.Is(err, ErrUnknownVersion) || !changes && err != nil {
				t.Errorf("%s, it changes the state: %v: %v", kind, changes, err)
			}
		}
	}
}

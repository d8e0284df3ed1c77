package lanes

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// cell is a version of a key in the model. Every write has its own stamp.
type cell struct {
	stamp int
	value string // empty for a delete
}

type modelTx struct {
	seq    uint64
	saw    map[string]int // the stamp of each key that it reads or writes
	writes map[string]cell
}

type modelDevice struct {
	*device
	home   map[string]cell // at the last refresh
	log    []*modelTx
	merged int // transactions of log that home has
	known  int // of those, how many the device knows about
}

func (d *modelDevice) view() map[string]cell {
	view := maps.Clone(d.home)
	for _, tx := range d.log[d.known:] {
		maps.Copy(view, tx.writes)
	}
	return view
}

// world runs three devices and a home next to a model, which knows nothing of records, bases or cursors.
type world struct {
	t       *testing.T
	r       *rand.Rand
	home    *testHome
	devices []*modelDevice
	stamps  int

	state   map[string]cell
	history map[string][]string
	open    map[string]*modelTx // conflicts, by their keys at home
	seen    map[string]int
}

var errCrash = errors.New("crash")

// TestModel checks that every write is applied once or is a conflict, and that all devices converge.
func TestModel(t *testing.T) {
	tally.FromCI(t)
	seen := map[string]int{}
	seeds := tally.RareCases(2, 8, 15, 1000)
	for seed := range tally.MixedSeeds(2, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &world{
				t: t, r: rand.New(rand.NewPCG(uint64(seed), 40)), home: newHome(t), seen: seen,
				state: map[string]cell{}, history: map[string][]string{}, open: map[string]*modelTx{},
			}
			for _, name := range []string{"a", "b", "c"} {
				w.devices = append(w.devices, &modelDevice{device: newDevice(w.home, name), home: map[string]cell{}})
			}
			for range 100 {
				w.step()
			}
			w.converge()
		})
	}
	for _, event := range []string{"applied", "conflict", "resolved", "crash before", "crash after", "race", "partition"} {
		if seen[event] == 0 {
			t.Errorf("no history had the event %q", event)
		}
	}
	t.Log(seen)
	tally.Add(t, tally.Histories, seeds)
}

func (w *world) step() {
	d := w.devices[w.r.IntN(len(w.devices))]
	switch n := w.r.IntN(100); {
	case n < 45:
		w.write(d)
	case n < 50:
		key, c := w.key(), w.newCell()
		w.home.put(key, c.value)
		w.apply(map[string]cell{key: c})
	case n < 70:
		w.merge(d, true)
	case n < 85:
		w.refresh(d)
	case n < 90:
		w.partition(d)
	case n < 96:
		w.resolve()
	default:
		d.crash()
	}
	w.compare("the device", d.contents(), d.view())
}

func (w *world) key() string { return fmt.Sprint("k", w.r.IntN(12)) }

func (w *world) newCell() cell {
	w.stamps++
	return cell{w.stamps, fmt.Sprint("value ", w.stamps)}
}

func (w *world) write(d *modelDevice) {
	tx, view := &modelTx{saw: map[string]int{}, writes: map[string]cell{}}, d.view()
	var ops []Op
	for range 1 + w.r.IntN(3) {
		key, c := w.key(), w.newCell()
		if _, twice := tx.saw[key]; twice {
			continue
		}
		switch tx.saw[key] = view[key].stamp; w.r.IntN(6) {
		case 0:
			cond := &record.Cond{Kind: record.Present}
			if view[key].value == "" {
				cond.Kind = record.Absent
			}
			ops = slices.Insert(ops, 0, Op{Kind: record.OpIf, Key: []byte(key), If: cond})
		case 1:
			ops, tx.writes[key] = append(ops, del(key)), cell{stamp: c.stamp}
		default:
			ops, tx.writes[key] = append(ops, put(key, c.value)), c
		}
	}
	tx.seq = d.commit(ops...)
	d.log = append(d.log, tx)
}

func (w *world) apply(writes map[string]cell) {
	for key, c := range writes {
		w.state[key], w.history[key] = c, append(w.history[key], c.value)
	}
}

// follow lets the model merge one transaction whenever home has committed a receipt.
func (w *world) follow(d *modelDevice, b *Batch) {
	_, seq, ok := parseKey(receiptsFolder, b.Ops[len(b.Ops)-1].Key)
	if !ok {
		return
	}
	if d.merged == len(d.log) || d.log[d.merged].seq != seq {
		w.t.Fatalf("home merged record %d of lane %s after %d of its %d transactions", seq, d.lane.Name, d.merged, len(d.log))
	}
	tx := d.log[d.merged]
	d.merged++
	for key, stamp := range tx.saw {
		if w.state[key].stamp != stamp {
			w.open[string(keyFor(conflictsFolder, d.lane.ID(), seq))] = tx
			w.seen["conflict"]++
			return
		}
	}
	w.apply(tx.writes)
	w.seen["applied"]++
}

// merge merges a lane. With faults, home may crash around any commit, or a second merge may overtake the first.
func (w *world) merge(d *modelDevice, faults bool) {
	var crashed *fsx.Mem
	chance := func(event string) bool {
		hit := faults && w.r.IntN(12) == 0
		if hit {
			w.seen[event]++
		}
		return hit
	}
	crash := func(event string) error {
		if chance(event) {
			crashed = w.home.disk.Clone()
			return errCrash
		}
		return nil
	}
	h := &testHome{machine: w.home.machine}
	h.before = func(*Batch) error {
		if chance("race") {
			w.merge(d, false)
		}
		return crash("crash before")
	}
	h.after = func(b *Batch) error {
		w.follow(d, b)
		return crash("crash after")
	}
	if _, err := h.merge(d.device); crashed != nil {
		w.home.restart(crashed)
	} else if err != nil || d.merged != len(d.log) {
		w.t.Fatalf("the merge ended after %d of %d transactions: %v", d.merged, len(d.log), err)
	}
}

func (w *world) refresh(d *modelDevice) {
	d.refresh(w.home)
	d.home, d.known = maps.Clone(w.state), d.merged
}

// partition breaks off the transfer of a lane. A later transfer resumes it.
func (w *world) partition(d *modelDevice) {
	from, to := d.vault, delta.NewMirror(w.home.store, d.lane.Name, delta.Options{})
	var sent bytes.Buffer
	check(delta.Write(w.t.Context(), from, &sent, must(to.Position(w.t.Context()))))
	sent.Truncate(sent.Len() * w.r.IntN(100) / 100)
	if _, err := to.ReadDelta(w.t.Context(), &sent); err != nil && !errors.Is(err, base.ErrInterrupted) {
		w.t.Fatal(err)
	}
	w.seen["partition"]++
}

// conflicts returns home's open conflicts, which must be those of the model and hold all their values.
func (w *world) conflicts() []*Conflict {
	open := must(Conflicts(w.home.reader()))
	if len(open) != len(w.open) {
		w.t.Fatalf("home has %d open conflicts, expected %d", len(open), len(w.open))
	}
	for _, c := range open {
		tx := w.open[string(keyFor(conflictsFolder, c.Lane, c.LaneSeq))]
		if tx == nil || len(c.Ops) != len(tx.saw) {
			w.t.Fatalf("home has the conflict %s, and the model has %v", encode(c), tx)
		}
		for _, d := range c.Ops {
			if value := tx.writes[string(d.Key)].value; value != "" && w.home.get(string(c.ValueKey(d.Lane))) != value {
				w.t.Fatalf("conflict %d has lost %q", c.Seq, value)
			}
		}
	}
	return open
}

func (w *world) resolve() {
	open := w.conflicts()
	if len(open) == 0 {
		return
	}
	c, choice := open[w.r.IntN(len(open))], []Choice{TakeHome, ForceLane}[w.r.IntN(2)]
	must(Resolve(w.t.Context(), w.home, c.Seq, choice))
	name := string(keyFor(conflictsFolder, c.Lane, c.LaneSeq))
	if choice == ForceLane {
		for key, written := range w.open[name].writes {
			w.apply(map[string]cell{key: {w.newCell().stamp, written.value}})
		}
	}
	delete(w.open, name)
	w.seen["resolved"]++
}

func (w *world) compare(who string, got map[string]string, model map[string]cell) {
	expected := map[string]string{}
	for key, c := range model {
		if c.value != "" {
			expected[key] = c.value
		}
	}
	if !maps.Equal(got, expected) {
		w.t.Fatalf("%s reads %v, expected %v", who, got, expected)
	}
}

func (w *world) converge() {
	for _, d := range w.devices {
		w.merge(d, false)
		w.home.mustMerge(d.device, 0, 0)
	}
	w.conflicts()
	for _, d := range w.devices {
		w.refresh(d)
		w.compare("at the end, the device", d.contents(), w.state)
		if n := must(must(d.lane.View()).Unmerged()); n != 0 {
			w.t.Fatalf("lane %s has %d unmerged transactions", d.lane.Name, n)
		}
	}
	view := w.home.vault.View()
	for key, expected := range w.history {
		var got []string
		for e, err := range view.History([]byte(key)) {
			value := ""
			if must(e, err).Live {
				value = string(must(must(view.Value(e)).Bytes()))
			}
			got = slices.Insert(got, 0, value)
		}
		if !slices.Equal(got, expected) {
			w.t.Fatalf("key %s has the versions %q, expected %q", key, got, expected)
		}
	}
}

// TestPowerCuts cuts home's power during a merge, and merges again.
func TestPowerCuts(t *testing.T) {
	h := newHome(t)
	d := newDevice(h, "laptop")
	d.commit(put("a", "first"))
	d.commit(put("b", "lane"), put("c", "lane"))
	d.commit(put("a", "second"))
	h.put("b", "home")
	lane := must(newHome(t).receive(d, "laptop"))
	h.close()
	disk := h.disk.Clone()
	disk.Record()
	h.open(disk)
	must(Merge(t.Context(), h, lane))
	h.restart(disk.Clone())
	n, every := 0, tally.Cases(4, 1, 1)
	for state := range disk.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(1, 2, 32), Seed: tally.Seed(0)}) {
		if state.Prefix%every != 0 {
			continue
		}
		h.restart(state.Disk)
		must(Merge(t.Context(), h, lane))
		open, a := must(Conflicts(h.reader())), must(h.reader().Get([]byte("a")))
		if len(open) != 1 || a.N != 2 || h.get("a")+h.get("b")+h.get("c") != "secondhomeabsent" || h.get(string(open[0].ValueKey(open[0].Ops[1].Lane))) != "lane" {
			t.Fatalf("after operation %d (%s), key a has %d versions, and the conflicts are %s", state.Prefix, state.Desc, a.N, encode(open))
		}
		n++
	}
	if n < 3 {
		t.Fatalf("only %d power cuts were tried", n)
	}
	tally.Add(t, tally.CrashStates, n)
}

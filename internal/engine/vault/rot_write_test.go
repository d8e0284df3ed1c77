package vault_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// Here a bit flips in memory, between the hash of some bytes and their way to the disk:
// in each write of a life, one at a time. The life ends cleanly or by a kill. Then
//
//	gone       the files are those of a life without a flip: the bytes were written again, or let go
//	told       an error of that life, or the next one, names a file that is not what it should be
//	harmless   it is not, nobody names it, and TestRot has the reason
//
// is right, and nothing else. What a recovery wrote again from the write-ahead log counts as
// harmless. So nothing false is served, nothing that was acknowledged is
// missing without a word. What is sealed is read again before a checkpoint covers it: so a
// tile or a sealed block is never among the files that are not what they should be.

// onDisk is one life on a disk: what was acknowledged, and what was said of trouble. It
// goes on as long as it is let. In each transaction another key is put.
func onDisk(d fsx.Disk, killed bool) (want vaulttest.Written, said []string) {
	ctx := context.Background()
	want.Values = map[string]string{}
	note := func(err error) {
		if err != nil {
			said = append(said, err.Error())
		}
	}
	store, err := vaulttest.Create(ctx, vaulttest.ScriptHost(d, 1), base.CreateOptions{Genesis: func(g *record.Genesis) {
		vaulttest.Small(g)
		g.RunRecords, g.RunOps, g.FileRecords = 100, 400, 200
	}}, vaulttest.ScriptOptions())
	if err != nil {
		return want, []string{err.Error()}
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		note(errors.Join(err, store.Close()))
		return want, said
	}
	commit := func(values map[string]string, txs ...*vault.Tx) {
		receipts, err := vaulttest.CommitGroup(v, txs...)
		if note(err); err != nil {
			return
		}
		maps.Copy(want.Values, values)
		for _, r := range receipts {
			line, err := v.View().Record(r.Seq)
			note(err)
			want.Lines = append(want.Lines, make([]string, r.Size-uint64(len(want.Lines)))...)
			want.Lines[r.Seq] = string(line)
		}
	}
	puts := func(name string, n int) {
		values, txs := map[string]string{}, make([]*vault.Tx, n)
		for i := range txs {
			key := fmt.Sprint(name, i)
			values[key] = "value of " + key
			txs[i] = vaulttest.Put(key, values[key])
		}
		commit(values, txs...)
	}
	puts("a", 1)
	puts("b", 40)
	note(v.Publisher().Settle())
	big := strings.Repeat("0123456789", 25)
	if c, err := v.Stage(ctx, strings.NewReader(big)); err != nil {
		note(err)
	} else {
		tx := &vault.Tx{Actor: "script"}
		tx.Put([]byte("big"), c, vault.PutOptions{})
		commit(map[string]string{"big": big}, tx)
	}
	puts("c", 220)
	note(v.Publisher().Settle())
	puts("d", 1)
	note(v.Publisher().Settle())
	puts("e", 1)
	st := v.Status()
	said = append(append(said, st.Recovered...), notice.Texts(st.Notes)...)
	if !killed {
		note(store.Close())
	}
	return want, said
}

var beside = regexp.MustCompile(`\.new-\d+-`) // what a file is called before it is published

// TestFlippedWrites flips a bit of each write.
func TestFlippedWrites(t *testing.T) {
	tally.FromCI(t)
	bits, step := tally.Cases(4, 4, 64), tally.RareCases(23, 5, 1, 1) // of each write
	cases, sums := 0, map[string]int{}
	for _, killed := range []bool{false, true} {
		mem := fsx.NewMem()
		var writes []fsx.Call
		want, said := onDisk(fsx.Fault(mem, func(c fsx.Call) error {
			if c.Op == "write" && c.Len > 0 {
				writes = append(writes, c)
			}
			return nil
		}), killed)
		mem.Kill()
		x := outcome{killed: killed, lines: want.Lines, whole: bytesBelow(t, mem)}
		more, lie := want.Live(mem, vaulttest.ScriptOptions(), nil)
		if x.after = bytesBelow(t, mem); lie != nil || len(said) > 0 {
			t.Fatal(lie, said, more)
		}
		for i := range tally.Every(step, len(writes)*bits) {
			call := writes[i/bits]
			flip := fsx.Flip((i%bits*call.Len/bits*8 + i*7919) % (call.Len * 8)) // spread over the write
			disk := fsx.NewMem()
			want, said := onDisk(fsx.Fault(disk, func(c fsx.Call) error {
				if c.N == call.N {
					return flip
				}
				return nil
			}), killed)
			disk.Kill()
			ending, err := x.judge(t, disk, want, said, beside.ReplaceAllString(call.Name, ""))
			if sums[ending]++; err != nil && sums[ending] <= 20 {
				t.Errorf("killed %v, %v, bit %d: %s: %v", killed, call, flip, ending, err)
			}
			cases++
		}
	}
	t.Logf("%v", sums)
	tally.Add(t, tally.Flips, cases)
}

// bytesBelow returns the files of a vault.
func bytesBelow(t testing.TB, d fsx.Disk) map[string]string {
	files := map[string]string{}
	for _, file := range vaulttest.FilesBelow(t, d, "vaults/main") {
		files[file] = string(vaulttest.ReadAll(d, file))
	}
	return files
}

// outcome is how a life without a flip goes.
type outcome struct {
	killed       bool
	lines        []string          // of the log
	whole, after map[string]string // the files at its end, and when the next one has ended too
}

// judge lives on with a disk after a write with a flip, and says how that ended.
func (x *outcome) judge(t testing.TB, disk fsx.Disk, want vaulttest.Written, said []string, flipped string) (string, error) {
	now := bytesBelow(t, disk)
	var wrong []string
	for file := range maps.Keys(x.whole) {
		if b, ok := now[file]; !ok || b != x.whole[file] {
			wrong = append(wrong, file)
		}
	}
	for file, b := range now {
		if _, ok := x.whole[file]; !ok {
			wrong = append(wrong, file)
		}
		if strings.Contains(file, "/sealed/") && !strings.Contains(file, record.IDOf([]byte(b)).Hex()) {
			return "sealed", fmt.Errorf("%s is another block", file)
		}
	}
	slices.Sort(wrong)
	in := func(folder string) func(string) bool {
		return func(file string) bool { return strings.Contains(file, folder) }
	}
	if slices.ContainsFunc(wrong, in("/tile/")) && !slices.ContainsFunc(wrong, in("/log/")) {
		return "sealed", fmt.Errorf("%v: a tile is not that of the log", wrong)
	}
	more, lie := want.Live(disk, vaulttest.ScriptOptions(), nil)
	text := strings.Join(append(said, more...), "\n")
	switch {
	case lie != nil:
		return "false", lie
	case len(wrong) == 0:
		return "gone", nil
	case slices.ContainsFunc(append(wrong, flipped), func(file string) bool { return vaulttest.Names(text, file) }):
		return "told", nil
	}
	if !slices.Equal(want.Lines, x.lines) { // since a block was not sealed, say: then most files are others, and right
		wrong = []string{flipped}
	}
	for _, file := range wrong {
		// A check names every wrong bit of a block (TestFlippedBits): where it is content, and a
		// recovery has written, the block is whole, also if this life has sealed it later.
		mended := string(vaulttest.ReadAll(disk, file)) == x.after[file] || strings.Contains(file, "/blocks/")
		if ending, err := vaulttest.Judge([]string{text}, nil, mended, fmt.Sprintf("killed %v", x.killed), file); err != nil {
			return ending, fmt.Errorf("%s: %w", file, err)
		}
	}
	return "harmless", nil
}

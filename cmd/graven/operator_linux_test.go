package main

// An operator runs random commands from a timer, and reads only their exit codes. This file has the model that those codes
// must keep true, and operatorsteps_linux_test.go has the commands.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/testkit/tally"
)

// storedText is one value as its writer thinks of it. Its text occurs nowhere else.
type storedText struct {
	vault, key    string
	class, person string
	holds         []string // the matters that were placed over it; "extended" stands for an extension
}

func (v storedText) mustBeKept() bool {
	return len(v.holds) > 0 || v.class == "books" || v.class == "sealed"
}

// belief is what the exit codes have told the operator.
type belief struct {
	values map[string]storedText // by their texts
	newest map[string]storedText // by vault and key
	bound  map[string]bool       // by vault and prefix
}

func (b belief) clone() belief {
	return belief{maps.Clone(b.values), maps.Clone(b.newest), maps.Clone(b.bound)}
}

// contents is what a store really has.
type contents struct {
	readable map[string]bool // texts
	state    string          // the versions of all keys, rows and rules
}

type operator struct {
	*testing.T
	*rand.Rand
	belief
	dir, store string
	now        contents
	commands   []string
	counts     map[string]int

	texts, lives int
	// saved is the folder of the last successful backup, with what was believed and readable then.
	saved       string
	savedBelief belief
	savedTexts  map[string]bool
	unconfirmed bool
	wantsKey    bool // a backup was refused, so the operator adds the recovery key
}

var (
	operatorVaults = []string{"main", "calls"}
	operatorText   = regexp.MustCompile(`text-\d+-end`)
)

// TestOperatorOfExitCodes has fixed seeds first, with which it catches its planted bugs.
func TestOperatorOfExitCodes(t *testing.T) {
	t.Parallel()
	const fixed, steps = 3, 70
	seeds, counts := lifeSetting(t, "GRAVEN_SEEDS", tally.RareCases(fixed, 12, 100, 1000)), map[string]int{}
	for seed := range tally.MixedSeeds(fixed, seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			dir, err := os.MkdirTemp(memoryFolder(), "operator-")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = os.RemoveAll(dir) })
			setEnv(t, "XDG_STATE_HOME", filepath.Join(dir, "state"))
			o := &operator{T: t, Rand: rand.New(rand.NewPCG(uint64(seed), 1)), dir: dir, store: filepath.Join(dir, "store"), counts: counts}
			o.belief = belief{map[string]storedText{}, map[string]storedText{}, map[string]bool{}}
			o.begin(seed%3 != 0)
			for range steps {
				o.step()
			}
			o.loseStore()
		})
	}
	t.Log(counts)
	for _, outcome := range []string{"put", "import", "sql", "HTTP", "S3", "hold", "shred", "dispose", "backup", "archive", "restore", "shred refused", "backup refused"} {
		if counts[outcome] == 0 && !t.Failed() {
			t.Errorf("no seed had the outcome %q", outcome)
		}
	}
	tally.Add(t, tally.Histories, seeds)
}

func (o *operator) fail(format string, args ...any) {
	o.Helper()
	o.Fatalf("%s\nafter:\n%s", fmt.Sprintf(format, args...), strings.Join(o.commands, "\n"))
}

func (o *operator) check(err error) {
	o.Helper()
	if err != nil {
		o.fail("%v", err)
	}
}

// exec runs a command, and discards its standard error.
func (o *operator) exec(ctx context.Context, input string, out io.Writer, args ...string) (ok bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	env := envOf(o)
	env["GRAVEN_STORE"] = o.store
	return runApp(ctx, &cli.App{In: strings.NewReader(input), Out: out, Err: io.Discard, Conf: cli.Config{Env: env}}, args) == cli.ExitOK
}

// run is exec for a command that the model judges.
func (o *operator) run(input string, args ...string) (ok bool) {
	o.Helper()
	ok = o.exec(o.Context(), input, io.Discard, args...)
	o.judge(args[0], ok, strings.Join(args, " "))
	return ok
}

func (o *operator) must(args ...string) {
	o.Helper()
	if !o.run("", args...) {
		o.fail("graven %s has failed", args[0])
	}
}

// judge looks at the store after an action.
func (o *operator) judge(kind string, ok bool, action string) {
	o.Helper()
	o.commands = append(o.commands, fmt.Sprintf("%-5v %s", ok, action))
	before := o.now
	if o.now = o.look(); ok {
		o.counts[kind]++
	} else if o.counts[kind+" refused"]++; o.now.state != before.state {
		o.fail("a refused command has changed the store")
	}
	for text := range before.readable {
		if v := o.values[text]; !o.now.readable[text] && (v.mustBeKept() || kind != "shred" && kind != "dispose") {
			o.fail("%s is destroyed: %+v", text, v)
		}
	}
}

// look reads every version in the store through the library.
func (o *operator) look() contents {
	s, err := local.Open(o.Context(), o.store, base.Options{ReadOnly: true})
	o.check(err)
	defer func() { o.check(s.Close()) }()
	names, err := s.Vaults(o.Context())
	o.check(err)
	c, state := contents{readable: map[string]bool{}}, &strings.Builder{}
	for _, name := range names {
		v, err := s.Vault(o.Context(), name)
		o.check(err)
		for space, prefix := range map[byte]string{record.SpaceUser: "", record.SpaceSQL: "", record.SpaceSystem: "retention/"} {
			w := v.View().In(space)
			for key, err := range w.List(ledger.Query{Prefix: []byte(prefix), Deleted: true}) {
				if o.check(err); !bytes.HasPrefix(key.Key, []byte("retention/clock")) {
					fmt.Fprintf(state, "%s %q %d\n", name, key.Key, key.Seq)
				}
				if space != record.SpaceSystem {
					o.addTexts(c.readable, w, key.Key)
				}
			}
		}
	}
	c.state = strings.Join(slices.Sorted(strings.Lines(state.String())), "")
	return c
}

func (o *operator) addTexts(readable map[string]bool, w *ledger.View, key []byte) {
	for e, err := range w.History(key) {
		if o.check(err); !e.Live {
			continue
		}
		value, err := w.Value(e)
		if errors.Is(err, retention.ErrErased) {
			continue
		}
		o.check(err)
		content, err := value.Bytes()
		o.check(err)
		for _, text := range operatorText.FindAll(content, -1) {
			readable[string(text)] = true
		}
	}
}

// wrote notes a successful write. What the writer has not named comes from a binding, or from the key's previous version.
func (o *operator) wrote(text string, v storedText) {
	o.Helper()
	previous, folder := o.newest[v.vault+" "+v.key], strings.ToLower(strings.Split(v.key, "/")[0])
	if v.class == "" && o.bound[v.vault+" "+folder] {
		v.class = map[string]string{"staff": "people", "books": "books"}[folder]
	} else if v.class == "" {
		v.class = previous.class
	}
	if v.person == "" && v.class != "main" && v.class != "books" {
		v.person = previous.person
	}
	if o.values[text], o.newest[v.vault+" "+v.key] = v, v; !o.now.readable[text] {
		o.fail("%s was acknowledged, and cannot be read", text)
	}
}

// personOf also counts the keys under staff/ from before its binding.
func (o *operator) personOf(v storedText) string {
	if person, isStaff := strings.CutPrefix(v.key, "staff/"); isStaff && o.bound[v.vault+" staff"] {
		return strings.Split(person, "/")[0]
	}
	return v.person
}

// erased requires that nothing of a person is left in some vaults.
func (o *operator) erased(person string, vaults []string) {
	o.Helper()
	onDisk := map[string]bool{}
	o.check(filepath.WalkDir(o.store, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		for _, text := range operatorText.FindAll(content, -1) {
			onDisk[string(text)] = true
		}
		return err
	}))
	for text, v := range o.values {
		if o.personOf(v) == person && slices.Contains(vaults, v.vault) && (o.now.readable[text] || onDisk[text]) {
			o.fail("%s of %s is left (readable: %v): %+v", text, person, o.now.readable[text], v)
		}
	}
}

// backedUp notes a successful backup.
func (o *operator) backedUp(folder string) {
	o.saved, o.savedBelief, o.savedTexts = folder, o.clone(), o.now.readable
}

// loseStore requires that the last successful backup can be restored, read and written on. The holds that were placed after
// it still bind the operator, who cannot know that they are lost.
func (o *operator) loseStore() {
	o.Helper()
	if o.saved == "" {
		return
	}
	o.check(os.RemoveAll(o.store))
	o.now, o.lives, o.unconfirmed = contents{}, o.lives+1, true
	held := o.values
	o.belief = o.savedBelief.clone()
	for text, v := range o.values {
		v.holds = held[text].holds
		o.values[text] = v
	}
	if !o.exec(o.Context(), "", io.Discard, "restore", o.saved, "--recovery-key", o.path("r.key")) {
		o.fail("the backup in %s cannot be restored", o.saved)
	}
	o.judge("restore", true, "restore "+o.saved)
	if !maps.Equal(o.now.readable, o.savedTexts) {
		o.fail("the backup had %v, and its restore has %v", o.savedTexts, o.now.readable)
	}
	for _, vault := range operatorVaults {
		o.must("adopt", "--new-origin", "--reason", "the disk failed", "--vault", vault)
		o.must("put", "after/the/restore", "-", "--class", "people", "--vault", vault)
	}
}

func (o *operator) path(name string) string { return filepath.Join(o.dir, name) }

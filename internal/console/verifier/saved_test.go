package verifier

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/testkit/savedtest"
	"graven/internal/testkit/tally"
	"graven/internal/util/textfile"
)

// savedVector is a saved file and what Go says of it. testdata/saved.js reads it.
type savedVector struct {
	Name   string   `json:"name"`
	Kind   string   `json:"kind"` // proof, checkpoint or vkey
	File   []byte   `json:"file"`
	VKeys  []string `json:"vkeys"`
	Want   object   `json:"want"`   // members of the result; nil: refused
	Damage string   `json:"damage"` // Go's DamageError, if that is why
	Cause  string   `json:"cause"`  // a pattern that the error must match
}

// savedCases collects files in all their forms, and checks Go's verdict on each.
type savedCases struct {
	t       *testing.T
	vectors []savedVector
}

// savedFile is a clean file and its reader.
type savedFile struct {
	name, kind, text string
	vkeys            []string
	valid            bool
	read             func(text string) (object, error)
}

// add tries a file in each form. A valid file gives its clean result or an error that names the cause,
// and any other file is refused.
func (c *savedCases) add(f savedFile, text string, forms []savedtest.Form, mayPass bool) {
	clean, _ := f.read(f.text)
	for _, form := range forms {
		changed := form.Change(text)
		got, err := f.read(changed)
		v := savedVector{Name: f.name + ", " + form.Name, Kind: f.kind, File: []byte(changed), VKeys: f.vkeys, Want: got}
		switch {
		case err == nil && (!f.valid || !mayPass && changed != text):
			c.t.Errorf("%s: accepted", v.Name)
		case err == nil && string(must(json.Marshal(got))) != string(must(json.Marshal(clean))):
			c.t.Errorf("%s: %v, expected %v", v.Name, got, clean)
		case err != nil && f.valid && !form.Names(err.Error()):
			c.t.Errorf("%s: %v; expected %q", v.Name, err, form.Cause)
		case err != nil && f.valid:
			v.Cause = form.Cause
			if damage := (*saved.DamageError)(nil); errors.As(err, &damage) {
				v.Damage = damage.Error()
			} else if f.kind != "vkey" && !errors.Is(err, textfile.ErrEncoding) {
				c.t.Errorf("%s: %v; expected a DamageError", v.Name, err)
			}
		}
		c.vectors = append(c.vectors, v)
	}
}

func (c *savedCases) addProof(name string, v vector) {
	verifier := must(proof.NewVerifier(v.VKeys[0], v.VKeys[1:]...))
	f := savedFile{name: name, kind: "proof", text: string(v.File), vkeys: v.VKeys, valid: v.Want != nil}
	f.read = func(text string) (object, error) {
		return saved.ReadProof(strings.NewReader(text), func(file []byte) (object, error) { return judge(verifier, file) })
	}
	c.add(f, f.text, savedtest.Reversible(), true)
	c.add(f, f.text, slices.Concat(savedtest.Damaging(), savedtest.Surrounding()), false)
	f.name += ", armored"
	armored := string(saved.Armor(v.File))
	c.add(f, armored, slices.Concat(savedtest.Reversible(), savedtest.Mail()), true)
	c.add(f, armored, savedtest.DamagedArmor(), false)
}

// forgery changes a proof until package proof refuses it, with a sum that is right again.
func (l *ledger) forgery(t *testing.T, file string) vector {
	// A changed line ending or byte order mark is no forgery. A key in the proof may contain a mark.
	content := func(text string) string {
		return strings.Join(strings.Fields(strings.ReplaceAll(text, "\ufeff", "")), "")
	}
	for range 1000 {
		forged := l.forge(file)
		if v := l.ask("", forged, true); v.Want == nil && content(forged) != content(file) && !strings.Contains(forged, "\r") {
			return v
		}
	}
	t.Fatalf("found no forgery of %.2000q", file)
	return vector{}
}

// TestSavedForms tries every kind of proof, a checkpoint and a key in every form, in Go and in JavaScript.
func TestSavedForms(t *testing.T) {
	tally.FromCI(t)
	c := &savedCases{t: t}
	for seed := range tally.Seeds(uint64(tally.Cases(1, 4, 20))) {
		l := newLedger(seed, "")
		for i, prove := range proofs {
			file := prove(l)
			c.addProof(fmt.Sprintf("seed %d, proof %d", seed, i), l.ask("", file, true))
			c.addProof(fmt.Sprintf("seed %d, forged proof %d", seed, i), l.forgery(t, file))
		}
		key := l.key().VKey
		verifier := must(proof.NewVerifier(key))
		note := savedFile{name: "checkpoint", kind: "checkpoint", text: l.note, vkeys: []string{key}, valid: true, read: func(text string) (object, error) {
			got, err := saved.ReadCheckpoint(strings.NewReader(text), verifier.OpenCheckpoint)
			if err != nil {
				return nil, err
			}
			return object{"size": got.Size, "root": got.Root.String()}, nil
		}}
		forged := note
		forged.name, forged.valid, forged.text = "forged checkpoint", false, strings.Replace(l.note, "\n", "\n1", 1)
		for _, f := range []savedFile{note, forged} {
			c.add(f, f.text, savedtest.Reversible(), true)
			c.add(f, f.text, savedtest.Damaging(), false)
		}
		vkey := savedFile{name: "key", kind: "vkey", text: key + "\n", valid: true, read: func(text string) (object, error) {
			got, err := saved.ReadVKey(strings.NewReader(text))
			if err != nil {
				return nil, err
			}
			return object{"vkey": got}, nil
		}}
		c.add(vkey, vkey.text, slices.Concat(savedtest.Reversible(), savedtest.Damaging()), true)
	}
	t.Run("JavaScript", func(t *testing.T) {
		needNode(t, 0)
		runNode(t, "saved.js", c.vectors...)
	})
}

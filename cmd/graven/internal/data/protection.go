package data

// This file says how values will be protected before they are stored, because clear text cannot be taken back.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/filetree"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/filing"
	"graven/record/retention"
)

// outlook predicts what the vault does with the values of one command.
type outlook struct {
	rules        filing.Rules
	asked        target.Filing
	defaultClass string // empty if no class has rules, or the caller may not read it
}

// protection is what one value gets.
type protection struct {
	class      string
	hasSubject bool
}

func outlookOf(v target.Ledger, rules filing.Rules, asked target.Filing) outlook {
	o := outlook{rules: rules, asked: asked}
	if rules.HasClasses() && asked.Class == "" {
		o.defaultClass = target.DefaultClass(v)
	}
	return o
}

func (o outlook) of(key []byte) protection {
	b := o.rules.Binding(key)
	return protection{cmp.Or(b.Class, o.asked.Class, o.defaultClass), o.asked.DataSubject != "" || b.SubjectIn(key) != ""}
}

func (o outlook) describe(p protection) string {
	switch {
	case !o.rules.HasClasses():
		return "clear text; the vault has no retention classes"
	case p.class == "":
		return "that of the vault's default class"
	}
	class, form := o.rules.Class(p.class), "clear text"
	if class.Encrypt && p.hasSubject {
		form = "encrypted, with a data subject"
	} else if class.Encrypt {
		form = "encrypted, without a data subject"
	}
	period := class.Keep.Words()
	if class.FromEvent {
		period += " after an event"
	} else if class.FromOwnDate {
		period += " after a file's own date"
	}
	return fmt.Sprintf("%s; class %s, retention period %s", form, p.class, period)
}

// miss returns the warning for a key that gets less than the binding b gives, or "". b may be the zero value.
func (o outlook) miss(key []byte, b graven.Bound) string {
	if !b.Encrypted || b.Scope.Value == "" {
		return ""
	}
	p := o.of(key)
	loss := o.rules.LossAgainst(b, p.class, p.hasSubject)
	if loss == "" {
		return ""
	}
	return fmt.Sprintf("key %q would be stored %s, because it narrowly misses the encrypted binding of %q", key, loss, b.Scope.Value)
}

// fileMiss is miss for a file of an import, which may have been meant for one of the other prefixes.
func (o outlook) fileMiss(prefix, path string, others []string) (bound, warning string) {
	key := []byte(prefix + path)
	b := o.rules.NearMiss(key)
	hasOwnBinding := o.rules.Binding(key).Scope.Value != ""
	if b.Encrypted || hasOwnBinding {
		return b.Scope.Value, o.miss(key, b)
	}
	for _, other := range others {
		meant := []byte(other + path)
		b = cmp.Or(o.rules.NearMiss(meant), o.rules.Binding(meant))
		if warning = o.miss(key, b); warning == "" {
			continue
		}
		if strings.HasPrefix(string(meant), b.Scope.Value) {
			return b.Scope.Value, warning + "; did you mean --prefix " + cli.Quote(other) + "?"
		}
		return b.Scope.Value, warning + "; check --prefix"
	}
	return "", ""
}

// likelyPrefixes returns what may have been meant: the prefix with its slash, or without one, the folder's own path.
func likelyPrefixes(dir, prefix string) (list []string) {
	if strings.HasSuffix(prefix, "/") {
		return nil
	}
	if prefix != "" {
		return []string{prefix + "/"}
	}
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	for _, name := range slices.Backward(strings.Split(strings.Trim(filepath.ToSlash(dir), "/"), "/")) {
		prefix = name + "/" + prefix
		list = append(list, prefix)
	}
	return list
}

// announce says how the files of an import will be protected, and lets a person stop it after a near miss.
func (t *treeVault) announce(tree *filetree.Tree, dir string, options filetree.ImportOptions) error {
	o := outlookOf(t.v, t.rules, t.filing)
	var others []string
	if t.rules.EncryptsUnder("") {
		others = likelyPrefixes(dir, options.Prefix)
	}
	counts, misses := map[protection]int{}, map[string]string{}
	tree.EachFile(func(path string) {
		counts[o.of([]byte(options.Prefix+path))]++
		if bound, warning := o.fileMiss(options.Prefix, path, others); warning != "" {
			misses[bound] = cmp.Or(misses[bound], warning)
		}
	})
	byText := func(x, y protection) int { return strings.Compare(o.describe(x), o.describe(y)) }
	for _, p := range slices.SortedFunc(maps.Keys(counts), byText) {
		t.a.Talk("protection of %s: %s", cli.CountOf(counts[p], "file"), cli.OneLine(o.describe(p)))
	}
	t.a.Warn(slices.Sorted(maps.Values(misses))...)
	if len(misses) == 0 || options.DryRun {
		return nil
	}
	return confirmMiss(t.ctx, t.a)
}

// warnerOfClearVersions returns [filetree.ImportOptions.Replacing]. It names the first key that gets an encrypted version
// after one in clear text.
func (t *treeVault) warnerOfClearVersions() func(key string) {
	predict := sync.OnceValue(func() outlook { return outlookOf(t.v, t.rules, t.filing) })
	inClear := func(v retention.Version) bool { return v.DataKey == "" && v.Erased == nil }
	said := false
	return func(key string) {
		if said || !t.rules.HasClasses() || !t.rules.Class(predict().of([]byte(key)).class).Encrypt {
			return
		}
		switch versions, err := t.v.Retention().Show(t.ctx, []byte(key)); {
		case err != nil:
			t.a.Talk("note: earlier versions keep their protection, so any in clear text stay readable")
		case slices.ContainsFunc(versions, inClear):
			t.a.Warn(fmt.Sprintf("only the new versions are encrypted; earlier ones in clear text, such as of %q, stay readable, also after a shred; see graven retention coverage", key))
		default:
			return
		}
		said = true
	}
}

// confirmKey lets a person stop a write that narrowly misses a binding. A script gets the warning of the receipt,
// except in a lane, whose own vault has no bindings.
func confirmKey(ctx context.Context, a *cli.App, v target.Ledger, key []byte, f target.Filing) error {
	receiptSuffices := !a.CanAsk() && !target.InLane(v)
	if len(key) == 0 || receiptSuffices {
		return nil
	}
	rules, _ := target.Rules(ctx, v) // a caller that may not read them also gets that warning
	warning := outlookOf(v, rules, f).miss(key, rules.NearMiss(key))
	if warning == "" {
		return nil
	}
	a.Warn(warning)
	return confirmMiss(ctx, a)
}

func confirmMiss(ctx context.Context, a *cli.App) error {
	if !a.CanAsk() {
		return nil
	}
	yes, err := a.Confirm(ctx, "This cannot be undone. Store it anyway?")
	if yes || err != nil {
		return err
	}
	return cli.Usage("nothing was stored")
}

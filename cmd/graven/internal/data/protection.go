package data

// This file says how values will be protected before they are stored, because clear text cannot be taken back.

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/filetree"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/maintenance/filing"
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
	if class.HasLimit() {
		period += ", upper limit " + class.DeleteAfter.Words()
	}
	if class.FromEvent {
		period += " after an event"
	} else if class.FromOwnDate {
		period += " after a file's own date"
	}
	return fmt.Sprintf("%s; class %s, retention period %s", form, p.class, period)
}

// miss returns the refusal of a key that gets less than the binding b gives, or "". b may be the zero value.
func (o outlook) miss(key []byte, b ledger.Bound) string {
	if !b.Encrypted || b.Scope.Value == "" || o.asked.Class != "" {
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
func (o outlook) fileMiss(prefix, path string, others []string) (bound, refusal string) {
	key := []byte(prefix + path)
	b := o.rules.NearMiss(key)
	hasOwnBinding := o.rules.Binding(key).Scope.Value != ""
	if b.Encrypted || hasOwnBinding {
		return b.Scope.Value, o.miss(key, b)
	}
	for _, other := range others {
		meant := []byte(other + path)
		b = cmp.Or(o.rules.NearMiss(meant), o.rules.Binding(meant))
		if refusal = o.miss(key, b); refusal == "" {
			continue
		}
		if strings.HasPrefix(string(meant), b.Scope.Value) {
			return b.Scope.Value, refusal + "; did you mean --prefix " + cli.Quote(other) + "?"
		}
		return b.Scope.Value, refusal + "; check --prefix"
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

// announce says how the files of an import will be protected, and refuses a near miss before any file is stored.
func (t *treeVault) announce(tree *filetree.Tree, dir string, options filetree.ImportOptions) error {
	o := outlookOf(t.v, t.rules, t.filing)
	var others []string
	if t.rules.EncryptsUnder("") {
		others = likelyPrefixes(dir, options.Prefix)
	}
	counts, misses := map[protection]int{}, map[string]string{}
	tree.EachFile(func(path string) {
		counts[o.of([]byte(options.Prefix+path))]++
		if bound, refusal := o.fileMiss(options.Prefix, path, others); refusal != "" {
			misses[bound] = cmp.Or(misses[bound], refusal)
		}
	})
	byText := func(x, y protection) int { return strings.Compare(o.describe(x), o.describe(y)) }
	for _, p := range slices.SortedFunc(maps.Keys(counts), byText) {
		t.a.Talk("protection of %s: %s", cli.CountOf(counts[p], "file"), cli.OneLine(o.describe(p)))
	}
	if o.asked.Class == "" && o.rules.HasEncrypted() && counts[protection{class: o.defaultClass}] > 0 && !o.rules.Class(o.defaultClass).Encrypt {
		t.a.Talk("a file whose previous version is encrypted is not stored in clear text")
	}
	if len(misses) > 0 {
		return errreason.NeedsClass.Errorf("%w: nothing was stored: %s", base.ErrDenied, strings.Join(slices.Sorted(maps.Values(misses)), "; "))
	}
	return nil
}

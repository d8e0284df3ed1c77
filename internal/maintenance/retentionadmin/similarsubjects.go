package retentionadmin

// A segment such as "Ann" or " ann" is another data subject than "ann", and may be another person. So a shred does not
// cover it, but is incomplete while it can be read.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/format/shellword"
	"graven/internal/format/spelling"
	"graven/internal/format/subjects"
)

// folded removes what people overlook in a name: letter case, the form of a character, invisible characters, and white
// space at its ends.
func folded(name string) string {
	name = strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, name)
	return strings.TrimSpace(norm.NFKD.String(cases.Fold().String(norm.NFKD.String(name))))
}

// segmentSearch finds the keys in one folder whose next segment is a subject, or is similar to it.
type segmentSearch struct {
	*plan
	binding         retention.Binding
	folder, subject string
}

// from examines the segments that begin with a text. It looks up each character that follows the text in some key, and
// continues only with those that can lead to the subject. So its cost does not depend on the number of subjects.
func (s segmentSearch) from(ctx context.Context, text string) error {
	prefix := s.folder + text
	if folded(text) == folded(s.subject) {
		exact := ledger.Query{From: []byte(prefix), To: []byte(prefix + "\x00")}
		for _, q := range []ledger.Query{exact, {Prefix: []byte(prefix + ".")}, {Prefix: []byte(prefix + "/")}} {
			if err := s.noteKeys(ctx, q, text); err != nil {
				return err
			}
		}
	}
	letters := spelling.Letters(folded(s.subject))
	for q := (ledger.Query{Prefix: []byte(prefix), From: []byte(prefix + "\x00"), Deleted: true}); ; {
		key, err := s.firstKey(q)
		if err = cmp.Or(err, ctx.Err()); err != nil || key == "" {
			return err
		}
		r, size := utf8.DecodeRuneInString(key[len(prefix):])
		if r == utf8.RuneError && size == 1 {
			q.From = []byte(key + "\x00")
			continue
		}
		if next := text + string(r); r != '/' && strings.HasPrefix(letters, spelling.Letters(folded(next))) {
			if err := s.from(ctx, next); err != nil {
				return err
			}
		}
		q.From = []byte(prefix + string(r))
		q.From[len(q.From)-1]++ // no character ends with the byte 0xff
	}
}

func (s segmentSearch) firstKey(q ledger.Query) (string, error) {
	for e, err := range s.view.List(q) {
		return string(e.Key), err
	}
	return "", nil
}

// noteKeys notes those whose subject is a name, perhaps with the extension of a file. That makes it another subject, which
// its writer may not have meant.
func (s segmentSearch) noteKeys(ctx context.Context, q ledger.Query, name string) error {
	q.Deleted = true
	for e, err := range s.view.List(q) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		k, segment := spacedKey{record.SpaceUser, string(e.Key)}, s.binding.SubjectIn(e.Key)
		switch covered, err := s.covers(e.Key); {
		case err != nil:
			return err
		case !covered || s.written[k] != nil || s.similar[segment]:
		case segment != name && strings.TrimSuffix(segment, path.Ext(segment)) != name:
		case subjects.Same(name, s.subject):
			s.written[k] = map[uint64]bool{}
		default:
			if s.similar[segment], err = s.isReadable(e.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

// covers reports whether the binding is that of a key, or was so while the key existed.
func (s segmentSearch) covers(key []byte) (bool, error) {
	if own := s.facts.MeantBinding(key); own != nil && *own == s.binding {
		return true, nil
	}
	end := s.facts.BoundUntil(key, s.binding)
	if end == 0 {
		return false, nil
	}
	then, err := s.view.At(end)
	if err != nil {
		return false, err
	}
	for _, err = range then.History(key) {
		if errors.Is(err, base.ErrNotFound) {
			break
		}
		return err == nil, err
	}
	return false, nil
}

// isReadable reports whether some version of a key can be read.
func (p *plan) isReadable(key []byte) (bool, error) {
	for e, err := range p.view.History(key) {
		if err != nil {
			return false, err
		}
		if !e.Live {
			continue
		}
		for u, err := range retain.Values(p.view.Facts(), p.view.Ledger().Genesis.Class, nil, e.Seq, e.Seq) {
			if err != nil {
				return false, err
			}
			if u.Op.Space != record.SpaceUser || string(u.Op.Key) != string(key) {
				continue
			}
			if why, _, err := p.whyReadable(u); why != "" || err != nil {
				return true, err
			}
		}
	}
	return false, nil
}

// similarWarnings names the similar subjects that can be read.
func (p *plan) similarWarnings() (warnings []notice.Notice) {
	for _, name := range slices.Sorted(maps.Keys(p.similar)) {
		if p.similar[name] {
			warnings = append(warnings, notice.Readable.Sprintf("keys of the similar data subject %+q stay readable; if it is the same person, also run: "+
				"%s", name, notice.Run("graven shred --data-subject %s --partial", shellword.Quote(name))))
		}
	}
	return warnings
}

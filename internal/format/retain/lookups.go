package retain

// A writer keeps more than the recorded rule demands: values that other records have added to a version (tags.go and
// filemeta.go), the versions of a data subject that are older than their binding (earlier.go), keys that look like held
// ones (spellings.go), and files by their own dates (owndates.go). That takes the index and the keyring, so no verifier
// repeats it.

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Lookups is a [Log] with an index of all keys and with the values, as that of a vault is.
type Lookups interface {
	// DefaultClass returns the class of a transaction that names none.
	DefaultClass() string
	// Keys yields those with a prefix, deleted ones included.
	Keys(space byte, prefix []byte) iter.Seq2[[]byte, error]
	// Writes yields the versions of a key up to a record, from the newest to the oldest. It does not set Hidden.
	Writes(space byte, key []byte, upTo uint64) iter.Seq2[Version, error]
	// Write returns version n of a key, or the zero value.
	Write(space byte, key []byte, n uint64) (Version, error)
	// Locate says where a value is now.
	Locate(u Use) (retention.Whereabouts, error)
	// Plaintext reads a value.
	Plaintext(u Use) ([]byte, error)
	// Pseudonyms returns the present and the former ones of a data subject.
	Pseudonyms(subject string) ([]string, error)
}

// maxRemembered bounds the entries of each of the caches of a [finder].
const maxRemembered = 1 << 18

// finder finds the values that belong together across records.
type finder struct {
	Lookups
	log Log

	puts     map[uint64]map[string]Use // by record and stored key
	putCount int
	hashed   map[string][]byte // the keys whose versions are named by a hash, by that hash; nil until it is needed
	folders  folderCache
	shared   *folderCache          // see [Reader.ShareFolders]; may be nil
	tables   map[int64]*earlyTable // by number; nil until it is needed
}

// newFinder returns nil if the log has no [Lookups].
func newFinder(log Log) *finder {
	lookups, can := log.(Lookups)
	if !can {
		return nil
	}
	return &finder{Lookups: lookups, log: log, puts: map[uint64]map[string]Use{}}
}

// WithoutKeyring makes the reader ask for no data key, for a caller that is judging one. It then keeps a value whenever
// a key could have shown a reason to.
func (r *Reader) WithoutKeyring() *Reader {
	if r.finder != nil {
		r.finder.Lookups = keyless{r.finder.Lookups}
	}
	return r
}

type keyless struct{ Lookups }

func (l keyless) Locate(u Use) (retention.Whereabouts, error) {
	if u.Op.Enc != "" {
		return retention.Whereabouts{State: retention.Unchecked}, nil
	}
	return l.Lookups.Locate(u)
}

func (l keyless) Plaintext(u Use) ([]byte, error) {
	if u.Op.Enc != "" {
		return nil, retention.ErrNoKey
	}
	return l.Lookups.Plaintext(u)
}

func (keyless) Pseudonyms(string) ([]string, error) { return nil, retention.ErrNoKey }

func storedKey(space byte, key []byte) []byte { return append([]byte{space}, key...) }

// put returns the value that a record has put under a key.
func (f *finder) put(space byte, key []byte, seq uint64) (Use, error) {
	if f.puts[seq] == nil {
		puts := map[string]Use{}
		for u, err := range Values(f.log, f.DefaultClass(), nil, seq, seq) {
			if err != nil {
				return Use{}, err
			}
			if u.Op.Kind == record.OpPut {
				puts[string(u.Op.StoredKey())] = u
			}
		}
		if f.putCount > maxRemembered {
			f.puts, f.putCount = map[uint64]map[string]Use{}, 0
		}
		f.puts[seq], f.putCount = puts, f.putCount+len(puts)
	}
	u, found := f.puts[seq][string(storedKey(space, key))]
	if !found {
		return u, fmt.Errorf("the index names record %d for key %q, but it does not put that key", seq, key)
	}
	return u, nil
}

// values yields all that a key has had, from the newest to the oldest.
func (f *finder) values(space byte, key []byte) iter.Seq2[Use, error] {
	return func(yield func(Use, error) bool) {
		for v, err := range f.Writes(space, key, upcoming) {
			if err != nil {
				yield(Use{}, err)
				return
			}
			if v.Live && !yield(f.put(space, key, v.Seq)) {
				return
			}
		}
	}
}

// valuesUnder is [finder.values] for each key with a prefix.
func (f *finder) valuesUnder(space byte, prefix []byte) iter.Seq2[Use, error] {
	return func(yield func(Use, error) bool) {
		for key, err := range f.Keys(space, prefix) {
			if err != nil {
				yield(Use{}, err)
				return
			}
			for u, err := range f.values(space, key) {
				if !yield(u, err) {
					return
				}
			}
		}
	}
}

// putAfter returns the first value of a key after a record. Its Op is nil if there is none yet.
func (f *finder) putAfter(space byte, key []byte, seq uint64) (Use, error) {
	var last Version
	for v, err := range f.Writes(space, key, seq) {
		if err != nil {
			return Use{}, err
		}
		last = v
		break
	}
	for n := last.N + 1; ; n++ {
		switch v, err := f.Write(space, key, n); {
		case err != nil || v.Seq == 0:
			f.dependOn(space, key)
			return Use{}, err
		case v.Live:
			return f.put(space, key, v.Seq)
		}
	}
}

// dependOn makes a later write of a key outdate the [Verdict] that is being found, if any.
func (f *finder) dependOn(space byte, key []byte) {
	if w, ahead := f.log.(*watchedLog); ahead {
		w.watch(storedKey(space, key))
	}
}

// dependOnAll is [finder.dependOn] for the keys with a prefix.
func (f *finder) dependOnAll(space byte, prefix []byte) {
	if w, ahead := f.log.(*watchedLog); ahead {
		w.watchAll(storedKey(space, prefix))
	}
}

// described returns the versions that a value describes from a record of its own: that of later tags, and the files of
// a folder's metadata. It finds none in a log without [Lookups].
func (r *Reader) described(u Use) ([]Use, error) {
	switch {
	case r.finder == nil || r.recorded:
		return nil, nil
	case IsFileMeta(u.Op):
		return r.DescribedFiles(u)
	}
	version, err := r.Tagged(u)
	if version.Op == nil {
		return nil, err
	}
	return []Use{version}, err
}

// Describing returns the later tags of a version of a user's key, and its file metadata unless that is erased.
func (r *Reader) Describing(version Use) (found []Use, err error) {
	if r.finder == nil || KindOf(version.Op) != KeyVersion {
		return nil, nil
	}
	if !IsFileMeta(version.Op) {
		for part, err := range r.finder.mentionsOf(version) {
			if err != nil {
				return nil, err
			}
			found = append(found, *part.Use)
		}
	}
	for tags, err := range r.finder.values(record.SpaceTags, HiddenKey(version.Op.Key, version.Op.N)) {
		if err != nil {
			return nil, err
		}
		if tags.Seq >= version.Seq {
			found = append(found, tags)
		}
	}
	return found, nil
}

// inheritedRules returns what keeps the versions that a value describes. Each file of a folder may have a lock of its
// own, so of the rules that differ only in their version or their end, it returns the one that ends last.
func (r *Reader) inheritedRules(u Use) (rules []retention.Rule, err error) {
	versions, err := r.described(u)
	if err != nil || len(versions) == 0 {
		return nil, err
	}
	places := map[retention.Rule]int{}
	for _, version := range versions {
		p, err := r.Protection(version)
		if err != nil {
			return nil, err
		}
		for _, rule := range p.Rules {
			if rule.Kind == retention.ByLock && u.userKey() != "" {
				rule.Kind = retention.ByExtension // S3 must not take it for the lock of this key, which a bypass lifts
			}
			group := retention.Rule{Kind: rule.Kind, Mode: rule.Mode, Matter: rule.Matter}
			if rule.Scope.Kind != retention.OfVersion {
				group.Scope = rule.Scope
			}
			switch i, known := places[group]; {
			case !known:
				places[group], rules = len(rules), append(rules, rule)
			case outlasts(rule, rules[i]):
				rules[i] = rule
			}
		}
	}
	return rules, nil
}

func outlasts(a, b retention.Rule) bool { return !b.Until.IsZero() && a.Binds(b.Until) }

// inherit adds rules to a value's own. Of the same period, the later end counts.
func inherit(own, inherited []retention.Rule) []retention.Rule {
	if len(inherited) == 0 {
		return own
	}
	rules := AppendBinding(own, inherited, time.Time{})
	slices.SortStableFunc(rules, func(a, b retention.Rule) int { return cmp.Compare(a.Seq, b.Seq) })
	return rules
}

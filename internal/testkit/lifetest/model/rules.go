package model

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// SmallValue is the size up to which values share blocks.
const SmallValue = 16 << 10

// keyWindow is longer than the time within which values of the model's periods share a data key.
const keyWindow = 20 * time.Hour

// The two spellings of the one accented letter that lives use.
const (
	Composed   = "\u00e4"
	Decomposed = "a\u0308"
)

func asItLooks(name string) string { return strings.ReplaceAll(name, Decomposed, Composed) }

// Covers reports whether a hold or an extension with this scope keeps a version.
func (s Scope) Covers(v *Version) bool {
	within := func(t time.Time) bool { return !t.Before(s.Since) && t.Before(s.Before) }
	if !s.Before.IsZero() && !within(v.Written) && !within(v.Modified) {
		return false
	}
	switch s.By {
	case "key":
		return v.Kind != Row && asItLooks(v.Name) == asItLooks(s.Value)
	case "prefix":
		return v.Kind != Row && strings.HasPrefix(asItLooks(v.Name), asItLooks(s.Value))
	case "table":
		return v.Kind == Row && v.Place == s.Value
	case "class":
		return v.Class == s.Value
	}
	return v.Person == s.Value
}

// Moment is a vault at a time.
type Moment struct {
	*Vault
	Now time.Time
}

func (m Moment) passed(d time.Duration, since time.Time) bool { return !m.Now.Before(since.Add(d)) }

// Kept reports whether a hold, an extension, a lock or a period forbids destroying a version.
func (m Moment) Kept(v *Version) bool { return m.held(v) || m.inPeriod(v) }

func (v *Version) periodStart() time.Time { return cmp.Or(v.Start, v.Written) }

func (m Moment) inPeriod(v *Version) bool {
	return v.Waits || !m.passed(m.Classes[v.Class].Keep, v.periodStart())
}

func (m Moment) held(v *Version) bool {
	for _, s := range m.Holds {
		if s.Covers(v) {
			return true
		}
	}
	for s, until := range m.Extensions {
		if s.Covers(v) && m.Now.Before(until) {
			return true
		}
	}
	return m.Now.Before(v.LockedUntil)
}

// Expired reports whether a version has outlived a period, and nothing else keeps it.
func (m Moment) Expired(v *Version) bool { return m.Classes[v.Class].Keep > 0 && !m.Kept(v) }

// Prunable reports whether a version was replaced or deleted long enough ago, and nothing keeps it.
func (m Moment) Prunable(v *Version) bool {
	delay := m.Classes[v.Class].Prune
	if delay == 0 || v.Kind == Row {
		return false
	}
	deleted := !v.Hidden.IsZero() && m.passed(delay, v.Hidden)
	if newer := m.Newer(v); v.Repeats.Seq != 0 {
		deleted = len(newer) > 0 && m.passed(delay, newer[0].Written)
	}
	replaced := slices.ContainsFunc(m.Newer(v), func(o *Version) bool { return o.Hidden.IsZero() && m.passed(delay, o.Written) })
	old := deleted || replaced || v.Pruned
	return old && !m.Kept(v)
}

// Due reports whether a disposal may destroy a version.
func (m Moment) Due(v *Version) bool {
	return m.Prunable(v) || m.Expired(v)
}

// Fate is what a command does to a version.
type Fate int

// The fates, from the weakest to the strongest.
const (
	Stays Fate = iota
	MayGo      // it is free, but may share a data key or a block with what is not
	Goes
)

func fate(free, shares bool) Fate {
	switch {
	case !free:
		return Stays
	case shares:
		return MayGo
	}
	return Goes
}

// keepsKey reports whether a version or one of its companions may keep a data key alive.
func (m Moment) keepsKey(v *Version) bool {
	return m.Kept(v) || !m.passed(m.Classes[v.Class].Keep, v.Touched)
}

// ByErasure is the fate of a version when a person is erased.
func (m Moment) ByErasure(v *Version, person string, partial bool) Fate {
	refused := !partial && m.Any(func(o *Version) bool {
		beforeBinding := m.Subject(o) == "" // no shred reaches it
		return o.Person == person && o.State == Readable && (m.Kept(o) || beforeBinding)
	})
	shares := m.Any(func(o *Version) bool {
		concerned := !partial || o.Class == v.Class
		return concerned && m.Subject(o) == person && m.keepsKey(o)
	})
	return fate(m.Subject(v) == person && !m.Kept(v) && !refused, shares)
}

// ByExpiry is the fate of a version when what has expired is shredded.
func (m Moment) ByExpiry(v *Version) Fate {
	shares := m.Any(func(o *Version) bool {
		near := v.Written.After(o.Written.Add(-keyWindow)) && v.Written.Before(o.Touched.Add(keyWindow))
		near = near || o.Kind == File // its date may have been recorded at any time
		if m.Classes[v.Class].FromOwnDate && v.Kind == File {
			return o.Class == v.Class && m.Kept(o) && o.periodStart().Sub(v.periodStart()).Abs() < keyWindow
		}
		return near && o.Class == v.Class && o.Person == v.Person && m.keepsKey(o)
	})
	return fate(m.Classes[v.Class].Encrypt && m.Expired(v), shares)
}

// ByDisposal is the fate of a version in a disposal.
func (m Moment) ByDisposal(v *Version) Fate {
	c := m.Classes[v.Class]
	free := m.Prunable(v) || (c.Closed || !c.Encrypt) && m.Expired(v)
	needed := m.Any(func(o *Version) bool {
		counts := o.State == Readable || m.Kept(o) // a later hold also covers the bytes of an erased version
		return o.Text == v.Text && o.Class == v.Class && counts && !m.Due(o)
	})
	return max(m.ByExpiry(v), fate(free, needed || len(v.Text) <= SmallValue))
}

// ByDestruction is the fate of a version when a request names it. The request overrides a period, unless its class is in
// compliance mode.
func (m Moment) ByDestruction(v *Version, compliance bool) Fate {
	// Which of them share their bytes depends on the blocks, and an erased one counts while it is kept.
	repeated := m.Any(func(o *Version) bool { return o.ID != v.ID && o.Text == v.Text && !m.Classes[v.Class].Encrypt })
	hasTwin := m.Any(func(o *Version) bool {
		return o.ID != v.ID && o.State != Erased && cmp.Or(o.Repeats, o.ID) == cmp.Or(v.Repeats, v.ID)
	})
	return fate(!hasTwin && !m.held(v) && !(compliance && m.inPeriod(v)), repeated || v.Text == "")
}

// ByLifecycle says whether a disposal gives a current object a delete marker, which destroys nothing. S3 rounds the time
// up to the next midnight.
func (m Moment) ByLifecycle(v *Version) Fate {
	for prefix, age := range m.Expirations {
		if strings.HasPrefix(v.Name, prefix) && !m.Closed {
			return fate(m.passed(age, v.Written), !m.passed(age+24*time.Hour, v.Written))
		}
	}
	return Stays
}

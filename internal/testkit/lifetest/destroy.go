package lifetest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"graven/internal/testkit/lifetest/model"
)

// destruction is a destroying command, with the model's rule for it.
type destruction struct {
	name  string
	flags []string
	fate  func(model.Moment, *model.Version) model.Fate
	codes []int // with which it may exit
}

var (
	expiry   = destruction{name: "shred --expired", fate: model.Moment.ByExpiry, codes: []int{0}}
	disposal = destruction{name: "dispose", fate: model.Moment.ByDisposal, codes: []int{0}}
)

func erasure(person string, partial bool) destruction {
	return destruction{
		name: "shred --data-subject", flags: []string{person, fmt.Sprint("--partial=", partial)}, codes: []int{0, exitNotFound, exitRefused},
		fate: func(m model.Moment, v *model.Version) model.Fate { return m.ByErasure(v, person, partial) },
	}
}

func (d destruction) args(more ...string) []string {
	return slices.Concat(strings.Fields(d.name), d.flags, more, []string{"-o", "json"})
}

func (l *life) anyDestruction() destruction {
	if l.Seed >= SeedsForAll && l.oneIn(4) && l.live.model.Any(isReadablePlain) {
		return l.live.destructionOf(l.live.anyReadable(isPlain))
	}
	return pick(l, expiry, disposal, disposal, erasure(pick(l, people...), l.oneIn(2)))
}

func (l *life) waitAndDestroy() {
	l.wait(pick(l, day, l.short-time.Second, l.short, l.short, 5*day))
	l.live.destroy(l.anyDestruction())
	l.live.destroy(l.anyDestruction())
}

// plan has the fields of a report in which a dry run and its action must agree.
type plan struct {
	Places                     placeCounts
	Shredded, Blocked, Waiting []struct {
		DataKey                string
		Values, Current, Bytes int
	}
	Disposed []struct {
		Class                string
		Values, Moved, Bytes int
	}
	Shred                            *plan
	Current, Expired, Deleted, Freed int
}

func (p plan) String() string {
	type fields plan
	return fmt.Sprintf("%+v", fields(p))
}

// planOf returns an empty plan for a command that found nothing to report on.
func (l *life) planOf(r result) plan { return append(decode[plan](l, r.out), plan{})[0] }

type placeCounts []struct {
	Kind, Name string
	model.Count
}

// byName leaves out the companions, because the model does not know how many values they take.
func (p placeCounts) byName() map[string]model.Count {
	counts := map[string]model.Count{}
	for _, place := range p {
		if place.Kind != "companions" {
			counts[place.Name] = place.Count
		}
	}
	return counts
}

// destroy runs a command after its dry run. Both must report exactly what readers then miss.
func (s *site) destroy(d destruction) {
	s.outlastShortPeriods()
	s.ageIndexes()
	preview := s.planOf(s.ask(d.args("--dry-run")...).exits(d.codes...))
	filesBefore, readable := s.blockFiles(), s.model.In(model.Readable)
	s.ageIndexes()
	action := s.try(d.args()...).exits(d.codes...)
	if strings.HasPrefix(d.name, disposal.name) && action.code == 0 {
		s.compareSpace(s.planOf(action), filesBefore)
	}
	went := s.observe(d, !s.clockWrong)
	if did := s.planOf(action); did.String() != preview.String() {
		s.t.Fatalf("the dry run says\n%v\nbut the action says\n%v", preview, did)
	}
	if !maps.Equal(preview.Places.byName(), went) {
		s.t.Fatalf("the dry run counts\n%+v\nbut the action destroyed\n%+v", preview.Places.byName(), went)
	}
	s.compareBytes(preview, readable)
	s.counts[d.name]++
	for _, b := range preview.Disposed {
		s.counts["moved survivor"] += b.Moved
	}
	if action.code == exitRefused && !strings.HasPrefix(d.name, disposal.name) {
		s.counts["refused erasure"]++
	}
}

// observe finds what a command has destroyed, judges that, and applies it to the model. Unless the command was thorough,
// it may have left what should go.
func (s *site) observe(d destruction, thorough bool) map[string]model.Count {
	before := model.Moment{Vault: s.model.Clone(), Now: s.now()}
	var went []*model.Version
	s.connect(func(c *session) {
		for _, v := range s.model.Where(func(v *model.Version) bool { return v.State != model.Erased || !v.Shredded }) {
			was := before.Twin(v)
			if c.observeVersion(v, d.fate(before, was), thorough) {
				went = append(went, was)
			}
		}
		if strings.HasPrefix(d.name, disposal.name) {
			c.observeListing(before)
		}
		if d.name == disposal.name {
			c.observeExpirations(before, thorough)
		}
	})
	return before.Count(went)
}

// observeVersion reports whether a version has just been erased.
func (s *session) observeVersion(v *model.Version, fate model.Fate, thorough bool) (went bool) {
	state, answer := s.read(v)
	went = state == model.Erased && v.State != model.Erased
	switch {
	case went && fate == model.Stays:
		s.t.Fatalf("%v must stay, but is destroyed: %v", v, answer)
	case state == model.Readable && fate == model.Goes && thorough:
		s.t.Fatalf("%v should be destroyed, but is readable", v)
	case went:
		s.logf("  gone: %v", v)
		s.counts["erased "+string(v.Kind)]++
		if v.Compressed {
			s.counts["erased compressed batch"]++
		}
	}
	if fate != model.Stays {
		v.Tag, v.Mode = "", 0 // its companions were free to go too
		// Pruning hides a version before its metadata goes, if the vault is open. But the metadata may have another data key.
		if s.model.Closed || s.model.Classes[v.Class].Encrypt {
			v.Meta = ""
		}
	}
	if state == model.Erased {
		v.State, v.Shredded = state, decode[struct{ Erased struct{ DataKey string } }](s.life, answer.body)[0].Erased.DataKey != ""
	}
	return went
}

// observeListing finds the versions that a disposal has hidden from S3.
func (s *session) observeListing(before model.Moment) {
	listed := s.listedVersions()
	for _, v := range s.model.Versions {
		inBucket := strings.HasSuffix(v.Place, "/") && v.Hidden.IsZero()
		if !inBucket {
			continue
		}
		prunable := before.Prunable(before.Twin(v))
		switch {
		case listed[versionOf(v)] != "" && prunable && v.State == model.Erased && !v.Shredded:
			s.t.Fatalf("%v is pruned, but S3 lists it", v)
		case listed[versionOf(v)] != "":
		case v.State == model.Readable && v.Kind != model.Marker && !prunable:
			s.t.Fatalf("%v must stay, but S3 no longer lists it", v)
		default:
			s.logf("  hidden: %v", v)
			v.Hidden, v.Pruned = s.now(), true
		}
	}
}

// pruneEqualBytes stores and prunes the same values twice in one class, and then in another.
func (l *life) pruneEqualBytes() {
	for _, p := range []place{inbox, inbox, done} {
		l.live.connect(func(c *session) {
			for _, name := range []string{"x", "y"} {
				c.delete(c.put(&model.Version{Place: p.name, Name: p.name + name, Class: p.class, Text: large(name)}))
			}
		})
		l.wait(l.short)
		l.live.destroy(disposal)
	}
}

// expireAll closes the vault, ends all that protects it, and disposes of what is due.
func (l *life) expireAll() {
	s := l.live
	s.run("vault", "close", "main")
	s.model.Closed = true
	s.outlastShortPeriods()
	if s.mustStay() {
		l.remove()
	}
	s.release(s.matters()...)
	l.wait(l.long)
	s.destroy(disposal)
}

func (s *site) mustStay() bool {
	return len(s.model.Holds) > 0 || slices.ContainsFunc(s.model.In(model.Readable), s.moment().Kept)
}

// remove requires that the vault is removed exactly if nothing keeps it, and that the dry run knows.
func (l *life) remove() {
	s, code, outcome := l.live, 0, "removal"
	if s.mustStay() {
		code, outcome = exitRefused, "refused removal"
	}
	s.try("vault", "remove", "main", "--dry-run").exits(code)
	s.try("vault", "remove", "main", "--reason", "its time is over").exits(code)
	if left := s.ask("list"); (left.code == 0) != s.mustStay() {
		l.t.Fatalf("after a %s, %v", outcome, left)
	}
	l.counts[outcome]++
}

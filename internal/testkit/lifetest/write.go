package lifetest

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"graven/internal/testkit/lifetest/model"
)

// writeAndProtect writes at two times, so that versions and their companions fall due one after the other.
func (l *life) writeAndProtect() {
	s := l.live
	s.write()
	if l.backup == nil || l.oneIn(2) {
		l.backup = s.backUp()
	}
	l.wait(pick(l, time.Minute, day, day, 3*day))
	s.write()
	s.protect()
}

func (s *site) write() {
	s.connect(func(c *session) {
		for range 7 {
			pick(s.life, c.putKey, c.putKey, c.putObject, c.putObject, c.replace, c.replace, c.tag, c.tag, c.deleteKey, c.deleteVersion,
				c.putRow, c.putRow, c.deleteRow, c.addEvents)()
		}
	})
	folder := pick(s.life, papers, papers, docs, scans)
	s.editFiles(folder)
	s.importFiles(folder, cmp.Or(folder.class, s.openBooks()))
}

// anyText returns one of a few values, so that equal bytes and equal chunks are in several keys and classes.
func (l *life) anyText() string {
	return strings.Repeat(pick(l, "a", "b"), pick(l, 0, 100, model.SmallValue-100, model.SmallValue-100, model.SmallValue+1, model.SmallValue+100))
}

// large returns a value that has a block of its own.
func large(text string) string { return text + strings.Repeat(".", model.SmallValue) }

// draft returns a version for a key of a prefix.
func (s *site) draft(p place) *model.Version {
	v := &model.Version{Place: p.name, Name: p.name + pick(s.life, "1", "2"), Class: cmp.Or(p.class, s.openBooks()), Text: s.anyText()}
	if p.personal {
		v.Person = pick(s.life, people...)
		v.Name = p.name + v.Person + "/1"
	}
	return v
}

// add tells the model of a write.
func (s *site) add(v *model.Version) *model.Version {
	s.changed = s.now()
	v.Written, v.Touched, v.State = s.changed, s.changed, model.Readable
	s.model.Add(v)
	s.logf("%s: write %v %.12q about %q", s.store, v, v.Text, v.Person)
	return v
}

// anyReadable returns a readable value that meets a condition, or nil.
func (s *site) anyReadable(meets func(*model.Version) bool) *model.Version {
	found := s.model.Where(func(v *model.Version) bool { return v.State == model.Readable && meets(v) })
	if len(found) == 0 {
		found = append(found, nil)
	}
	return pick(s.life, found...)
}

func (s *site) isCurrent(v *model.Version) bool { return s.model.Current(v.Name) == v }

func isPlain(v *model.Version) bool { return v.Kind == model.Key || v.Kind == model.Object }

type receipt struct{ Seq uint64 }

func (s *session) seqOf(r response) uint64 { return decode[receipt](s.life, r.ok().body)[0].Seq }

func (l *life) number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	l.must(err)
	return n
}

func (s *session) putKey() { s.put(s.draft(pick(s.life, done, inbox, books, profiles, mail, trades))) }

func (s *session) put(v *model.Version) *model.Version {
	v.Kind, v.Seq = model.Key, s.seqOf(s.http(http.MethodPut, "/values/main/"+v.Name, v.Text, "Graven-Class", v.Class))
	return s.add(v)
}

func (s *session) putObject() { s.upload(s.draft(pick(s.life, done, inbox, profiles, mail, mail))) }

// replace writes where versions are pruned.
func (s *session) replace() {
	p := pick(s.life, done, inbox, profiles)
	v := s.draft(p)
	if old := s.anyReadable(func(o *model.Version) bool { return o.Place == p.name }); old != nil {
		v.Name, v.Person = old.Name, old.Person
	}
	s.upload(v)
}

func (s *session) upload(v *model.Version) {
	v.Meta = v.Name
	headers := []string{"X-Amz-Meta-Name", v.Meta}
	if s.oneIn(3) && v.Place != inbox.name { // a lock would store its bytes with those of another class
		v.LockedUntil = s.now().Add(7 * day).Truncate(time.Second)
		headers = append(headers, "X-Amz-Object-Lock-Mode", "COMPLIANCE", "X-Amz-Object-Lock-Retain-Until-Date", v.LockedUntil.UTC().Format(time.RFC3339))
		s.logf("lock the next object for 7 days")
		s.counts["lock"]++
	}
	v.Kind, v.Seq = model.Object, s.recordOf(s.s3(http.MethodPut, v.Name, v.Text, headers...).ok().header.Get("X-Amz-Version-Id"))
	s.add(v)
}

func (s *session) tag() {
	v := s.anyReadable(func(v *model.Version) bool { return v.Kind == model.Object && v.Hidden.IsZero() })
	if v == nil {
		return
	}
	v.Tag = s.unique("tag")
	s.logf("%s: tag %v", s.store, v)
	s.s3(http.MethodPut, s.targetOf(v)+"&tagging", "<Tagging><TagSet><Tag><Key>review</Key><Value>"+v.Tag+"</Value></Tag></TagSet></Tagging>").ok()
	s.changed = s.now()
	v.Touched = s.changed
	s.counts["later tag"]++
}

func (s *session) deleteKey() {
	if v := s.anyReadable(func(v *model.Version) bool { return isPlain(v) && s.isCurrent(v) }); v != nil {
		s.delete(v)
	}
}

func (s *session) delete(v *model.Version) {
	s.addMarker(v, s.recordOf(s.s3(http.MethodDelete, v.Name, "").ok().header.Get("X-Amz-Version-Id")))
}

func (s *site) addMarker(v *model.Version, seq uint64) {
	s.add(&model.Version{ID: model.ID{Seq: seq}, Kind: model.Marker, Place: v.Place, Name: v.Name, Class: v.Class})
}

// deleteVersion hides a current version from S3, so that an older one is current again.
func (s *session) deleteVersion() {
	v := s.anyReadable(func(v *model.Version) bool {
		return isPlain(v) && s.isCurrent(v) && s.model.Classes[v.Class].Keep == 0 && !s.moment().Kept(v) && !s.keptByWrongClock(v)
	})
	if v == nil {
		return
	}
	s.logf("%s: delete the version %v", s.store, v)
	s.s3(http.MethodDelete, s.targetOf(v), "").ok()
	s.changed = s.now()
	v.Hidden = s.changed
	s.counts["deleted version"]++
	s.addStandIn(v)
}

// addStandIn notes the version that follows a deleted one, and checks that HTTP gives what S3 does.
func (s *session) addStandIn(deleted *model.Version) {
	next := &model.Version{Kind: model.Marker, Place: deleted.Place, Name: deleted.Name, Class: deleted.Class, Hidden: deleted.Hidden}
	got := s.http(http.MethodGet, "/values/main/"+deleted.Name, "")
	if shown := s.model.Current(deleted.Name); shown != nil && shown.State == model.Readable && !s.model.Classes[shown.Class].Closed {
		next.Kind, next.Class, next.Person, next.Text, next.Repeats = model.Key, shown.Class, shown.Person, shown.Text, shown.ID
		if s.textOf(next, got.ok()) != shown.Text {
			s.t.Fatalf("S3 shows %v, but HTTP gives %v", shown, got)
		}
	} else if got.status != http.StatusNotFound {
		s.t.Fatalf("%v is deleted, but HTTP gives %v", deleted, got)
	}
	c := s.client()
	defer c.Close()
	versions, err := c.Retention().Show(s.ctx, []byte(deleted.Name))
	s.must(err)
	for _, v := range versions {
		next.Seq = max(next.Seq, v.Seq)
	}
	if next.Place == profiles.name && versions[0].Class == profiles.class { // the binding can be younger than the version
		next.Class = profiles.class
	}
	if next.Kind == model.Marker { // its record is not listed, and precedes any later version
		for _, o := range s.model.Newer(&model.Version{Name: deleted.Name}) {
			next.Seq = max(next.Seq, o.Seq+1)
		}
	}
	s.add(next)
}

func (s *session) putRow() {
	table, id := pick(s.life, tables...), s.random.IntN(len(people))
	v := &model.Version{Kind: model.Row, Place: table.name, Class: table.class, Person: people[id], Text: s.unique("note") + "."}
	v.Name = fmt.Sprintf("%s WHERE id = %d", table.name, id)
	s.sql(fmt.Sprintf("INSERT INTO %s VALUES (%d, '%s', '%s') ON CONFLICT (id) DO UPDATE SET note = excluded.note", table.name, id, v.Person, v.Text))
	v.Seq = s.lastChange(table.name)
	s.findOp(v)
	s.add(v)
}

func (s *session) lastChange(table string) uint64 {
	return s.number(s.sql("SELECT max(seq) FROM graven." + table + "_history")[0])
}

// findOp looks for a version's text in its record, and returns the op's key.
func (s *session) findOp(v *model.Version) string {
	for op, key := range s.keysOf(v.Seq) {
		v.Op = op
		if value := s.valueOf(v.ID); strings.Contains(s.textOf(v, value), v.Text) {
			v.EncodedSize = len(value.body)
			return key
		}
	}
	s.t.Fatalf("the record lacks %v", v)
	return ""
}

func (s *session) deleteRow() {
	if v := s.anyReadable(func(v *model.Version) bool { return v.Kind == model.Row && s.isCurrent(v) }); v != nil {
		s.sql("DELETE FROM " + v.Name)
		s.addMarker(v, s.lastChange(v.Place))
	}
}

func (s *session) addEvents() {
	stream, person := pick(s.life, streams...), pick(s.life, people...)
	count := pick(s.life, 1, 2, 5)
	if stream == clicks {
		count *= count * count // the larger batches shrink, and the smallest is only wrapped
	}
	s.addBatch(stream, person, count)
}

func (s *session) addBatch(stream place, person string, count int) {
	v := &model.Version{Kind: model.Batch, Place: stream.name, Class: stream.class, Person: person, Compressed: stream == clicks}
	for range count {
		v.Text += fmt.Sprintf(`{"id":%q,"person":%q,"time":"2026-03-01T12:00:00Z"}`+"\n", s.unique("event"), v.Person)
	}
	v.Seq = s.seqOf(s.http(http.MethodPost, "/events/main/"+stream.name, v.Text))
	v.Name = s.findOp(v)
	s.add(v)
}

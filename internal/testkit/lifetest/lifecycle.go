package lifetest

import (
	"fmt"
	"net/http"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/oversight/timestamps"
	"graven/internal/server"
	"graven/internal/testkit/lifetest/model"
)

// expireObjects sets a lifecycle rule by which S3 deletes the objects of a prefix after two days. A disposal must delete
// the old ones, and leave the young one. The next one prunes them, and moves the survivor out of their block.
func (l *life) expireObjects() {
	const rule = "<LifecycleConfiguration><Rule><ID>cache</ID><Status>Enabled</Status><Filter><Prefix>%s</Prefix></Filter>" +
		"<Expiration><Days>2</Days></Expiration></Rule></LifecycleConfiguration>"
	s, prefix := l.live, l.unique(inbox.name+"cache")+"/"
	upload := func(c *session) {
		name := l.unique(prefix)
		c.upload(&model.Version{Place: inbox.name, Name: name, Class: inbox.class, Text: large(name)[:model.SmallValue/2]})
	}
	if s.server != nil { // it has no schedule, whose disposals the model could not follow
		s.connect(func(c *session) {
			if r := c.s3(http.MethodPut, "?lifecycle", fmt.Sprintf(rule, prefix)); r.status != http.StatusBadRequest {
				l.t.Fatalf("a lifecycle rule that nothing would run gets status %d", r.status)
			}
		})
		return
	}
	idle := timestamps.NewSchedule(timestamps.ScheduleOptions{Leads: func(*vault.Vault) bool { return false }})
	defer idle.Close()
	s.connectWith(server.Options{Timestamps: idle, Schedules: server.Schedules{Dispose: day}}, func(c *session) {
		l.logf("%s: let %s expire after 2 days", s.store, prefix)
		c.s3(http.MethodPut, "?lifecycle", fmt.Sprintf(rule, prefix)).ok()
		s.model.Expirations = map[string]time.Duration{prefix: 2 * day}
		upload(c)
		upload(c)
	})
	l.wait(2 * day)
	s.connect(upload)
	l.wait(day)
	s.destroy(disposal)
	l.wait(l.short)
	s.destroy(disposal)
}

// observeExpirations finds the objects to which a disposal has given a delete marker.
func (s *session) observeExpirations(before model.Moment, thorough bool) {
	for _, v := range s.model.Where(s.isCurrent) {
		fate := before.ByLifecycle(v)
		if fate == model.Stays { // compareObjects reads it
			continue
		}
		head := s.s3(http.MethodHead, v.Name, "")
		if head.header.Get("X-Amz-Delete-Marker") != "" {
			s.addMarker(v, s.recordOf(head.header.Get("X-Amz-Version-Id")))
			s.counts["expired object"]++
		} else if fate == model.Goes && thorough {
			s.t.Fatalf("%v has expired, but is current: %v", v, head)
		}
	}
}

package cluster

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

const day = 24 * time.Hour

func (l *lab) trueTime() time.Time { return time.Now().Add(time.Duration(l.skipped.Load())) }

func TestWrongClockNeitherDatesNorExpires(t *testing.T) {
	for name, c := range map[string]struct {
		wrong    time.Duration
		restarts bool
	}{
		"years ahead":                   {50 * 365 * day, false},
		"years ahead after a restart":   {50 * 365 * day, true},
		"minutes ahead after a restart": {45 * time.Minute, true},
		"behind":                        {-400 * day, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := begin(t, 71, oneShard, "", "", "")
				l.encrypting("1800s")
				bad := l.leader()
				l.secret(bad, "kept", "v", "")
				if c.restarts {
					l.stop(bad)
					l.start(bad)
				}
				bad.now().clock.Store(int64(c.wrong))
				l.give(1, bad.member.ID)
				report, err := retentionadmin.New(l.replica(bad)).Shred(t.Context(), retention.ShredRequest{Expired: true, Change: officer})
				if err != nil && !errors.Is(err, retention.ErrRetained) || len(report.Shredded) != 0 {
					t.Errorf("its clock has expired a value: %+v, %v", report, err)
				}
				receipt, err := putSecret(t.Context(), l.replica(bad), "next", "v", "")
				l.must(err)
				if off := receipt.Time.Sub(l.trueTime()).Abs(); off > time.Second || l.leader() == bad {
					t.Errorf("the record is dated %v off, and node %d leads", off, l.leader().member.ID)
				}
				l.give(1, bad.member.ID)
				_, err = retentionadmin.New(l.replica(bad)).ConfirmClock(t.Context(), officer)
				l.must(err)
				if at := l.secret(bad, "last", "v", "").Time; at.Sub(l.trueTime()).Abs() > time.Second {
					t.Errorf("after a confirmation a record is dated %v", at)
				}
				l.shows(bad, "kept", "v")
				l.stop()
			})
		})
	}
}

// Every machine restarts in turn while the vault is idle. Its periods still end without a confirmation.
func TestFailoverKeepsTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 72, oneShard, "", "", "")
		l.encrypting("1y")
		l.secret(l.machines[0], "key", "v", "")
		for _, m := range l.machines {
			time.Sleep(exchangeEvery + time.Second)
			l.skip(130 * day)
			m.crash(true)
			l.start(m)
		}
		l.give(1, 3) // which has had no exchange yet
		l.secret(l.machines[0], "other", "v", "someone")
		if report := l.shred(l.machines[0], ""); len(report.Shredded) != 1 || strings.Contains(strings.Join(notice.Texts(report.Warnings), ""), "confirm-clock") {
			t.Errorf("after 390 days the report is %+v", report)
		}
		l.stop()
	})
}

func TestAllClocksLeap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 73, oneShard, "", "", "")
		l.encrypting("1y")
		l.secret(l.machines[0], "key", "v", "")
		time.Sleep(exchangeEvery + time.Second)
		leader := l.leader()
		follower := l.others(leader)[0]
		v := l.replica(follower)
		for i, m := range l.machines {
			m.now().clock.Store(int64(time.Duration(400+i) * day))
		}
		if _, err := retentionadmin.New(v).ConfirmClock(t.Context(), officer); !errors.Is(err, retention.ErrClock) {
			t.Errorf("three different clocks are confirmed: %v", err)
		}
		for _, m := range l.machines {
			m.now().clock.Store(int64(400 * day))
		}
		if _, err := putSecret(t.Context(), v, "next", "v", ""); !errors.Is(err, retention.ErrClock) || !errors.Is(err, base.ErrDenied) {
			t.Errorf("a write after the leap gives %v", err)
		}
		_, err := retentionadmin.New(v).ConfirmClock(t.Context(), officer)
		l.must(err)
		time.Sleep(exchangeEvery + time.Second)
		leader.crash(false)
		if report := l.shred(follower, ""); len(report.Shredded) != 1 {
			t.Errorf("the next leader does not know of the confirmation: %+v", report)
		}
		l.stop()
	})
}

package safeguards

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"
)

// quorumWithin is how long a record may wait for the quorum of its witnesses.
const quorumWithin = 5 * time.Minute

func (a *assessment) checkWitnesses() check {
	c := a.checkQuorum()
	if a.Follows {
		c.node = a.Witnesses.Node
	}
	return c
}

func (a *assessment) checkQuorum() check {
	st := a.Witnesses
	switch {
	case a.mirror:
		return check{state: off, detail: fromSource}
	case len(st.Witnesses) == 0:
		return check{state: off, detail: "none is set"}
	case a.Follows && !st.Collecting:
		return check{state: unknown, detail: askLeader}
	case a.Cluster && !a.Remote:
		return check{state: unknown, detail: askServer}
	}
	c := a.witnessAnswers()
	if c.lastSuccess.IsZero() {
		c.lastSuccess = a.checkpointCosigned()
	}
	waiting := a.waitingSince(st.Witnessed)
	switch {
	case st.Witnessed > 0:
		c.detail = fmt.Sprintf("%d of %d records have the quorum", st.Witnessed, st.Size)
	case st.Collecting: // earlier runs may have got the quorum for all but the newest record
		c.state, waiting = pending, a.status.Time
		if a.Started.Before(waiting) && !a.Cluster {
			waiting = a.Started
		}
	case a.Served && !a.Remote:
		c.state, c.detail, waiting = unknown, askServer, a.status.Time
	default:
		c.state, c.detail, waiting = pending, "only a server that writes the vault asks for cosignatures", a.status.Time
	}
	if a.late(waiting, 0, quorumWithin) {
		c.overdue = "records since " + timeText(waiting) + " have no quorum"
	}
	return c
}

// witnessAnswers reports any witness that fails, also while the others make a quorum. Each is asked until it answers.
func (a *assessment) witnessAnswers() check {
	c := check{cause: strings.Join(a.Witnesses.Problems, "; ")}
	var failures []string
	for _, w := range a.Witnesses.Witnesses {
		beyondQuorum := w.Size > a.Witnesses.Witnessed
		if !beyondQuorum {
			c.lastSuccess = latest(c.lastSuccess, w.Time)
		}
		if w.Disputes {
			failures = append(failures, w.Name+" reports a different history")
		} else if w.Error != "" {
			failures = append(failures, w.Name+" does not cosign")
		}
	}
	c.failure = strings.Join(failures, ", ")
	if c.failure == "" && c.cause != "" && a.Witnesses.Collecting {
		c.failure = "the checkpoint lacks cosignatures that were given"
	}
	return c
}

// checkpointCosigned returns when the newest checkpoint got its quorum, by the witnesses' clocks, or the zero time.
func (a *assessment) checkpointCosigned() (when time.Time) {
	w, err := a.vault.View().Endorsed()
	if err != nil || !w.Witnesses().Any() || a.Witnesses.Witnessed < w.Size() {
		return when
	}
	for _, s := range w.Witnesses().Quorum.Cosignatures(w.Head(), w.Checkpoint()) {
		seconds := binary.BigEndian.Uint64(s.Sig) // a verified cosignature begins with its time
		if seconds > 0 {
			when = latest(when, time.Unix(int64(min(seconds, uint64(a.Now.Unix()))), 0))
		}
	}
	return when
}

func (a *assessment) checkStamps() check {
	st := a.Stamps
	if st == nil {
		return check{failure: "the stamps cannot be read"}
	}
	c := check{state: pending, detail: "every " + st.Settings.Every().String()}
	if st.Newest != nil {
		c.state, c.lastSuccess = working, st.Newest.Time
	}
	switch {
	case a.mirror:
		return check{state: off, lastSuccess: c.lastSuccess, detail: fromSource}
	case len(st.Settings.Authorities) == 0:
		return check{state: off, lastSuccess: c.lastSuccess, detail: "no authority is set"}
	case a.Follows:
		return check{state: unknown, lastSuccess: c.lastSuccess, detail: askLeader}
	case a.late(st.Waiting, st.Settings.Every(), roundWithin):
		c.overdue = "records since " + timeText(st.Waiting) + " are not stamped"
	case a.late(st.Expires, 0, 0):
		c.overdue = "the evidence was not renewed by " + timeText(st.Expires)
	case !st.Expires.IsZero() && st.Expires.Sub(a.Now) <= Notice:
		c.overdue = "the evidence must be renewed by " + timeText(st.Expires)
	case a.Served && !a.Remote && !st.Waiting.IsZero():
		c.state, c.detail = unknown, askServer
	}
	var causes []string
	for _, authority := range st.Authorities {
		if authority.Error != "" {
			causes = append(causes, authority.URL+": "+authority.Error)
		}
	}
	// An idle vault asks nobody, so a failure that has left no record waiting would never clear.
	if len(causes) == len(st.Settings.Authorities) && !st.Waiting.IsZero() {
		c.failure, c.cause = "no authority gives a valid token", strings.Join(causes, "; ")
	} else if len(causes) > 0 {
		c.detail += fmt.Sprintf("; %d of %d authorities gave no valid token when last asked", len(causes), len(st.Authorities))
	}
	return c
}

func (a *assessment) checkAnchors() check {
	st := a.Anchors
	if st == nil {
		return check{failure: "the anchors cannot be read"}
	}
	c := check{state: pending}
	if st.Newest != nil {
		c.state, c.lastSuccess = working, st.Newest.Recorded
	}
	switch {
	case a.mirror:
		return check{state: off, lastSuccess: c.lastSuccess, detail: fromSource}
	case st.Settings == nil:
		return check{state: off, lastSuccess: c.lastSuccess, detail: "no log is set"}
	case a.Follows:
		return check{state: unknown, lastSuccess: c.lastSuccess, detail: askLeader}
	}
	c.detail = "every " + st.Settings.Every().String()
	if a.late(st.Waiting, st.Settings.Every(), roundWithin) {
		c.overdue = "records since " + timeText(st.Waiting) + " are not anchored"
	} else if a.Served && !a.Remote && !st.Waiting.IsZero() {
		c.state, c.detail = unknown, askServer
	}
	if st.Error != "" && !st.Waiting.IsZero() { // an idle vault asks nobody, so its failure would never clear
		c.failure, c.cause = "the last attempt failed", st.Error
	}
	return c
}

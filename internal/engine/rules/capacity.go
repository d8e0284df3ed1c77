package rules

import (
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/streamlimit"
)

// CapacityWarnings names each limit of the policy that it has reached by half.
func (p *Policy) CapacityWarnings() (warnings []notice.Notice) {
	if len(p.Text) >= MaxPolicy/2 {
		warnings = append(warnings, notice.Capacity.Sprintf("the policy has %d bytes, and cannot grow beyond %d; remove the actors and keys that no longer write", len(p.Text), MaxPolicy))
	}
	_, coversAll := p.WritesOnce(append([]byte{record.SpaceUser}, events.Prefix...))
	if streams := streamlimit.Listed(p.Once); streams >= streamlimit.Max/2 && !coversAll {
		warnings = append(warnings, notice.Capacity.Sprintf(`the policy lists %d event streams, and a new one is refused at %d; to lift that limit, run "%s"`, streams, streamlimit.Max, notice.Run("graven policy set --once %s", events.Prefix)))
	}
	return warnings
}

// CapacityWarnings warns once a log has taken half of the new origins that it can.
func (a *Authority) CapacityWarnings() []notice.Notice {
	if taken := len(a.Predecessors()); taken >= proof.MaxPredecessors/2 {
		return []notice.Notice{notice.Capacity.Sprintf("the log has taken %d new origins, and can take at most %d; plan to write to a new vault before then", taken, proof.MaxPredecessors)}
	}
	return nil
}

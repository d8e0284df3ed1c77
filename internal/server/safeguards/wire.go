package safeguards

import (
	"graven/internal/format/record/stamping"
	"graven/internal/wire/ledgerpb"
)

// StampMessage returns a stamp for a server's status, or nil for nil.
func StampMessage(s *stamping.Stamp) *ledgerpb.TimeStamp {
	if s == nil {
		return nil
	}
	return &ledgerpb.TimeStamp{
		Kind: string(s.Kind), Hash: s.Hash, From: s.From, To: s.To, Time: timeOf(s.Time), Expires: timeOf(s.Expires),
		Url: s.URL, Authority: s.Authority, Seq: s.Seq,
	}
}

// StampOf undoes [StampMessage].
func StampOf(m *ledgerpb.TimeStamp) *stamping.Stamp {
	if m == nil {
		return nil
	}
	return &stamping.Stamp{
		Kind: stamping.Kind(m.Kind), Hash: m.Hash, From: m.From, To: m.To, Time: m.Time.AsTime(), Expires: m.Expires.AsTime(),
		URL: m.Url, Authority: m.Authority, Seq: m.Seq,
	}
}
